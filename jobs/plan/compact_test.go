package plan_test

import (
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/testenv"
)

// manyFiles returns a job over folders of 100 files, of which some have equal content.
func manyFiles(t *testing.T, folders int, keys string) *manifest.Spec {
	t.Helper()
	dir, tree := t.TempDir(), fstest.MapFS{"shared.txt": {Data: []byte("shared")}, "data/site-0000/reading-0000000.pgw": {}}
	for n := range 100 * folders {
		tree[fmt.Sprintf("data/site-%04d/reading-%07d.png", n/100, n)] = &fstest.MapFile{Data: fmt.Append(nil, max(n, 5))}
	}
	check(t, os.CopyFS(dir, tree))
	t.Chdir(dir)
	spec, err := manifest.Options{}.Read(strings.NewReader("name: j\ncommand: e\ninputs: shared.txt\n"+keys), "job.yaml", ".")
	check(t, err)
	return spec
}

func packedBuild(t *testing.T, spec *manifest.Spec) *manifest.Build {
	t.Helper()
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	check(t, err)
	build, err = build.Pack()
	check(t, err)
	return build
}

func TestCompactPlanHasTheSameUnits(t *testing.T) {
	for _, keys := range []string{"units: {folders: data/*}", "units: {files: data/*/*.png}\nstdin: ${file}", "units: {files: data/*/*.png}\nreuse: true"} {
		spec := manyFiles(t, 2, keys)
		plain, err := spec.Build(jobs.KeyID{1}, time.Now())
		check(t, err)
		want, err := plan.Open(plain.Manifest, plain.ReadBlob)
		check(t, err)
		packed := packedBuild(t, spec)
		got, err := plan.OpenCompact(packed.Manifest, packed.ViewBlob)
		check(t, err)
		if got.Inputs != nil || got.Identity != want.Identity || !slices.Equal(slices.Collect(got.AllInputs()), want.Inputs) || !slices.Equal(got.Shared(), want.Shared()) {
			t.Errorf("%s: the inputs or the identity differ", keys)
		}
		for n := range plain.Manifest.Units {
			if got, want := unit(t, got, n), unit(t, want, n); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: unit %d is %+v, want %+v", keys, n, got, want)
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
	spec := manyFiles(t, folders, "units: {folders: data/*}")
	before := testenv.LiveHeap()
	build := packedBuild(t, spec)
	expect("a build", before, 380)

	before = testenv.LiveHeap()
	p, err := plan.OpenCompact(build.Manifest, build.ReadBlob)
	check(t, err)
	expect("a compact plan", before, 170)
	runtime.KeepAlive([]any{spec, build, p})
}
