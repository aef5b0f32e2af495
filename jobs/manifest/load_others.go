package manifest

import (
	"maps"
	"slices"
	"strings"

	"idlegrid/jobs/internal/imports"
	"idlegrid/jobs/yamlfile"
)

// otherFiles adds the files and folders of Options.OtherFiles. Like imported modules, the files do not change the units' seeds.
func (l *loader) otherFiles(f yamlfile.Field) {
	var setting *bool
	if f.Present() {
		wanted, _ := l.Flag(f) // A wrong value is among the problems.
		if setting = &wanted; wanted && l.options.OtherFiles == nil {
			l.Wrong(f, "is not supported by this program", "use gridctl or the Go client, or list the files in inputs")
		}
	}
	if len(l.Problems) > 0 || l.options.OtherFiles == nil {
		return
	}
	var others Others
	if others, l.abort = l.options.OtherFiles(l.spec, setting, l.filesOfSomeUnits()); others.SharesUnitFiles {
		l.spec.Job.Features = append(l.spec.Job.Features, featureSharedUnitFiles)
	}
	if l.otherFolders = others.Folders; l.abort != nil || len(others.Files) == 0 {
		return
	}
	for _, name := range others.Files {
		if l.isSent(name) || l.spec.split.has(name) {
			continue
		}
		if err := l.checkFile(name); err != nil {
			l.fault(l.top, name, err)
			return
		}
		l.shared[name], l.spec.implicit[name], l.spec.others[name] = "the job's folder", true, true
	}
	// Some of the files may be scripts that the job starts. Reading those must add no file, because the user has seen the list.
	imports.Project{IsFile: l.isSent, Read: l.readScript}.LoadedBy(l.scriptsNamedIn(l.linesThatMayRunScripts())...)
	slices.Sort(l.spec.Scripts)
	l.withinFileLimit(l.top)
}

// filesOfSomeUnits returns the files that some units lack. It returns none for a split file, whose blocks are not files of the folder.
func (l *loader) filesOfSomeUnits() []string {
	if l.spec.split != nil || l.spec.Job.Units == 1 {
		return nil
	}
	return slices.DeleteFunc(slices.Collect(maps.Keys(l.perUnit)), func(name string) bool { return l.shared[name] != "" })
}

// linesThatMayRunScripts leaves out most comments, because a folder often has scripts that the code only refers to, such as setup.py.
// Their packages would change the job.
func (l *loader) linesThatMayRunScripts() []string {
	lines := l.shellTexts()
	for _, script := range l.scripts {
		for line := range strings.Lines(script.Text) {
			if !strings.HasPrefix(strings.TrimSpace(line), "#") && (script.Shell != "" || strings.ContainsAny(line, `"'`)) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}
