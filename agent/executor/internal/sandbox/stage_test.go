package sandbox

import (
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/executor/internal/integrity"
	"idlegrid/jobs"
)

func TestCopiedInputsKeepTheirTimes(t *testing.T) {
	source, target, modified := t.TempDir(), t.TempDir(), time.Unix(1e9, 0)
	name := filepath.Join("ref", "genome")
	original := filepath.Join(source, name)
	err := errors.Join(os.Mkdir(filepath.Dir(original), 0o700), os.WriteFile(original, nil, 0o600), os.Chtimes(original, modified, modified))
	if err := errors.Join(err, copyInputs(target, source)); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(target, name)); err != nil || !info.ModTime().Equal(modified) {
		t.Errorf("the copy: %v, %v", info, err)
	}
}

func TestExtentsAreStagedAndVerified(t *testing.T) {
	const pack = "first,second"
	crcOf := func(text string) uint32 { return crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli)) }
	for name, test := range map[string]struct {
		extent             Extent
		isStaged, isIntact bool
	}{
		"with a checksum":       {Extent{6, 6, crcOf("second")}, true, true},
		"without one":           {Extent{6, 6, 0}, true, true},
		"other bytes":           {Extent{5, 6, crcOf("second")}, true, false},
		"other bytes, unhashed": {Extent{5, 6, 0}, true, false},
		"beyond the end":        {Extent{7, 6, 0}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			source := filepath.Join(t.TempDir(), "pack")
			s, err := NewStage(t.TempDir(), new(integrity.Verifier))
			if err := errors.Join(err, os.WriteFile(source, []byte(pack), 0o600)); err != nil {
				t.Fatal(err)
			}
			input := func(name, text string, extent Extent) Input {
				return Input{Source: Source{Path: source, Digest: jobs.DigestOf([]byte(text)), Extent: &extent}, Name: name, Size: extent.Size}
			}
			err = errors.Join(s.AddInput(input("a", "first", Extent{Size: 5})), s.AddInput(input("b", "second", test.extent)))
			if (err == nil) != test.isStaged {
				t.Errorf("staging: %v", err)
			}
			if err := s.Verify(t.Context(), 0, false); test.isStaged && (err == nil) != test.isIntact {
				t.Errorf("the check: %v", err)
			}
			if data, err := os.ReadFile(s.path("in/b")); test.isIntact && string(data) != "second" {
				t.Errorf("staged %q, %v", data, err)
			}
			if err := s.AddInput(input("a", "second", Extent{Offset: 6, Size: 6})); !errors.Is(err, ErrPath) {
				t.Errorf("another part of the pack under the same name: %v", err)
			}
			if err := errors.Join(s.Clear(), os.Remove(source), os.Remove(s.path(inputsPart)), s.Remove()); err != nil {
				t.Errorf("a file is left or open: %v", err)
			}
		})
	}
}
