package unsent

import (
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
)

var (
	// pathAbove captures the leading ../ of a clean path, and the next element.
	pathAbove = regexp.MustCompile(`^((?:\.\./)+)([^/]*)`)
	// fileParent matches Python code for a folder above its own file. It captures the index of parents, if any.
	fileParent   = regexp.MustCompile(`(?:[\w.]*(?:dirname|abspath|realpath|Path)\()+__file__\)+(?:\.(?:resolve|absolute)\(\)|\.parent\b)*(?:\.parents\[(\d)\])?`)
	oneLevel     = regexp.MustCompile(`dirname|\.parent`)
	folderChange = regexp.MustCompile(`\b(chdir|setwd)\b`)
)

// Above returns the paths with which the scripts leave Job.Start, but not Job.Dir. They are relative to Job.Start. A path that names
// nothing yet counts in a shell script, and in any script of a repository.
func Above(j Job, isRepository bool) (found []Missing) {
	exists := func(name string) bool {
		matches, _ := filepath.Glob(filepath.Join(escapeForGlob(filepath.Join(j.Dir, j.Start)), name)) // An invalid pattern names no file.
		return len(matches) > 0
	}
	for _, script := range j.Scripts {
		for _, match := range fileParent.FindAllStringSubmatch(script.Text, -1) {
			index, _ := strconv.Atoi(match[1]) // Without one, it is 0.
			dir := path.Join(script.Name, strings.Repeat("../", len(oneLevel.FindAllString(match[0], -1))+index))
			if name := folders.Relative(j.Start, dir); script.Name != "" && filepath.IsLocal(dir) && pathAbove.MatchString(name+"/") {
				found = append(found, Missing{Kind: Outside, Name: name, Reason: "a parent of __file__ in " + script.Name})
			}
		}
		changesFolder := !script.isShell() && folderChange.MatchString(script.Text)
		for _, m := range mentionsIn(script) {
			name := path.Clean(strings.TrimPrefix(strings.ReplaceAll(m.text, `\`, "/"), "*/")) // The computed part is usually the script's folder.
			match := pathAbove.FindStringSubmatch(name + "/")
			if match == nil || m.use != useName && m.use != useList && m.use != useOutput || !filepath.IsLocal(path.Join(j.Start, name)) {
				continue
			}
			// Such a path may start in a subfolder instead.
			isAmbiguous := m.followsCd || changesFolder || strings.HasPrefix(path.Dir(m.script), j.Start+"/") || strings.HasPrefix(m.text, "*/")
			isCertain := !isAmbiguous && (script.isShell() || isRepository && match[2] != "" && !exists(match[2]))
			if isCertain || match[2] != "" && exists(match[0]) && !(isAmbiguous && exists(match[2])) {
				found = append(found, Missing{Kind: Outside, Name: name, Reason: m.reason()})
			}
		}
	}
	return found
}

// escapeForGlob escapes a folder for filepath.Glob, which has no escape character on Windows.
func escapeForGlob(dir string) string {
	return strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]").Replace(dir)
}
