package stage_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload/uploadtest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The executor can detect damage only in files whose digests it knows.
func TestEveryFileHasItsDigest(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"p.wasm", "shared.txt", "own.csv", "stdin.txt"} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("\x00asm"+name), 0o600))
	}
	for _, stdin := range []string{"stdin.txt", "${file}"} {
		r := uploadtest.AddUnitFiles(uploadtest.Recipe(dir, "shared.txt"), "*.csv")
		r.Job.Runtime, r.Program, r.Checked = manifest.RuntimeWasm, "p.wasm", map[string]jobs.Digest{"p.wasm": jobs.DigestOf([]byte("\x00asmp.wasm"))}
		if stdin == "${file}" {
			r.Table.Stdin = stdin
		} else {
			r.Stdin = stdin
		}
		build := uploadtest.Build(r)
		p, err := plan.Open(build.Manifest, build.ReadBlob)
		must(t, err)
		job, err := stage.Load(t.Context(), nil, p, func(_ context.Context, b jobs.Blob) (string, error) { return b.Digest.String(), nil })
		must(t, err)
		unit, err := job.Unit(t.Context(), 0, nil)
		must(t, err)

		digests := map[string]jobs.Digest{job.Program.Stdin: job.Program.StdinDigest, unit.Stdin: unit.StdinDigest}
		delete(digests, "")
		if len(digests) != 1 || len(job.Program.Inputs) != 1 || len(unit.Inputs) != 1 {
			t.Fatalf("stdin %s: program %+v, unit %+v", stdin, job.Program, unit)
		}
		check := func(source string, digest jobs.Digest) {
			if source != digest.String() {
				t.Errorf("stdin %s: blob %s has the digest %s", stdin, source, digest)
			}
		}
		for source, digest := range digests {
			check(source, digest)
		}
		for _, f := range append(unit.Inputs, job.Program.Inputs...) {
			check(f.Source, f.Digest)
		}
	}
}

type installed bool

func (i installed) IsInstalled([]executor.Package) bool { return bool(i) }

func TestInstalledPackagesAreFetchedOnDemand(t *testing.T) {
	build := uploadtest.Build(uploadtest.Recipe(t.TempDir(), ""))
	m := build.Manifest
	m.Platforms = []string{jobs.Platform()}
	p := &plan.Plan{Contents: &plan.Contents{Manifest: m, Listed: []manifest.Input{{
		Path: manifest.PackageFolder(jobs.Platform()) + "00000/tool.conda", Role: manifest.RolePackage, Blob: jobs.Blob{Digest: jobs.Digest{1}, Size: 1},
	}}}}
	for _, isInstalled := range []installed{false, true} {
		fetched := false
		job, err := stage.Load(t.Context(), isInstalled, p, func(context.Context, jobs.Blob) (string, error) {
			fetched = true
			return "source", nil
		})
		must(t, err)
		if fetched == bool(isInstalled) {
			t.Fatalf("installed: %v, fetched: %v", isInstalled, fetched)
		}
		packages := job.Program.Packages
		if isInstalled {
			packages, err = job.Program.FetchPackages(t.Context())
		}
		if err != nil || len(packages) != 1 || packages[0].Name != "tool.conda" || packages[0].Source != "source" {
			t.Errorf("installed: %v: packages %v, error %v", isInstalled, packages, err)
		}
	}
}
