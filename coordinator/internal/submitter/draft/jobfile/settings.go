package jobfile

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/yamlfile"
)

// settingLoader reads the keys that each set one limit or option.
type settingLoader struct{ *keyReader }

// The limits of a job.yaml that states none.
const (
	defaultWasmMemory   = 256 << 20
	defaultNativeMemory = 1 << 30
	// defaultMemoryCeiling is the maximum of a grid whose operator has not changed it.
	defaultMemoryCeiling = 64 << 30
	// defaultLifetime applies unless the grid's maximum is shorter. It outlasts a holiday of two weeks with its weekends.
	defaultLifetime = 21 * 24 * time.Hour
)

// minKeep is the shortest lifetime. A job with less would expire on its way to the agents.
const minKeep = time.Minute

// load needs the job's runtime and its number of units.
func (l *settingLoader) load(f map[string]yamlfile.Field) {
	j := &l.spec.Job
	forOneShard := min(max(1, (j.Units+manifest.ShardBundles-1)/manifest.ShardBundles), manifest.MaxBundle)
	j.Bundle = uint32(l.optionalNumber(f["bundle"], forOneShard, 1, manifest.MaxBundle))
	j.Memory, j.MemoryCeiling = l.memory(f["memory"])
	j.Timeout, j.TimeoutIsDefault = l.optional(f["timeout"], manifest.MaxTimeout, parseTimeout, "write timeout: 10m"), !f["timeout"].Present()
	j.Checkpoint = l.optional(f["checkpoint"], 0, parseCheckpoint, "write checkpoint: 2m")
	j.Retries = uint32(l.optionalNumber(f["retries"], 2, 0, manifest.MaxRetries))
	j.SuccessCodes = l.successCodes(f["success_codes"])
	l.spec.Keep, l.spec.KeepIsDefault = l.optional(f["keep"], defaultLifetime, parseKeep, "write keep: 14d"), !f["keep"].Present()
	j.Priority = l.optional(f["priority"], 0, parsePriority, "higher runs first; the default is 0")
	j.MaxFailures = l.optional(f["max_failures"], 0, parseMaxFailures, "max_failures: 1 holds the job at its first failed unit")
	j.Copies = l.copies(f["copies"])
	j.VerifyPercent = l.optional(f["verify"], 0, ParsePercent, "write verify: 2%, or leave the key out to verify nothing")
	j.Tolerance = l.compare(f["compare"])
	l.group(f["group"])
	l.acceptRisks(f["accept_risks"])
}

func (l *settingLoader) name(f yamlfile.Field) string {
	if !f.Present() {
		l.missing("name", "write name: my-job")
		return ""
	}
	name, ok := l.Text(f)
	if ok && !manifest.IsValidName(name) {
		l.Wrong(f, fmt.Sprintf("is %q, expected %s", yamlfile.Clip(name), manifest.NameRule), "")
	}
	return name
}

func (l *settingLoader) successCodes(f yamlfile.Field) []uint32 {
	if !f.Present() {
		return []uint32{0}
	}
	items, ok := l.List(f)
	if n := len(items); ok && (n < 1 || n > manifest.MaxSuccessCodes) {
		l.Wrong(f, fmt.Sprintf("has %d exit codes, expected 1 to %d", n, manifest.MaxSuccessCodes), "")
	}
	var codes []uint32
	for _, item := range items {
		codes = append(codes, uint32(l.Number(item, 0, math.MaxUint32)))
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// memory returns a unit's first limit, and the ceiling up to which it grows. The limit of WebAssembly never grows: a module can
// observe it, and must give the same result on every agent.
func (l *settingLoader) memory(f yamlfile.Field) (limit, ceiling uint64) {
	native := l.spec.Job.IsNative()
	switch {
	case f.Present():
	case native:
		return defaultNativeMemory, defaultMemoryCeiling
	default:
		return defaultWasmMemory, 0
	}
	text, ok := l.Text(f)
	if !ok {
		return 0, 0
	}
	size, err := ParseMemory(text)
	switch {
	case err != nil:
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected a size in KiB, MiB or GiB", cmp.Or(jobs.HintOf(err), "write memory: 256MiB"))
	case size >= manifest.Page && size <= l.spec.Job.MaxMemory():
	case native:
		l.Wrong(f, fmt.Sprintf("is %s, expected 64KiB to 4096GiB", yamlfile.Clip(text)), "")
	default:
		l.Wrong(f, fmt.Sprintf("is %s, expected 64KiB to 4GiB", yamlfile.Clip(text)), "a WebAssembly module has pages of 64KiB and can address 4GiB")
	}
	return size, 0
}

func (l *settingLoader) copies(f yamlfile.Field) int32 {
	if !f.Present() {
		return 0
	}
	if n := l.optionalNumber(f, manifest.MaxCopies, 0, manifest.MaxCopies); n > 0 {
		return int32(n)
	}
	return manifest.NoCopies
}

// size reports a manifest that is too large, at its largest field. Blobs, times and the nonce are not known yet and
// count as the largest that they can be.
func (l *settingLoader) size(fields map[string]yamlfile.Field) {
	m := l.spec.Job
	largest := jobs.Blob{Digest: jobs.DigestOf(nil), Size: manifest.MaxBlob}
	m.Program, m.Stdin, m.Inputs, m.Nonce = largest, largest, largest, 1
	if m.Combine != nil {
		m.Combine = &manifest.Combine{Program: largest, Args: m.Combine.Args}
	}
	size, blame, most := m.Sizes()
	if blame == "args" && !fields[blame].Present() {
		blame = "command"
	}
	if f := fields[blame]; f.Present() && size > manifest.MaxSize {
		l.Wrong(f, fmt.Sprintf("takes %d bytes of a manifest of %d, expected at most %d in all", most, size, manifest.MaxSize),
			"put it into an input file and read that from /in")
	}
}

// group reads the key "group" of a job.yaml.
func (l *settingLoader) group(f yamlfile.Field) {
	if !f.Present() {
		return
	}
	const hint = "gridctl group list shows the groups that you may use"
	if yamlfile.Describe(f.Node) == "empty" { // It must not make the job public.
		l.Wrong(f, "is empty, expected a group's name", hint)
	} else if name, ok := l.Text(f); ok && !manifest.IsValidName(name) {
		l.Wrong(f, "expected a group's name: "+manifest.NameRule, hint)
	} else if ok {
		l.spec.Job.Group, l.spec.Job.Features = &manifest.Group{Name: name}, append(l.spec.Job.Features, manifest.FeatureConfidential)
	}
}

func (l *settingLoader) compare(f yamlfile.Field) float64 {
	const hint = "write compare: {tolerance: 1e-9}"
	if !f.Present() {
		return 0
	}
	fields, ok := l.Fields(f, []string{"tolerance"})
	if ok && !fields["tolerance"].Present() {
		l.Wrong(f, "has no tolerance", hint)
	}
	return l.optional(fields["tolerance"], 0, ParseTolerance, hint)
}

// acceptRisks reads the key accept_risks. A job.yaml may come from another person, so it cannot allow private data to be sent.
func (l *settingLoader) acceptRisks(f yamlfile.Field) {
	for _, item := range l.oneOrMany(f) {
		name, ok := l.Text(item)
		if topic, subject := notice.CutRisk(name); ok && (topic == "" || subject == "") {
			l.Wrong(item, fmt.Sprintf("is %q, expected the name of a risk to results, such as missing:.env", yamlfile.Clip(name)),
				"copy the name from gridctl's message; to send a file that looks private, name it singly in inputs")
		}
		l.spec.AcceptRisks = append(l.spec.AcceptRisks, name)
	}
}

func (l *settingLoader) reuse(f yamlfile.Field) {
	if !f.Present() {
		return
	}
	if wanted, _ := l.Flag(f); !wanted {
		return
	}
	j := &l.spec.Job
	if j.Units > manifest.MaxReusedUnits {
		l.Wrong(f, fmt.Sprintf("works for at most %d units, and the job has %d", manifest.MaxReusedUnits, j.Units), "let each unit do more of the work")
	}
	j.Features = append(j.Features, manifest.FeatureReuse)
}
