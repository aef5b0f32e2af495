package plan_test

import (
	"fmt"
	"maps"
	"os"
	"path"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload"
	"idlegrid/jobs/upload/uploadtest"
)

// manyFiles returns a job over folders of 100 files, of which some have equal content.
func manyFiles(t *testing.T, folders int, change func(*upload.Recipe)) *upload.Recipe {
	t.Helper()
	dir, tree := t.TempDir(), fstest.MapFS{"shared.txt": {Data: []byte("shared")}, "data/site-0000/reading-0000000.pgw": {}}
	for n := range 100 * folders {
		tree[fmt.Sprintf("data/site-%04d/reading-%07d.png", n/100, n)] = &fstest.MapFile{Data: fmt.Append(nil, max(n, 5))}
	}
	check(t, os.CopyFS(dir, tree))
	t.Chdir(dir)
	r := uploadtest.AddUnitFiles(uploadtest.Recipe(".", "shared.txt"), "data/*/*.png")
	change(r)
	const companion = "data/site-0000/reading-0000000.pgw"
	r.UnitInputs = append([]string{companion}, r.UnitInputs...)
	r.Implicit, r.CompanionOf = map[string]bool{companion: true}, map[string]string{companion: manifest.WithoutExtension(companion)}
	return r
}

// byFolder gives each unit a whole folder.
func byFolder(r *upload.Recipe) {
	r.Table.Groups = map[string][]string{}
	for _, name := range r.UnitInputs {
		r.Table.Groups[path.Dir(name)] = append(r.Table.Groups[path.Dir(name)], name)
	}
	r.Table.Columns[0].Values, r.Job.Units = slices.Sorted(maps.Keys(r.Table.Groups)), uint64(len(r.Table.Groups))
}

func packedBuild(t *testing.T, spec *upload.Recipe) *upload.Build {
	t.Helper()
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	check(t, err)
	build, err = build.Pack()
	check(t, err)
	return build
}

func TestCompactPlanHasTheSameUnits(t *testing.T) {
	for name, change := range map[string]func(*upload.Recipe){
		"folders": byFolder,
		"stdin":   func(r *upload.Recipe) { r.Table.Stdin = "${file}" },
		"reuse":   func(r *upload.Recipe) { withReuse(&r.Job) },
	} {
		spec := manyFiles(t, 2, change)
		plain, err := spec.Build(jobs.KeyID{1}, time.Now())
		check(t, err)
		want, err := plan.Open(plain.Manifest, plain.ReadBlob)
		check(t, err)
		packed := packedBuild(t, spec)
		got, err := plan.Open(packed.Manifest, packed.ReadBlob)
		check(t, err)
		if got.Identity != want.Identity || !slices.Equal(slices.Collect(got.AllInputs()), want.Listed) || !slices.Equal(got.Shared(), want.Shared()) {
			t.Errorf("%s: the inputs or the identity differ", name)
		}
		for n := range plain.Manifest.Units {
			if got, want := unit(t, got, n), unit(t, want, n); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: unit %d is %+v, want %+v", name, n, got, want)
			}
		}
	}
}

func TestEachFileTakesLittleMemory(t *testing.T) {
	const folders, files = 100, 100 * 100
	expect := func(what string, before, maxBytesPerFile int64) {
		perFile := (testenv.LiveHeap() - before) / files
		if t.Logf("%s takes %d bytes for each file", what, perFile); perFile > maxBytesPerFile {
			t.Errorf("want at most %d", maxBytesPerFile)
		}
	}
	spec := manyFiles(t, folders, byFolder)
	before := testenv.LiveHeap()
	build := packedBuild(t, spec)
	expect("a build", before, 380)

	before = testenv.LiveHeap()
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	check(t, err)
	expect("a compact plan", before, 170)
	runtime.KeepAlive([]any{spec, build, p})
}
