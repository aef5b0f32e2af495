package jobfile

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/quantity"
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
	j.Bundle = l.bundle(f["bundle"], j.Units)
	j.Memory, j.MemoryCeiling = l.memory(f["memory"])
	j.Timeout, j.TimeoutIsDefault = l.timeout(f["timeout"]), !f["timeout"].Present()
	j.Checkpoint = l.checkpoint(f["checkpoint"])
	j.Retries = uint32(l.optionalNumber(f["retries"], 2, 0, manifest.MaxRetries))
	j.SuccessCodes = l.successCodes(f["success_codes"])
	l.spec.Keep, l.spec.KeepIsDefault = l.keep(f["keep"]), !f["keep"].Present()
	j.Priority = l.priority(f["priority"])
	j.MaxFailures = l.maxFailures(f["max_failures"])
	j.Copies = l.copies(f["copies"])
	j.VerifyPercent, j.Tolerance = l.verify(f["verify"]), l.compare(f["compare"])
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

// bundle is by default 1, or what makes the job one shard.
func (l *settingLoader) bundle(f yamlfile.Field, units uint64) uint32 {
	if !f.Present() {
		return uint32(min(max(1, (units+manifest.ShardBundles-1)/manifest.ShardBundles), manifest.MaxBundle))
	}
	return uint32(l.Number(f, 1, manifest.MaxBundle))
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

// ParseMemory parses a memory limit such as 1.5GB. A size of at least one page (64 KiB) is rounded up to whole pages.
func ParseMemory(text string) (uint64, error) {
	size, err := quantity.ParseSize(text)
	if size < manifest.Page {
		return uint64(size), err
	}
	return (uint64(size) + manifest.Page - 1) / manifest.Page * manifest.Page, nil
}

func (l *settingLoader) timeout(f yamlfile.Field) time.Duration {
	if !f.Present() {
		return manifest.MaxTimeout
	}
	text, ok := l.Text(f)
	if !ok {
		return 0
	}
	d, err := quantity.ParseDuration(text)
	if err != nil || d < time.Millisecond || d > manifest.MaxTimeout {
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected a duration from 1ms to 24h", cmp.Or(jobs.HintOf(err), "write timeout: 10m"))
	}
	return d.Truncate(time.Millisecond)
}

// checkpoint is 0 for the default, however that is written.
func (l *settingLoader) checkpoint(f yamlfile.Field) time.Duration {
	if !f.Present() {
		return 0
	}
	text, ok := l.Text(f)
	if !ok {
		return 0
	}
	d, err := quantity.ParseDuration(text)
	switch d = d.Truncate(time.Millisecond); {
	case err != nil || d != 0 && d < manifest.MinCheckpoint || d > manifest.MaxCheckpoint:
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected a duration from 1s to 24h, or 0 for no checkpoints", cmp.Or(jobs.HintOf(err), "write checkpoint: 2m"))
		return 0
	case d == 0:
		return manifest.NoCheckpoint
	case d == manifest.DefaultCheckpoint:
		return 0
	}
	return d
}

func (l *settingLoader) keep(f yamlfile.Field) time.Duration {
	if !f.Present() {
		return defaultLifetime
	}
	text, ok := l.Text(f)
	if !ok {
		return 0
	}
	d, err := quantity.ParseDuration(text)
	if err != nil || d < minKeep || d > manifest.MaxKeep {
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected days or a duration from 1m to 30d", cmp.Or(jobs.HintOf(err), "write keep: 14d"))
	}
	return d.Truncate(time.Second)
}

func (l *settingLoader) priority(f yamlfile.Field) int32 {
	if !f.Present() {
		return 0
	}
	text, ok := l.Text(f)
	n, err := strconv.ParseInt(text, 10, 32)
	if ok && (err != nil || n < -manifest.MaxPriority || n > manifest.MaxPriority) {
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected a whole number from -100 to 100", "higher runs first; the default is 0")
	}
	return int32(n)
}

func (l *settingLoader) maxFailures(f yamlfile.Field) int64 {
	if !f.Present() {
		return 0
	}
	text, ok := l.Text(f)
	if text == "unlimited" {
		return manifest.NoFailureLimit
	}
	n, err := quantity.ParseCount(text)
	if ok && (err != nil || n < 1 || n > manifest.MaxUnits) {
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected a whole number from 1, or unlimited", "max_failures: 1 holds the job at its first failed unit")
	}
	return int64(n)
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

func (l *settingLoader) verify(f yamlfile.Field) float64 {
	return l.decimal(f, ParsePercent, "write verify: 2%, or leave the key out to verify nothing")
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
	return l.decimal(fields["tolerance"], ParseTolerance, hint)
}

// decimal parses an optional field, whose default is 0.
func (l *settingLoader) decimal(f yamlfile.Field, parse func(string) (float64, error), hint string) float64 {
	if !f.Present() {
		return 0
	}
	text, ok := l.Text(f)
	value, err := parse(text)
	if ok && err != nil {
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", "+err.Error(), hint)
	}
	return value
}

// ParsePercent parses a share such as "2%" or "0.5 %", above 0 and up to 100.
func ParsePercent(text string) (float64, error) {
	number, hasSign := strings.CutSuffix(strings.TrimSpace(text), "%")
	number = strings.TrimSpace(number)
	percent, err := strconv.ParseFloat(number, 64)
	if !hasSign || err != nil || strings.Trim(number, "0123456789.") != "" || percent <= 0 || percent > 100 {
		return 0, jobs.Errorf(jobs.Invalid, "expected a percentage above 0 and up to 100, such as 2%% or 0.5%%")
	}
	return percent, nil
}

// ParseTolerance parses a relative difference such as 1e-9.
func ParseTolerance(text string) (float64, error) {
	tolerance, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || !manifest.IsValidTolerance(tolerance) {
		return 0, jobs.Errorf(jobs.Invalid, "expected a number from 0 to below 1, such as 1e-9 or 0.001")
	}
	return tolerance, nil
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
