package reuse

import (
	"encoding/binary"
	"encoding/gob"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// commandSetting is the key of the job's command in run.Settings.
const commandSetting = "the command"

// run describes the last run of a job in a folder. It only explains changes and suggests keys, so it never makes a result valid.
type run struct {
	// Settings has a checksum for each other thing that all units depend on, by a phrase for the user.
	Settings map[string]uint64
	// Shared and Own have the checksums of the files of all units, and of single units, by path.
	Shared, Own map[string]uint64
	// Layouts has the job's folders in this and earlier runs, the newest first.
	Layouts []layout
}

func checksum(values ...any) uint64 {
	digest := jobs.DigestOf(fmt.Appendf(nil, "%#v", values))
	return binary.BigEndian.Uint64(digest[:])
}

func describeRun(p *plan.Plan) *run {
	m := p.Manifest
	r := &run{Shared: map[string]uint64{}, Own: map[string]uint64{}, Settings: map[string]uint64{
		commandSetting: checksum(m.Args), "the program": checksum(m.Program), "stdin": checksum(m.Stdin), "seed": checksum(m.Seed),
		"cores": checksum(m.UnitCores()), "success_codes": checksum(m.SuccessCodes), "outputs": checksum(m.Outputs, m.RequiredOutputs),
	}}
	for _, v := range slices.Concat(m.Region, m.Env) {
		r.Settings["$"+v.Name] = checksum(v.Value)
	}
	var packages []jobs.Blob
	for in := range p.AllInputs() {
		sum := binary.BigEndian.Uint64(in.Blob.Digest[:])
		if in.Executable {
			sum++
		}
		switch {
		case in.CompanionOf == manifest.EarlierOutput:
		case in.Role == manifest.RoleShared:
			r.Shared[in.Path] = sum
		case in.Role == manifest.RolePerUnit:
			r.Own[in.Path] = sum
		case in.Role == manifest.RolePackage && strings.HasPrefix(in.Path, manifest.PackageFolder(m.Platforms[0])):
			packages = append(packages, in.Blob)
		}
	}
	r.Settings["the packages"] = checksum(packages)
	return r
}

// runPaths returns the file of a job's last run, and the file that names the last run of any job with its name in its folder. All
// one-line jobs have the same name.
func (s Store) runPaths(dir string, m *manifest.Manifest) (ofJob, ofName string) {
	name := fmt.Sprintf("%q %q", provenance.Resolved(dir), m.Name)
	pathOf := func(key string) string { return filepath.Join(s.Dir, "runs", jobs.DigestOf([]byte(key)).String()) }
	return pathOf(fmt.Sprintf("%s %q", name, m.Args)), pathOf(name)
}

// lastRun returns the last run of a job, or else that of another command with its name. A damaged record counts as absent.
func (s Store) lastRun(dir string, m *manifest.Manifest) *run {
	ofJob, ofName := s.runPaths(dir, m)
	f, err := os.Open(ofJob)
	if other, nameErr := os.ReadFile(ofName); err != nil && nameErr == nil {
		f, err = os.Open(filepath.Join(filepath.Dir(ofName), filepath.Base(string(other))))
	}
	if err != nil {
		return nil
	}
	defer f.Close() // It is only read.
	last := new(run)
	if gob.NewDecoder(f).Decode(last) != nil || len(last.Layouts) == 0 {
		return nil
	}
	return last
}

func (s Store) saveRun(dir string, m *manifest.Manifest, r *run) error {
	ofJob, ofName := s.runPaths(dir, m)
	if err := replaceFile(ofJob, func(w io.Writer) error { return gob.NewEncoder(w).Encode(r) }); err != nil {
		return err
	}
	return replaceFile(ofName, func(w io.Writer) error {
		_, err := io.WriteString(w, filepath.Base(ofJob))
		return err
	})
}

// changesSince lists the differences from an earlier run because of which units run again, or returns "". folders has those of the
// job's folders. anyReused is set if the changes for all units have done no harm, as when the user has undone an edit.
func (r *run) changesSince(last *run, folders []string, anyReused bool) string {
	var changes []string
	switch {
	case anyReused:
	case r.Settings[commandSetting] != last.Settings[commandSetting]:
		return commandSetting
	default:
		changes = slices.Concat(differences(r.Settings, last.Settings), differences(r.Shared, last.Shared), folders)
	}
	var own []string
	for name, sum := range r.Own {
		if before, existed := last.Own[name]; existed && before != sum {
			own = append(own, name)
		}
	}
	slices.Sort(own)
	return sent.List(append(changes, own...))
}

// differences returns the names that are new, gone or changed.
func differences(now, before map[string]uint64) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if sum, existed := before[name]; !existed {
			names = append(names, name+" (new)")
		} else if sum != now[name] {
			names = append(names, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, exists := now[name]; !exists {
			names = append(names, name+" (gone)")
		}
	}
	return names
}
