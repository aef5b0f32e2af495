package manifest

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
)

// CheckOf is RerunOf for a job that verifies the results of m on other agents than those in avoid. Its Rerun.Of is a hash of id,
// so that clients and coordinators of every release keep it apart from the job's retries.
func (m *Manifest) CheckOf(id jobs.JobID, units []uint64, avoid []jobs.AgentID) *Manifest {
	check := m.RerunOf(CheckTarget(id), units)
	check.VerifyPercent, check.Avoid = 0, nil
	for _, agent := range avoid {
		check.Avoid = append(check.Avoid, keyPrefix(agent))
	}
	slices.Sort(check.Avoid)
	check.Avoid, check.Features = slices.Compact(check.Avoid), append(check.Features, featureAvoid)
	return check
}

// IsCheckOf reports whether the manifest comes from CheckOf for that job.
func (m *Manifest) IsCheckOf(id jobs.JobID) bool {
	return m.Rerun != nil && m.Rerun.Of == CheckTarget(id)
}

// Avoids reports whether an agent must not run the job.
func (m *Manifest) Avoids(agent jobs.AgentID) bool {
	_, found := slices.BinarySearch(m.Avoid, keyPrefix(agent))
	return found
}

// CheckTarget returns the Rerun.Of of the jobs that verify a job.
func CheckTarget(id jobs.JobID) jobs.JobID {
	return jobs.JobID(jobs.DigestOf(append([]byte("check of "), id[:]...)))
}

// keyPrefix lets thousands of agents fit into a manifest. A collision only keeps one more agent from the job.
func keyPrefix(agent jobs.AgentID) uint32 { return binary.BigEndian.Uint32(agent[:]) }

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
	if err != nil || !validTolerance(tolerance) {
		return 0, jobs.Errorf(jobs.Invalid, "expected a number from 0 to below 1, such as 1e-9 or 0.001")
	}
	return tolerance, nil
}

func validTolerance(tolerance float64) bool { return tolerance >= 0 && tolerance < 1 }

func (m *Manifest) checkVerify() string {
	validPercent := m.VerifyPercent >= 0 && m.VerifyPercent <= 100 // false for NaN
	switch {
	case !slices.IsSorted(m.Avoid):
		return "avoid: expected ascending order"
	case !validPercent:
		return "verify: expected 0 to 100 percent"
	case !validTolerance(m.Tolerance):
		return "tolerance: expected 0 to below 1"
	}
	return ""
}

func (l *loader) verify(f yamlfile.Field) float64 {
	return l.decimal(f, ParsePercent, "write verify: 2%, or leave the key out to verify nothing")
}

func (l *loader) compare(f yamlfile.Field) float64 {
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
func (l *loader) decimal(f yamlfile.Field, parse func(string) (float64, error), hint string) float64 {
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
