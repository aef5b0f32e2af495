// Package uploadtest describes jobs for tests that need no job.yaml.
package uploadtest

import (
	"io/fs"
	"os"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload"
)

// Recipe returns a native job with default limits and one unit. Its inputs are the files of a folder that a glob matches.
func Recipe(dir, inputs string) *upload.Recipe {
	r := &upload.Recipe{Dir: dir, Keep: manifest.MaxKeep, Sizes: map[string]int64{}, Job: manifest.Manifest{
		Name: "j", Runtime: manifest.RuntimeNative, Args: []string{"env"}, Platforms: []string{"linux-64"}, MinVersion: manifest.Version,
		Units: 1, Bundle: 1, Quorum: 1, Memory: 1 << 30, Timeout: manifest.MaxTimeout, Retries: 2, SuccessCodes: []uint32{0},
	}}
	r.Inputs = find(r, inputs)
	return r
}

// AddUnitFiles gives a job one unit for each file that a glob matches. The file is ${file}.
func AddUnitFiles(r *upload.Recipe, glob string) *upload.Recipe {
	r.UnitInputs = find(r, glob)
	r.Table = &manifest.Table{Columns: []manifest.Column{{Name: "file", Values: r.UnitInputs}}, Inputs: []string{"${file}"}}
	r.Job.Units = r.Table.Units()
	return r
}

func find(r *upload.Recipe, glob string) []string {
	names := testenv.Must(fs.Glob(os.DirFS(r.Dir), glob))
	for _, name := range names {
		r.Sizes[name] = testenv.Must(fs.Stat(os.DirFS(r.Dir), name)).Size()
	}
	return names
}

// Build builds a job for an arbitrary submitter, and panics after an error.
func Build(r *upload.Recipe) *upload.Build { return testenv.Must(r.Build(jobs.KeyID{1}, time.Now())) }
