package unsent

import (
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
)

// fileParent is Python code for its own file or a folder above it. It captures the index of parents, if any.
const fileParent = `(?:[\w.]*(?:dirname|abspath|realpath|Path)\()+__file__\)+(?:\.(?:resolve|absolute)\(\)|\.parent\b)*(?:\.parents\[(\d)\])?`

var (
	// pathAbove captures the leading ../ of a clean path, and the next element.
	pathAbove      = regexp.MustCompile(`^((?:\.\./)+)([^/]*)`)
	parentInCode   = regexp.MustCompile(fileParent)
	assignedParent = regexp.MustCompile(`(?m)^\s*(\w+) *= *(` + fileParent + `)\s*([#;]|$)`)
	oneLevel       = regexp.MustCompile(`dirname|\.parent`)
	folderChange   = regexp.MustCompile(`\b(chdir|setwd)\b|[(,]\s*cwd *=`)
)

// Above returns the paths with which the scripts leave Job.Start, but not Job.Dir. They are relative to Job.Start. A path that names
// nothing yet counts in a shell script, and in any script of a repository.
func Above(j Job, isRepository bool) (found []Missing) {
	exists := func(name string) bool {
		matches, _ := filepath.Glob(filepath.Join(escapeForGlob(filepath.Join(j.Dir, j.Start)), name)) // An invalid pattern names no file.
		return len(matches) > 0
	}
	add := func(inJobFolder, reason string) {
		if name := folders.Relative(j.Start, inJobFolder); filepath.IsLocal(inJobFolder) && pathAbove.MatchString(name+"/") {
			found = append(found, Missing{Kind: Outside, Name: name, Reason: reason})
		}
	}
	for _, script := range j.Scripts {
		for _, dir := range parentsOfFile(script) {
			add(dir, "a parent of __file__ in "+script.Name)
		}
		isShell := script.isShell()
		findsOwnFolder, changesFolder := isShell && script.Name != "" && ownFolder.MatchString(script.Text), !isShell && folderChange.MatchString(script.Text)
		for _, m := range mentionsIn(script) {
			name, isComputed := strings.CutPrefix(strings.ReplaceAll(m.text, `\`, "/"), "*/")
			match := pathAbove.FindStringSubmatch(path.Clean(name) + "/")
			if match == nil || m.use != useName && m.use != useList && m.use != useOutput {
				continue
			}
			// The path may start in a subfolder, especially if the start folder has its first element.
			isAmbiguous, isHere := m.followsCd || changesFolder || isComputed || strings.HasPrefix(path.Dir(m.script), j.Start+"/"), match[2] != "" && exists(match[2])
			isThere := match[2] != "" && exists(match[0])
			switch {
			case isComputed && findsOwnFolder && (!isHere || isThere): // as in "$(dirname "$0")/.."
				add(path.Join(path.Dir(script.Name), name), m.reason())
			case isThere && (!isAmbiguous || !isHere),
				!isAmbiguous && !isHere && (isShell || isRepository && match[2] != ""),
				!isAmbiguous && match[2] == "out": // Many start folders have their own out, so isHere is no evidence.
				add(path.Join(j.Start, name), m.reason())
			}
		}
	}
	return found
}

// parentsOfFile returns the folders that a Python script derives from __file__, also through one variable.
func parentsOfFile(script Script) (dirs []string) {
	if script.Name == "" || !strings.Contains(script.Text, "__file__") {
		return nil
	}
	text := script.Text
	for _, match := range assignedParent.FindAllStringSubmatch(text, -1) {
		text = regexp.MustCompile(`\b`+match[1]+`\.parent`).ReplaceAllLiteralString(text, match[2]+".parent")
		text = strings.ReplaceAll(text, "dirname("+match[1]+")", "dirname("+match[2]+")")
	}
	for _, match := range parentInCode.FindAllStringSubmatch(text, -1) {
		index, _ := strconv.Atoi(match[1]) // Without one, it is 0.
		dirs = append(dirs, path.Join(script.Name, strings.Repeat("../", len(oneLevel.FindAllString(match[0], -1))+index)))
	}
	return dirs
}

// escapeForGlob escapes a folder for filepath.Glob, which has no escape character on Windows.
func escapeForGlob(dir string) string {
	return strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]").Replace(dir)
}
