package jobfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/yamlfile"
)

// fileSet collects the files that a job sends.
type fileSet struct {
	*keyReader
	shared       map[string]string // shared input → the entry that named it
	perUnit      map[string]bool   // files that some units see
	emptyFolders []emptyFolder     // that inputs names
	skipped      []skippedFiles
}

// checkFile verifies that a file can be sent, and records its size and mode.
func (l *fileSet) checkFile(name string) error {
	if l.spec.Split.Has(name) {
		if l.shared[name] != "" {
			return jobs.Fault("is the name of both an input and a block", "rename the input")
		}
		return nil
	}
	info, err := l.dir.StatFile(name)
	if err != nil {
		return err
	}
	if !manifest.IsValidPath(name) {
		return jobs.Fault("has a name that does not work everywhere", "rename the file")
	}
	l.spec.Sizes[name] = info.Size()
	if info.Mode()&0o100 != 0 {
		l.spec.Executable[name] = true
	}
	return nil
}

// isPathTemplate reports whether a path has placeholders. A file that is really named like that is taken literally.
func (l *fileSet) isPathTemplate(name string) bool {
	return strings.Contains(name, "${") && l.dir.Check(name) != nil
}

func (l *fileSet) withinFileLimit(f yamlfile.Field) bool {
	switch {
	case len(l.shared) > manifest.MaxSharedFiles:
		l.Wrong(f, fmt.Sprintf("gives every unit more than %d files, which is the limit", manifest.MaxSharedFiles),
			"give each unit only its own files, with units: {files: …} or {folders: …}")
	case len(l.shared)+len(l.perUnit) > manifest.MaxFiles:
		l.Wrong(f, fmt.Sprintf("makes more than %d files, which is the limit", manifest.MaxFiles), "split the job, or put them into fewer files")
	default:
		return true
	}
	return false
}

// maxSearchedInputs bounds the bytes of shared inputs that are searched for a variable.
const maxSearchedInputs = 64 << 20

// anySharedInput searches the smallest shared inputs, which include scripts in any language and most compiled programs.
func (l *fileSet) anySharedInput(matches func(data []byte) bool) bool {
	sizes, left := l.spec.Sizes, int64(maxSearchedInputs)
	for _, name := range slices.SortedFunc(maps.Keys(l.shared), func(a, b string) int { return cmp.Or(cmp.Compare(sizes[a], sizes[b]), strings.Compare(a, b)) }) {
		if left -= sizes[name]; left < 0 {
			break
		}
		data, _ := l.dir.Head(name, sizes[name]) // Build reports a file that cannot be read.
		if matches(data) {
			return true
		}
	}
	return false
}

// inputsMention searches the shared inputs and the WebAssembly program for a variable's name. A compiled program has no
// separators between its strings, so only an underscore shows that a name continues.
func (l *fileSet) inputsMention(variable string) bool {
	contains := func(data []byte) bool {
		return bytes.Count(data, []byte(variable)) > bytes.Count(data, []byte(variable+"_"))
	}
	if name := l.spec.Program; name != "" {
		if wasm, _ := l.dir.Head(name, manifest.MaxProgram); contains(wasm) { // Build reports a file that cannot be read.
			return true
		}
	}
	return l.anySharedInput(contains)
}

// checkRunnable refuses an executable or shell script that would fail on every agent.
func (l *fileSet) checkRunnable(name string, executable bool) error {
	head, err := l.dir.Head(name, 4096)
	if err != nil {
		return err
	}
	if executable {
		l.spec.Executable[name] = true
	}
	firstLine, _, _ := bytes.Cut(head, []byte("\n"))
	switch {
	case bytes.HasPrefix(head, []byte("\x7fELF")):
		return nil
	case bytes.HasPrefix(head, []byte("MZ")) && hasExeSuffix(name):
		return nil
	case bytes.HasPrefix(head, []byte("MZ")):
		return jobs.Fault("is a Windows executable without the extension .exe", "rename it")
	case slices.Contains([]string{".bat", ".cmd"}, strings.ToLower(path.Ext(name))):
		return jobs.Fault("is a batch file", "name its program in command instead, because Windows' sandbox probably refuses batch files; "+
			"to try it anyway, write command: cmd.exe /c "+name+", and add the file to inputs")
	case bytes.HasPrefix(head, []byte("\x00asm")):
		return jobs.Fault("is a WebAssembly module", "write program: instead of command:")
	case bytes.HasSuffix(firstLine, []byte("\r")):
		return jobs.Fault("has Windows line endings, which Linux cannot run", "save it with LF line endings")
	case executable && !bytes.HasPrefix(head, []byte("#!")):
		return jobs.Fault("is neither a Linux or Windows executable nor a script that starts with #!", "build it for one of these, or name its interpreter first: python fit.py")
	}
	return nil
}

// recordEntry remembers the first entry that sends a file, unless a later one is the file's own name.
func (l *fileSet) recordEntry(name, entry string) {
	if l.spec.entries[name] == "" || entry == name {
		l.spec.entries[name] = entry
	}
}

func (l *fileSet) isSent(name string) bool { return l.shared[name] != "" || l.perUnit[name] }

// newFileCheck returns a function that looks up each name once.
func (l *fileSet) newFileCheck() func(name string) bool {
	isFile := map[string]bool{}
	return func(name string) bool {
		if _, known := isFile[name]; !known {
			isFile[name] = l.dir.Check(name) == nil
		}
		return isFile[name]
	}
}

// mayLackScripts reports whether the job's folder has a script that is not sent, or is too large to tell.
func (l *fileSet) mayLackScripts() (mayLack bool) {
	const maxFolders = 1000
	folders := 0
	err := fs.WalkDir(l.dir.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !e.IsDir():
			mayLack = calls.HasScriptExtension(name) && !l.isSent(name)
		case name != "." && !isVisible(e) || slices.Contains(l.spec.Results, name):
			return fs.SkipDir
		default:
			folders++
			mayLack = folders > maxFolders
		}
		if mayLack {
			return fs.SkipAll
		}
		return nil
	})
	return mayLack || err != nil
}

// addOthers adds some files of the job's folder, and reports whether all can be sent. Like imported modules, they do not change the seeds.
func (l *fileSet) addOthers(names []string) bool {
	for _, name := range names {
		if l.isSent(name) || l.spec.Split.Has(name) {
			continue
		}
		if err := l.checkFile(name); err != nil {
			l.fault(l.top, name, err)
			return false
		}
		l.shared[name], l.spec.Implicit[name], l.spec.causes[name] = "the job's folder", true, asOther
	}
	return true
}

// addImplicit records a file that the job needs without naming it, and reports whether it is new and can be sent. kind is a phrase such as
// "the imported module". The caller decides which units get the file.
func (l *fileSet) addImplicit(name, kind string, cause Cause) bool {
	if l.isSent(name) {
		return false
	}
	if err := l.checkFile(name); err != nil {
		risk := notice.MissingFile.About(name).Newf("%s %s %v, so it is not sent", kind, name, err)
		l.spec.Notices = append(l.spec.Notices, risk.WithHint(jobs.HintOf(err)))
		return false
	}
	l.spec.Implicit[name], l.spec.causes[name] = true, cause
	return true
}
