package jobfile

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"path"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft/sheet"
	"idlegrid/jobs"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
	"idlegrid/jobs/yamlfile"
)

const (
	blockColumn = "block"
	// defaultBlock is a quarter of a unit's default limit of standard output, so that a filter may lengthen its lines.
	defaultBlock = 4 << 20
)

// splitKeys are the keys of units that go with split.
func splitKeys() []string { return []string{"block", "records", "header"} }

// unitBlocks reads units.split.
func (l *unitLoader) unitBlocks(keys map[string]yamlfile.Field) []dimension {
	f, problems := keys["split"], len(l.Problems)
	name, _ := l.path(f)
	size := l.optional(keys["block"], defaultBlock, parseBlockSize, "write block: 16MiB")
	s := sheet.Splitter{Size: size, Records: int64(l.optionalNumber(keys["records"], 0, 1, math.MaxInt64)), Header: -1}
	if keys["header"].Present() {
		s.Header = int(l.Number(keys["header"], 0, sheet.MaxHeader))
	}
	if keys["block"].Present() && keys["records"].Present() {
		l.Wrong(keys["records"], "cannot be used together with block", "keep one of them")
	}
	if len(l.Problems) > problems {
		return nil
	}
	names, err := l.cutFile(name, s)
	if err != nil {
		l.fault(f, name, err)
		return nil
	}
	l.deliverBlock(f)
	return []dimension{{{Name: blockColumn, Values: names}}}
}

// blockArgument matches an argument that probably passes the block as a file.
var blockArgument = lazy.Regexp(`^(--?[\w-]+=)?\$\{` + blockColumn + `\}$`)

// deliverBlock decides whether a unit gets its block on standard input, as a file, or both. The default is standard input.
func (l *unitLoader) deliverBlock(f yamlfile.Field) {
	const emptyStdin = "the job uses ${block}, so each block is a file and standard input is empty: to get both, write stdin: ${block}"
	block := pathTemplate{template: template{f, l.inJobFolder("${" + blockColumn + "}")}, oneFile: true}
	hasPlaceholder := slices.ContainsFunc(l.templates.all, func(t template) bool {
		return t.field.Name != "stdin" && slices.Contains(manifest.Placeholders(t.text), blockColumn)
	})
	switch stdin := cmp.Or(l.table.Stdin, l.spec.Stdin); {
	case stdin == "" && !hasPlaceholder:
		l.table.Stdin, l.templates.paths = block.text, append(l.templates.paths, block)
	case stdin == "" && slices.ContainsFunc(l.spec.Job.Args, blockArgument().MatchString):
		l.spec.Info = append(l.spec.Info, emptyStdin)
	case stdin == "":
		l.note(emptyStdin)
	case stdin != block.text && !hasPlaceholder:
		l.note("the job has its own stdin, so each block is only a file: pass ${%s} to the command", blockColumn)
	}
	if (hasPlaceholder || l.table.Stdin != block.text) && !slices.Contains(l.table.Inputs, block.text) {
		l.templates.unitInput(block)
	}
}

// cutFile finds the blocks of a file, and returns their names.
func (l *unitLoader) cutFile(name string, s sheet.Splitter) (names []string, err error) {
	file, info, err := l.dir.OpenAnySize(name)
	if err != nil {
		return nil, err
	}
	defer file.Close() // It is only read.
	b, err := s.Split(path.Base(name), io.NewSectionReader(file, 0, info.Size()))
	if err != nil {
		return nil, err
	}
	split, header := &upload.Split{Name: name, Info: info, Header: b.Header, Blocks: map[string]upload.Section{}}, int64(len(b.Header))
	for i, offset := 0, header; i < len(b.Ends); i, offset = i+1, b.Ends[i] {
		block, size := fmt.Sprintf("%s.block-%05d%s", stem(name), i+1, path.Ext(name)), b.Ends[i]-offset
		if err := manifest.CheckSize(header+size, manifest.MaxFile); err != nil {
			return nil, jobs.Fault(fmt.Sprintf("gives a block that %v", err), "use smaller blocks, or check that the file has line breaks")
		}
		names, split.Blocks[l.inJobFolder(block)], l.spec.Sizes[l.inJobFolder(block)] = append(names, block), upload.Section{Offset: offset, Size: size}, header+size
	}
	l.spec.Split, l.spec.Described = split, append(l.spec.Described, name)
	l.spec.Notes, l.spec.Info = append(l.spec.Notes, b.Notes...), append(l.spec.Info, b.Info...)
	return names, nil
}
