package jobfile_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
)

func planIn(t *testing.T, files, keys string) *plan.Plan {
	t.Helper()
	dir, tree := t.TempDir(), fstest.MapFS{}
	for name := range strings.FieldsSeq(files) {
		tree[name] = &fstest.MapFile{Data: []byte(name)}
	}
	check(t, os.CopyFS(dir, tree))
	spec, err := jobfiletest.Read("name: j\ncommand: e\n"+keys, dir)
	check(t, err)
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	check(t, err)
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	check(t, err)
	return p
}

func TestCompanionsReachTheirUnits(t *testing.T) {
	const files = "m/a.png m/a.PGW m/a.png.aux.xml m/a.txt m/b.png m/b.pngw x.db x.db-wal x.db-shm r.bam r.bam.bai .h.db .h.db-wal"
	for _, c := range []struct {
		keys, want    string // the files of the first unit
		needsUpgraded bool
	}{
		{"units: {files: m/*.png}", "m/a.PGW m/a.png m/a.png.aux.xml", true},
		{"units: {files: [m/b.png, m/b.pngw]}", "m/b.png m/b.pngw", true},
		{"units: {files: r.bam}\ninputs: ${file}.bai", "r.bam r.bam.bai", false},
		{"units: {files: r.bam}\ninputs: r.bam.bai", "r.bam.bai r.bam", false},
		{"units: 1\ninputs: [x.db, .h.db]", ".h.db x.db x.db-wal", false},
	} {
		p := planIn(t, files, c.keys)
		var got []string
		for _, in := range slices.Concat(p.Shared(), unit(t, p, 0).Inputs) {
			got = append(got, in.Path)
		}
		if strings.Join(got, " ") != c.want || slices.Contains(p.Manifest.Features, "companions") != c.needsUpgraded {
			t.Errorf("%s: got %q with %q", c.keys, got, p.Manifest.Features)
		}
	}
}

func TestCompanionsChangeKeysButNoSeeds(t *testing.T) {
	const files = "\nunits: {files: '*.png'}"
	for keys, reuses := range map[string]bool{"inputs: x.db" + files: false, "reuse: true" + files: true, "reuse: true\ninputs: x.db\nunits: 1": true} {
		without, with := unit(t, planIn(t, "a.png x.db", keys), 0), unit(t, planIn(t, "a.png a.pgw x.db x.db-wal", keys), 0)
		if without.Seed != with.Seed || !slices.Equal(without.Env, with.Env) || (without.Key != with.Key) != reuses {
			t.Errorf("%s: got %+v and %+v", keys, without, with)
		}
	}
}

func TestInlineTableAndEmptyFolder(t *testing.T) {
	p := planIn(t, "full/a empty/.keep", "args: ['${n}']\ninputs: ${dir}\nunits: {table: [[dir, n], [full, 007], [empty, '']]}")
	first, second := unit(t, p, 0), unit(t, p, 1)
	if first.Args[1] != "007" || len(first.Inputs) != 1 || second.Args[1] != "" || len(second.Inputs) != 0 || !slices.Contains(p.Manifest.Folders, "empty") {
		t.Errorf("got %+v and %+v with the folders %q", first, second, p.Manifest.Folders)
	}
}
