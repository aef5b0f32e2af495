package manifest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/internal/lazy"
	"idlegrid/jobs/quantity"
	"idlegrid/jobs/yamlfile"
)

const (
	blockColumn = "block"
	// defaultBlock is a quarter of a unit's default limit of standard output, so that a filter may lengthen its lines.
	defaultBlock = 4 << 20
	// maxHeader bounds the header of a split file, and is how much of its start is inspected.
	maxHeader = 1 << 20
)

// splitKeys are the keys of units that go with split.
func splitKeys() []string { return []string{"block", "records", "header"} }

// splitFile is a file whose blocks are the inputs of units.
type splitFile struct {
	name   string
	info   os.FileInfo // when it was cut
	header []byte
	blocks map[string]section // by the name of the input
}

type section struct{ offset, size int64 }

// unitBlocks reads units.split.
func (l *loader) unitBlocks(keys map[string]yamlfile.Field) []dimension {
	f, problems := keys["split"], len(l.Problems)
	name, _ := l.path(f)
	s := splitter{size: l.blockSize(keys["block"]), records: int64(l.optionalNumber(keys["records"], 0, 1, math.MaxInt64)), header: -1}
	if keys["header"].Present() {
		s.header = int(l.Number(keys["header"], 0, maxHeader))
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
func (l *loader) deliverBlock(f yamlfile.Field) {
	const emptyStdin = "the job uses ${block}, so each block is a file and standard input is empty: to get both, write stdin: ${block}"
	block := pathTemplate{template: template{f, "${" + blockColumn + "}"}, oneFile: true}
	hasPlaceholder := slices.ContainsFunc(l.templates, func(t template) bool {
		return t.field.Name != "stdin" && slices.Contains(placeholders(t.text), blockColumn)
	})
	switch stdin := cmp.Or(l.table.Stdin, l.spec.Stdin); {
	case stdin == "" && !hasPlaceholder:
		l.table.Stdin, l.paths = block.text, append(l.paths, block)
	case stdin == "" && slices.ContainsFunc(l.spec.Job.Args, blockArgument().MatchString):
		l.spec.Info = append(l.spec.Info, emptyStdin)
	case stdin == "":
		l.note(emptyStdin)
	case stdin != block.text && !hasPlaceholder:
		l.note("the job has its own stdin, so each block is only a file: pass %s to the command", block.text)
	}
	if (hasPlaceholder || l.table.Stdin != block.text) && !slices.Contains(l.table.Inputs, block.text) {
		l.unitInput(block)
	}
}

func (l *loader) blockSize(f yamlfile.Field) int64 {
	if !f.Present() {
		return defaultBlock
	}
	text, ok := l.Text(f)
	size, err := quantity.ParseSize(text)
	if ok && (err != nil || size < 1 || size > MaxFile/2) {
		l.Wrong(f, fmt.Sprintf("is %s, expected a size of up to %d MiB", yamlfile.Describe(f.Node), MaxFile>>21), cmp.Or(jobs.HintOf(err), "write block: 16MiB"))
	}
	return size
}

// cutFile finds the blocks of a file, and returns their names. A negative header is detected.
func (l *loader) cutFile(name string, s splitter) (names []string, err error) {
	file, info, err := l.dir.openAnySize(name)
	if err != nil {
		return nil, err
	}
	defer file.Close() // It is only read.
	head, err := io.ReadAll(io.LimitReader(file, maxHeader))
	if err != nil {
		return nil, unreadable(err)
	}
	isGuess := s.header < 0
	if err := s.adapt(name, head); err != nil {
		return nil, err
	}
	c, err := l.cutAsTableOrLines(name, io.NewSectionReader(file, 0, info.Size()), s)
	switch {
	case err != nil:
		return nil, err
	case c.header > int64(len(head)):
		return nil, fault(fmt.Sprintf("has a header of more than %d MiB", maxHeader>>20), "check the number in header")
	case len(c.blocks) == 0:
		return nil, fault("has no records", "")
	}
	if isGuess {
		l.reportHeader(path.Base(name), head, s)
	}
	split := &splitFile{name: name, info: info, header: head[:c.header], blocks: map[string]section{}}
	for i, offset := 0, c.header; i < len(c.blocks); i, offset = i+1, c.blocks[i] {
		block, size := blockName(name, fmt.Sprintf("%05d", i+1)), c.blocks[i]-offset
		if err := CheckFile(c.header + size); err != nil {
			return nil, fault(fmt.Sprintf("gives a block that %v", err), "use smaller blocks, or check that the file has line breaks")
		}
		names, split.blocks[block], l.spec.sizes[block] = append(names, block), section{offset, size}, c.header+size
	}
	l.spec.split, l.spec.Described = split, append(l.spec.Described, name)
	return names, nil
}

func blockName(file, number string) string { return stem(file) + ".block-" + number + path.Ext(file) }

// cutAsTableOrLines cuts a file as CSV. Unless its name says that it is a table, that is a guess, which is noted where it matters.
func (l *loader) cutAsTableOrLines(name string, text *io.SectionReader, s splitter) (cuts, error) {
	c, err := s.cut(text)
	switch isMalformed := errors.As(err, &quoteError{}); {
	case isMalformed && isTableName(name):
		return c, fault(err.Error(), `write a quote inside a quoted field as ""; if quotes have no meaning in this file, rename it to .txt`)
	case isMalformed:
		l.note("%s %v, so it is cut at any line break, even inside quotes", path.Base(name), err)
		s.quotes = false
		return s.cut(io.NewSectionReader(text, 0, text.Size()))
	case c.joined && !isTableName(name):
		l.note("%s is read as CSV: lines within quotes stay in one record", path.Base(name))
	}
	return c, err
}

func isTableName(name string) bool {
	return slices.Contains([]string{".csv", ".tsv"}, strings.ToLower(path.Ext(name)))
}

// adapt fits a splitter to the start of a file.
func (s *splitter) adapt(name string, head []byte) error {
	switch {
	case bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff")):
		return fault("is in UTF-16, which cannot be split", "save it as UTF-8")
	case bytes.IndexByte(head, 0) >= 0 || bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return fault("is not a text file, so it has no lines to split at", "unpack it, or save it as CSV")
	}
	firstLine, _, _ := bytes.Cut(head, []byte("\n"))
	isJSON := bytes.HasPrefix(head, []byte("{")) && json.Valid(firstLine) // Its strings have no line breaks.
	isFASTQ := fastqRecord().Match(head)                                  // A quote is one of its quality scores.
	s.lineEnd, s.quotes, s.strict = '\n', !isJSON && !isFASTQ, isTableName(name)
	// Excel for Mac ends lines with a carriage return alone, and writes line feeds only inside cells.
	if endsWithCarriageReturn().Match(head) && (s.strict || !bytes.Contains(bytes.TrimSpace(quotedText().ReplaceAll(head, []byte("q"))), []byte("\n"))) {
		s.lineEnd = '\r'
	}
	switch {
	case s.header >= 0:
	case !isTableName(name):
		s.header = 0
	case hasEvidentHeader(head, s.lineEnd):
		s.header = 1
	default:
		first, _, _ := bytes.Cut(head, []byte{s.lineEnd})
		return fault(fmt.Sprintf("starts with %q, which may be a header or data", yamlfile.Clip(strings.TrimSpace(string(first)))),
			"add header: 1 to repeat the first line in every block, or header: 0; a larger number also repeats the lines after it")
	}
	return nil
}

// endsWithCarriageReturn matches a text whose first line break outside quotes is a carriage return alone.
var endsWithCarriageReturn = lazy.Regexp(`^(?:"[^"]*"|[^"\r\n])*\r[^\r\n]|^[^\n]*\r[^\n]+$`)

// quotedText matches a quoted field, which may be cut off.
var quotedText = lazy.Regexp(`\B"[^"]*("|$)(?:"[^"]*")*`)

var fastqRecord = lazy.Regexp(`^@.*\n.*\n\+`)

// numericField matches a field of a line that starts like a number or a date.
var numericField = lazy.Regexp(`(^|[,;\t|]) *"?[-+]?\.?\d`)

// hasEvidentHeader reports whether a table's first line has no number, and its second has. A single word may be a title.
func hasEvidentHeader(head []byte, lineEnd byte) bool {
	lines := bytes.SplitN(bytes.TrimPrefix(head, []byte("\xef\xbb\xbf")), []byte{lineEnd}, 3)
	if len(lines) < 2 || numericField().Match(lines[0]) || !numericField().Match(lines[1]) {
		return false
	}
	// A column of text would have the same kind of value in both lines, so a missing number must not pass for a name.
	return !missingValue().Match(lines[0]) && bytes.ContainsAny(lines[0], fieldSeparators) == bytes.ContainsAny(lines[1], fieldSeparators)
}

// missingValue matches a field after the first that is empty or stands for no value.
var missingValue = lazy.Regexp(`(?i)[,;\t|] *"?(|na|n/a|nan|null|-)"? *([,;\t|]|\r?$)`)

// reportHeader says which header was chosen. That is a warning if the first lines also allow another choice.
func (l *loader) reportHeader(name string, head []byte, s splitter) {
	const inspected = 6
	lines := strings.SplitN(strings.TrimPrefix(string(head), "\ufeff")+strings.Repeat(string(s.lineEnd), inspected), string(s.lineEnd), inspected+1)
	clip := func(i int) string { return yamlfile.Clip(strings.Join(strings.Fields(lines[i]), " ")) }
	choice := "split takes no line of " + name + " as a header"
	if s.header > 0 {
		choice = fmt.Sprintf("split takes line 1 of %s, %q, as the header", name, clip(0))
	}
	const remedy = "set header in units to the number of lines that every block repeats"
	switch {
	case s.header == 0 && s.quotes && mayStartWithHeader(lines[:inspected]):
		l.note("%s, but it starts with %q, which only the first block gets: %s, or to 0", choice, clip(0), remedy)
	case s.header > 0 && mayStartWithTitle(lines):
		l.note("%s, but it may be a title above the header %q: %s", choice, clip(1), remedy)
	default:
		l.spec.Info = append(l.spec.Info, choice+"; to change that, "+remedy)
	}
}

var (
	separatorAndSpace = lazy.Regexp(`[,;\t|] ?`)
	yearField         = lazy.Regexp(`(^|[,;\t|]) *"?(19|20)\d\d\b`)
)

// separatorsOf returns a line's field separators outside quotes, each with the space after it.
func separatorsOf(line string) string {
	return strings.Join(separatorAndSpace().FindAllString(quotedText().ReplaceAllString(line, ""), -1), "")
}

// mayStartWithHeader reports whether lines look like a table whose first line has no numbers other than years.
func mayStartWithHeader(lines []string) bool {
	separators := separatorsOf(lines[0])
	if separators != "" && separators == separatorsOf(lines[1]) {
		return !numericField().MatchString(yearField().ReplaceAllString(lines[0], ""))
	}
	return !numericField().MatchString(lines[0]) && slices.ContainsFunc(lines[1:], numericField().MatchString)
}

// mayStartWithTitle reports whether the first line is laid out unlike the second, or the second seems to name columns by years.
func mayStartWithTitle(lines []string) bool {
	first, second := separatorsOf(lines[0]), separatorsOf(lines[1])
	if !strings.Contains(first, ",") {
		second = strings.ReplaceAll(second, ",", "") // decimal commas
	}
	return first != second || yearField().MatchString(lines[1]) && lines[2] != "" && !yearField().MatchString(lines[2])
}

// block returns the source of a block, without its digest.
func (b *builder) block(name string) File {
	s := b.spec.split
	at := s.blocks[name]
	return File{
		Blob: jobs.Blob{Size: int64(len(s.header)) + at.size}, Path: b.path(s.name), name: s.name,
		isUserFile: true, modified: s.info.ModTime().UnixNano(),
		from: &fileSource{dir: b.dir.dir, allowed: b.spec.allowed, data: s.header, offset: at.offset, fileSize: s.info.Size()},
	}
}

// has reports whether an input is a block.
func (s *splitFile) has(name string) bool { return s != nil && s.blocks[name] != section{} }
