package gridtest_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
)

// buildPacked returns a job with one file of the given size for each unit.
func buildPacked(t *testing.T, files, size int) *upload.Build {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	for i := range files {
		check(os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d.csv", i)), bytes.Repeat([]byte{byte(i)}, size), 0o600))
	}
	spec, err := jobfiletest.Read("{name: j, command: [env], platforms: [linux-64], units: {files: '*.csv'}}", dir)
	check(err)
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	check(err)
	build, err = build.Pack()
	check(err)
	return build
}

func TestAgentsFetchOnlyTheRangesOfTheirUnits(t *testing.T) {
	const files, size = 96, 32 << 10
	build := buildPacked(t, files, size)
	pack := slices.MaxFunc(build.Files, func(a, b upload.File) int { return int(a.Blob.Size - b.Blob.Size) }).Blob
	gridtest.Run(t, 8, func(g *gridtest.Grid) {
		for _, f := range build.Files {
			data, err := build.ReadBlob(f.Blob)
			if err != nil {
				g.T.Fatal(err)
			}
			g.User.AddFile(data)
		}
		holders := func() []*gridtest.Machine {
			return slices.DeleteFunc(slices.Clone(g.Agents), func(m *gridtest.Machine) bool { return !m.Node().Blobs.Has(pack.Digest) })
		}
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(files, func(m *manifest.Manifest) { m.Inputs, m.Features = build.Manifest.Inputs, build.Manifest.Features })

		// Reading a range of a damaged copy deletes it, and other holders supply the range.
		damaged := holders()[0]
		path, err := damaged.Node().Blobs.Path(pack.Digest)
		if err == nil {
			err = os.WriteFile(path, bytes.Repeat([]byte{255}, int(pack.Size)), 0o600)
		}
		if err != nil {
			g.T.Fatal(err)
		}
		j.Await(5 * time.Minute)
		j.Each(1, 3)
		if n := len(holders()); n > 3 {
			t.Errorf("%d agents have the whole pack", n)
		}
		if data, err := os.ReadFile(path); err == nil && jobs.DigestOf(data) != pack.Digest {
			t.Error("the damaged copy is still there")
		}
		for _, m := range g.Agents {
			if j.RanOn(m) == 0 {
				t.Errorf("agent %s ran no unit", m.IP)
			}
		}
	})
}
