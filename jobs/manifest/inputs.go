package manifest

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/bmatcuk/doublestar/v4"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
	"idlegrid/jobs/yamlfile"
	gridv1 "idlegrid/proto/grid/v1"
)

// The bounds of a list of inputs.
const (
	// MaxInputs bounds the entries of the list. A job with more files has an Index.
	MaxInputs = 16384
	// MaxInputList bounds the encoded list, in bytes.
	MaxInputList = 4 << 20
	// MaxPath bounds an input's path, in bytes.
	MaxPath = 1024
)

// Role is the purpose of an entry in the input list.
type Role int32

// The roles. Only the first two are files that a unit sees.
const (
	RoleShared  = Role(gridv1.InputRole_INPUT_ROLE_SHARED)   // seen by every unit
	RolePerUnit = Role(gridv1.InputRole_INPUT_ROLE_PER_UNIT) // seen by the units that the Table assigns it to
	RoleTable   = Role(gridv1.InputRole_INPUT_ROLE_TABLE)    // an encoded Table
	RolePackage = Role(gridv1.InputRole_INPUT_ROLE_PACKAGE)  // a package below PackageFolder
	RoleIndex   = Role(gridv1.InputRole_INPUT_ROLE_INDEX)    // an encoded Index
	RoleData    = Role(gridv1.InputRole_INPUT_ROLE_DATA)     // a blob that holds files of the Index
)

// The paths of the blobs with RoleData start with one of these. They sort in the order of packing.
const (
	SharedDataFolder  = ".grid/data/shared/"
	PerUnitDataFolder = ".grid/data/units/"
)

// PackageFolder returns the prefix of the paths of a platform's packages. They sort in link order.
func PackageFolder(platform string) string { return ".grid/packages/" + platform + "/" }

// Input is an entry of a job's input list.
type Input struct {
	Path       string // slash-separated, relative to /in
	Blob       jobs.Blob
	Role       Role
	Executable bool
	// Imported marks a file that job.yaml does not name: a module that its script imports, a companion file, or another file of
	// its folder. It does not affect the units' seeds.
	Imported bool
	// CompanionOf, if set, also gives a per-unit file to each unit that has a file with this Stem. On a shared file, it keeps
	// the file out of the seeds of a job that reuses results.
	CompanionOf string
}

// EarlierOutput is the CompanionOf of a shared file that the same command has delivered. Such a file is in neither the seeds nor the
// keys. It needs no feature, because agents use only the seeds.
const EarlierOutput = "/"

// Stem returns the input's path without its last extension.
func (in Input) Stem() string { return WithoutExtension(in.Path) }

// IsUserFile reports whether the entry is a file from the job's folder.
func (in Input) IsUserFile() bool { return in.Role == RoleShared || in.Role == RolePerUnit }

// IsPerUnit reports whether the entry is a file that only some units need, or a blob that holds only such files.
func (in Input) IsPerUnit() bool {
	return in.Role == RolePerUnit || in.Role == RoleData && strings.HasPrefix(in.Path, PerUnitDataFolder)
}

// EncodeInputs returns the canonical bytes of a list of inputs, in any order. It refuses what DecodeInputs
// would refuse.
func EncodeInputs(inputs []Input) ([]byte, error) {
	sorted := slices.Clone(inputs)
	slices.SortFunc(sorted, func(a, b Input) int { return strings.Compare(a.Path, b.Path) })
	if err := checkInputs(sorted); err != nil {
		return nil, err
	}
	b, err := marshal(&gridv1.InputList{Inputs: lists.Map(sorted, Input.toProto)})
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "encode inputs: %w", err)
	}
	if len(b) > MaxInputList {
		return nil, jobs.Errorf(jobs.Invalid, "list of inputs takes %d bytes, at most %d are allowed",
			len(b), MaxInputList)
	}
	return b, nil
}

// DecodeInputs reads a list of inputs. Its paths are clean and relative, sorted, each once, and none is
// the folder of another.
func DecodeInputs(b []byte) ([]Input, error) {
	if len(b) > MaxInputList {
		return nil, jobs.Errorf(jobs.Invalid, "list of inputs takes %d bytes, at most %d are allowed",
			len(b), MaxInputList)
	}
	var p gridv1.InputList
	if err := proto.Unmarshal(b, &p); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "decode inputs: %w", err)
	}
	if len(p.GetInputs()) > MaxInputs {
		return nil, tooManyInputs(len(p.GetInputs()))
	}
	inputs, err := lists.TryMap(p.GetInputs(), inputFromProto)
	if err != nil {
		return nil, err
	}
	if err := checkInputs(inputs); err != nil {
		return nil, err
	}
	return inputs, nil
}

func (in Input) toProto() *gridv1.Input {
	return &gridv1.Input{
		Path: in.Path, Blob: record.BlobToProto(in.Blob), Role: gridv1.InputRole(in.Role), Executable: in.Executable, Imported: in.Imported, CompanionOf: in.CompanionOf,
	}
}

func inputFromProto(p *gridv1.Input) (_ Input, err error) {
	in := Input{Path: p.GetPath(), Role: Role(p.GetRole()), Executable: p.GetExecutable(), Imported: p.GetImported(), CompanionOf: p.GetCompanionOf()}
	if in.Blob, err = record.BlobFromProto(p.GetBlob()); err != nil {
		return in, jobs.Errorf(jobs.Invalid, "input %q: %w", yamlfile.Clip(in.Path), err)
	}
	return in, nil
}

func checkInputs(sorted []Input) error {
	if len(sorted) > MaxInputs {
		return tooManyInputs(len(sorted))
	}
	return checkEntries(sorted)
}

func checkEntries(sorted []Input) error {
	var c entryChecker
	for _, in := range sorted {
		if err := c.check(in); err != nil {
			return err
		}
	}
	return nil
}

// entryChecker checks the entries of a list, one after another.
type entryChecker struct {
	prefixes []string // the last path, after the earlier ones that it starts with
}

func (c *entryChecker) check(in Input) error {
	switch {
	case !IsValidPath(in.Path):
		return jobs.Errorf(jobs.Invalid, "input %q: expected a clean relative path", yamlfile.Clip(in.Path))
	case len(c.prefixes) > 0 && c.prefixes[len(c.prefixes)-1] >= in.Path:
		return jobs.Errorf(jobs.Invalid, "input %q: expected ascending order, each path once", yamlfile.Clip(in.Path))
	case !validBlob(in.Blob, MaxBlob):
		return jobs.Errorf(jobs.Invalid, "input %q: blob missing or too large", yamlfile.Clip(in.Path))
	}
	c.prefixes = slices.DeleteFunc(c.prefixes, func(p string) bool { return !strings.HasPrefix(in.Path, p) })
	for _, p := range c.prefixes {
		if in.Path[len(p)] == '/' {
			return jobs.Errorf(jobs.Invalid, "input %q: %q is a file and a folder", yamlfile.Clip(in.Path), yamlfile.Clip(p))
		}
	}
	c.prefixes = append(c.prefixes, in.Path)
	return nil
}

func tooManyInputs(n int) error {
	return jobs.Errorf(jobs.Invalid, "%d inputs, at most %d are allowed", n, MaxInputs)
}

// IsValidPath reports whether an input's path names the same file on every system: it has no "..", no backslash, and nothing
// invisible.
func IsValidPath(p string) bool {
	return len(p) <= MaxPath && p != "." && fs.ValidPath(p) && utf8.ValidString(p) &&
		!strings.ContainsRune(p, '\\') && strings.IndexFunc(p, unicode.IsControl) < 0
}

// WithoutExtension returns a path without its last extension. A leading dot does not start an extension.
func WithoutExtension(name string) string {
	return strings.TrimSuffix(name, path.Ext(strings.TrimLeft(path.Base(name), ".")))
}

// EntryMatches reports whether an entry of outputs, required_outputs or restart_files names a file. An entry that is not a glob may
// also name one of the file's folders.
func EntryMatches(entry, name string) bool {
	return doublestar.MatchUnvalidated(entry, name) || entry == "." || name == entry || strings.HasPrefix(name, entry+"/")
}
