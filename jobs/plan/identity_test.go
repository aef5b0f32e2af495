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
			c.Inputs = append(c.Inputs, manifest.Input{Path: manifest.PackageFolder(p) + "00000/a.conda", Blob: blob([]byte(content)), Role: manifest.RolePackage})
		}
		list, err := manifest.EncodeInputs(c.Inputs)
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
