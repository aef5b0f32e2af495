package unsent

import (
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// pathAbove captures the leading ../ of a clean path, and the next element.
var pathAbove = regexp.MustCompile(`^((?:\.\./)+)([^/]*)`)

// Above returns the paths with which the scripts leave Job.Start, but not Job.Dir. They are relative to Job.Start.
func Above(j Job) (found []Missing) {
	exists := func(name string) bool {
		matches, _ := filepath.Glob(filepath.Join(escapeForGlob(filepath.Join(j.Dir, j.Start)), name)) // An invalid pattern names no file.
		return len(matches) > 0
	}
	for _, script := range j.Scripts {
		for _, m := range mentionsIn(script) {
			name := path.Clean(strings.TrimPrefix(strings.ReplaceAll(m.text, `\`, "/"), "*/")) // The computed part is usually the script's folder.
			match := pathAbove.FindStringSubmatch(name + "/")
			if match == nil || m.use != useName && m.use != useList && m.use != useOutput || !filepath.IsLocal(path.Join(j.Start, name)) {
				continue
			}
			// Such a path may start in a subfolder instead.
			isAmbiguous := m.followsCd || strings.HasPrefix(path.Dir(m.script), j.Start+"/") || strings.HasPrefix(m.text, "*/")
			isCertain := script.isShell() && !isAmbiguous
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
