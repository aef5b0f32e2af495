package parallel

import (
	"cmp"
	"path"
	"path/filepath"
	"strings"

	"idlegrid/jobs/calls"
	"idlegrid/jobs/folders"
)

// maxInputFolders is the number of listed folders after which those of input files are left out. A unit has the folders of its files
// anyway, but the seeds of a job that reuses results depend on the list.
const maxInputFolders = 100

// parentFolders lists the folders in which the command's words name files. The units get them even if a script seems to create them,
// because the shell may need them first.
type parentFolders struct {
	names   []string
	isKnown map[string]bool // the folders that are listed, or do not exist
	bytes   int
	warning string // about the first folder for which there was no room
}

// add records the folder of a word's text in one unit.
func (p *parentFolders) add(text string, isOutput bool) {
	text, _, _ = strings.Cut(text, calls.Unknown)
	if isOutput && isProjectFolder(text) {
		text += "/"
	}
	dir := path.Dir(filepath.ToSlash(text))
	if p.isKnown[dir] || !isOutput && len(p.names) >= maxInputFolders && exists(text) {
		return
	}
	if p.isKnown == nil {
		p.isKnown = map[string]bool{}
	}
	if p.isKnown[dir] = true; !isProjectFolder(dir) {
		return
	}
	if p.bytes += folders.Size(dir); p.bytes <= folders.MaxBytes {
		p.names = append(p.names, dir)
	} else if isOutput || !exists(text) {
		p.warning = cmp.Or(p.warning, folders.LimitWarning(dir))
	}
}
