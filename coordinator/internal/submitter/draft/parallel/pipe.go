package parallel

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
)

// blockSize matches GNU parallel's sizes, in which K is 1,024 and k is 1,000.
var blockSize = regexp.MustCompile(`^(\d+(?:\.\d+)?)([kKmMgG]i?|)$`)

// defineSplit sets the keys of units for --pipe and --pipepart.
func defineSplit(units *jobfile.UnitDefinition, file string, o *Options) error {
	header := strings.Replace(o.Header, ":", "1", 1)
	if _, err := strconv.ParseUint(header, 10, 16); err != nil && header != "" {
		return unsupported("--header "+o.Header, "write --header : for one line, or the number of lines")
	}
	if units.Split, units.Header = file, cmp.Or(header, "0"); o.PerUnit > 0 {
		units.Records = uint(o.PerUnit)
		return nil
	}
	match := blockSize.FindStringSubmatch(cmp.Or(o.Block, "1M"))
	if match == nil {
		return jobs.Errorf(jobs.Invalid, "--block %.40s: expected a size such as 10M", o.Block)
	}
	size, err := strconv.ParseFloat(match[1], 64)
	if unit := match[2]; unit != "" {
		base := 1024.0
		if unit == "k" || unit == "m" || unit == "g" {
			base = 1000
		}
		size *= math.Pow(base, float64(1+strings.Index("kmg", strings.ToLower(unit[:1]))))
	}
	units.Block = fmt.Sprintf("%.0fB", size)
	return err
}

// fileToSplit returns the command's words, and the file whose blocks are the units.
func fileToSplit(args []string, o *Options) (words []string, file string, err error) {
	words, rest := cutCommand(args)
	files := slices.Clone(o.ArgFiles)
	if len(rest) > 0 && rest[0] == "::::" {
		files = append(files, rest[1:]...)
	} else if len(rest) > 0 {
		return nil, "", unsupported(rest[0]+" with --pipe or --pipepart", "write a job.yaml with units: {split: FILE, parameters: …}")
	}
	switch {
	case o.Colsep != "" || o.Delimiter != "" || o.Link || o.SkipFirstLine || o.Tag:
		return nil, "", unsupported("--colsep, -0, -d, --link, --skip-first-line or --tag with --pipe or --pipepart", "a block has no values; --tagstring {#} gives its number")
	case o.PipePart && len(files) == 1:
		return words, filepath.ToSlash(currentFolderPrefix().ReplaceAllString(files[0], "$1$2")), nil
	case !o.PipePart && len(files) == 0:
		return words, o.PipedFile, nil
	}
	return nil, "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "--pipe reads standard input, and --pipepart one file"), "gridctl parallel --pipepart -a FILE COMMAND")
}
