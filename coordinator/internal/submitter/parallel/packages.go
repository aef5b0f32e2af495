package parallel

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/software"
)

// UsePackages adds packages to the job, and writes their files into dir, a name in the current folder.
func (j *Job) UsePackages(choice software.Choice, dir string) error {
	if err := choice.Python.Write(dir); err != nil {
		return err
	}
	j.wheels = map[string]pythonenv.Wheel{}
	for _, wheel := range choice.Python.Wheels {
		j.wheels[path.Join(dir, wheel.Name)] = wheel
	}
	w := &writer{}
	w.list("packages", choice.Packages)
	w.value("environment", quoted(path.Join(dir, pythonenv.RequirementsFile)), len(choice.Python.Pins) > 0)
	if j.HasCopiedPackages() {
		fmt.Fprintln(w, "# These are copies. After you change one of these packages, save the job again.")
	}
	w.list("wheels", slices.Sorted(maps.Keys(j.wheels)))
	j.YAML = append(j.YAML, w.Bytes()...)
	return nil
}

// HasCopiedPackages reports whether the job sends packages from the user's disk.
func (j *Job) HasCopiedPackages() bool { return len(j.wheels) > 0 }

// withContentsOfWheels replaces each wheel of UsePackages by its files, because the user has not chosen those.
func (j *Job) withContentsOfWheels(files []sent.File) []sent.File {
	for _, file := range slices.Sorted(maps.Keys(j.wheels)) {
		wheel := j.wheels[file]
		files = slices.DeleteFunc(files, func(f sent.File) bool { return f.Path == file })
		for _, name := range slices.Sorted(maps.Keys(wheel.Files)) {
			files = append(files, sent.File{
				Path: wheel.Name + "/" + name, Bytes: wheel.Files[name], Reason: "in your installed package " + wheel.Project,
				MayBePrivate: wheel.Editable && !slices.Contains([]string{".py", ".pyi", ".typed"}, path.Ext(name)),
			})
		}
	}
	return files
}
