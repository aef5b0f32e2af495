package results

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"strings"

	"golang.org/x/text/unicode/norm"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs/record"
)

const (
	// renamesFile lists the files of a unit that this system cannot store under their own names. Most units have none.
	renamesFile = "renamed.json"
	maxRenames  = 256 << 20
	// maxNamePart bounds the stem and the extension of a changed name, so that it stays within 255 bytes.
	maxNamePart = 120
)

// renames maps paths in an outcome to the paths under which the files are stored.
type renames map[string]string

func (r renames) apply(name string) string { return cmp.Or(r[name], name) }

// inverse maps stored paths back, with both sides below dir.
func (r renames) inverse(dir string) renames {
	back := renames{}
	for original, stored := range r {
		back[dir+"/"+stored] = dir + "/" + original
	}
	return back
}

func (r renames) write(unit *os.Root) error {
	if len(r) == 0 {
		return nil
	}
	text, err := indentedJSON(renamesFile, r)
	if err != nil {
		return err
	}
	return create(unit, renamesFile, record.BytesContent(text), filePerm)
}

func (f *Folder) readRenames(unitFolder string) (r renames, err error) {
	text, err := readFile(f.root, path.Join(unitFolder, renamesFile), maxRenames)
	if err != nil {
		return nil, durable.IgnoreMissing(err)
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

// chooseNames renames the files whose names a system forbids, or cannot tell apart because it ignores case.
func chooseNames(files []record.StreamFile, system string) renames {
	if system != "windows" && system != "darwin" {
		return nil
	}
	n := namer{windows: system == "windows", stored: renames{".": "."}, owners: map[string]string{}}
	for _, file := range files { // a changed name must not displace another file's own name
		for name := file.Path; name != "."; name = path.Dir(name) {
			n.claim(name, name)
		}
	}
	r := renames{}
	for _, file := range files {
		if stored := n.place(file.Path); stored != file.Path {
			r[file.Path] = stored
		}
	}
	return r
}

// namer assigns distinct stored paths to the files and folders of one outcome.
type namer struct {
	windows bool
	stored  renames
	owners  map[string]string // original paths, by case-folded stored path
	clashes int
}

// claim reserves a stored path for an original one, and reports false if another has it.
func (n *namer) claim(stored, original string) bool {
	key := strings.ToUpper(norm.NFD.String(stored))
	n.owners[key] = cmp.Or(n.owners[key], original)
	return n.owners[key] == original
}

func (n *namer) place(original string) string {
	if stored, done := n.stored[original]; done {
		return stored
	}
	parent, name := n.place(path.Dir(original)), path.Base(original)
	if n.windows && !windowsName(name) {
		name = legalOnWindows(withSuffix(name, ""))
	}
	stored := path.Join(parent, name)
	for !n.claim(stored, original) {
		n.clashes++
		stored = path.Join(parent, withSuffix(name, fmt.Sprint("-", n.clashes)))
	}
	n.stored[original] = stored
	return stored
}

// withSuffix shortens a long name and inserts suffix before its extension.
func withSuffix(name, suffix string) string {
	extension := path.Ext(name)
	if len(extension) > maxNamePart {
		extension = ""
	}
	return strings.ToValidUTF8(name[:min(len(name)-len(extension), maxNamePart)], "") + suffix + extension
}

func legalOnWindows(name string) string {
	name = strings.Map(func(c rune) rune {
		if c < ' ' || strings.ContainsRune(forbiddenOnWindows, c) {
			return '_'
		}
		return c
	}, name)
	if strings.TrimRight(name, ". ") != name {
		name += "_"
	}
	if !windowsName(name) { // a device
		name = "_" + name
	}
	return name
}
