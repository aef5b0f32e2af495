package draft

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs/manifest"
)

var (
	// missingFileError matches the lines in which common languages and tools report a missing file, folder or module.
	missingFileError = regexp.MustCompile(`(?im)^.*(no such file|not found|not ?exist|non-?existent|no module named|(cannot|can't|could not|couldn't|unable to) (open|find|access|stat|create|read)).*$`)
	// hardLinkError matches the refusals of gzip, bzip2 and xz to replace a file that has several links.
	hardLinkError = regexp.MustCompile(`(?m)^(gzip|gunzip|bzip2|bunzip2|xz|unxz): .* has (\d+ other link|more than one hard link)`)
	// pathInMessage matches a quoted text or a word.
	pathInMessage = regexp.MustCompile(`['"‘“\x60]([^'"’”]+)['"’”]|([^\s'"‘“\x60:,()\[\]]+)`)
)

// Advice is the cause of a unit's failure. Callers word the remedy for Input and Folder, because it depends on how the job was written.
type Advice struct {
	Cause  string // empty if it is unknown
	Input  string // a path to send; optional
	Folder string // a folder to create, which is enough if the units only write there; optional
}

// ExplainFailure returns advice if a failed unit's standard error says that it lacks a file or folder which is in the job's
// folder, or that a program refused an input because it is a hard link.
func ExplainFailure(spec *manifest.Spec, stderr []byte) Advice {
	if match := hardLinkError.FindSubmatch(stderr); match != nil {
		return Advice{Cause: fmt.Sprintf("shared and large inputs are hard links in a unit: write %s -f, which is safe there", match[1])}
	}
	sent := map[string]bool{".": true}
	for _, name := range slices.Concat(spec.Inputs, spec.UnitInputs, spec.Job.Folders) {
		for ; !sent[name]; name = path.Dir(name) {
			sent[name] = true
		}
	}
	for _, line := range slices.Backward(missingFileError.FindAllString(string(stderr), -1)) {
		for _, name := range pathsIn(line) {
			if advice := adviceFor(spec, sent, name); advice.Cause != "" {
				return advice
			}
		}
	}
	return Advice{}
}

// pathsIn returns the relative paths that a message may mean.
func pathsIn(line string) (paths []string) {
	for _, match := range pathInMessage.FindAllStringSubmatch(line, -1) {
		name := path.Clean(strings.TrimPrefix(strings.ReplaceAll(match[1]+match[2], `\`, "/"), "/work/"))
		if strings.Contains(line, "No module named") && match[1] != "" {
			name = strings.ReplaceAll(name, ".", "/")
			paths = append(paths, name+".py")
		}
		// A bare word of the message, such as "file", is no path even if the job's folder has one of that name.
		if match[1] != "" || strings.ContainsAny(match[2], "./") || strings.Contains(line, " "+match[2]+": No such") {
			paths = append(paths, name)
		}
	}
	return slices.DeleteFunc(paths, func(name string) bool { return !filepath.IsLocal(name) })
}

func adviceFor(spec *manifest.Spec, sent map[string]bool, name string) Advice {
	exists := func(name string) (found, isFolder bool) {
		info, err := os.Stat(filepath.Join(spec.Dir, filepath.FromSlash(name)))
		return err == nil, err == nil && info.IsDir()
	}
	dir := path.Dir(name)
	_, dirExists := exists(dir)
	switch found, isFolder := exists(name); {
	case sent[name]:
	case isFolder:
		return Advice{Cause: fmt.Sprintf("the folder %q is not sent with the job", name), Input: name, Folder: name}
	case found && !sent[dir] && spec.Job.IsNative():
		return Advice{Cause: fmt.Sprintf("%q is in the job's folder but is not sent", name), Input: name, Folder: dir}
	case found:
		return Advice{Cause: fmt.Sprintf("%q is in the job's folder but is not sent", name), Input: name}
	case dirExists && !sent[dir] && spec.Job.IsNative():
		return Advice{Cause: fmt.Sprintf("the folder %q does not exist in the unit", dir), Folder: dir}
	}
	return Advice{}
}
