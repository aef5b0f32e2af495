package plan

import (
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestAddingWindowsKeepsTheSeeds(t *testing.T) {
	blob := func(data []byte) jobs.Blob { return jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))} }
	identity := func(content string, platforms ...string) jobs.Digest {
		c := Contents{Manifest: &manifest.Manifest{Runtime: manifest.RuntimeNative, Program: blob([]byte("a")), MinVersion: 1, SuccessCodes: []uint32{0}, Platforms: platforms}}
		for _, p := range platforms {
			c.Listed = append(c.Listed, manifest.Input{Path: manifest.PackageFolder(p) + "00000/a.conda", Blob: blob([]byte(content)), Role: manifest.RolePackage})
		}
		list, err := manifest.EncodeInputs(c.Listed)
		if err != nil {
			t.Fatal(err)
		}
		c.Manifest.Inputs = blob(list)
		digest, err := c.identity()
		if err != nil {
			t.Fatal(err)
		}
		return digest
	}
	if identity("a", "linux-64") != identity("a", "linux-64", "win-64") {
		t.Error("adding Windows changes the identity")
	}
	if identity("a", "win-64") == identity("b", "win-64") {
		t.Error("the packages of a job for Windows alone do not count")
	}
}

func TestImportedModulesKeepTheSeeds(t *testing.T) {
	identity := func(inputs ...manifest.Input) jobs.Digest {
		blob := jobs.Blob{Digest: jobs.DigestOf([]byte("a")), Size: 1}
		c := Contents{Manifest: &manifest.Manifest{Runtime: manifest.RuntimeNative, Program: blob, MinVersion: 1, SuccessCodes: []uint32{0}}}
		for _, in := range inputs {
			in.Blob = blob
			c.Listed = append(c.Listed, in)
		}
		list, err := manifest.EncodeInputs(c.Listed)
		if len(inputs) > 0 {
			c.Manifest.Inputs = jobs.Blob{Digest: jobs.DigestOf(list), Size: int64(len(list))}
		}
		digest, identityErr := c.identity()
		if err != nil || identityErr != nil {
			t.Fatal(err, identityErr)
		}
		return digest
	}
	script, module := manifest.Input{Path: "fit.py"}, manifest.Input{Path: "helpers.py", Imported: true}
	if identity(script, module) != identity(script) || identity(module) != identity() || identity(script) == identity() {
		t.Error("only the inputs that job.yaml names should count")
	}
}
