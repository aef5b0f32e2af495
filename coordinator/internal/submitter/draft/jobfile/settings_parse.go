package jobfile

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/quantity"
)

// ParseMemory parses a memory limit such as 1.5GB. A size of at least one page (64 KiB) is rounded up to whole pages.
func ParseMemory(text string) (uint64, error) {
	size, err := quantity.ParseSize(text)
	if size < manifest.Page {
		return uint64(size), err
	}
	return (uint64(size) + manifest.Page - 1) / manifest.Page * manifest.Page, nil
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

// parseDuration parses a duration in a range, and cuts it to a precision.
func parseDuration(text string, lo, hi, precision time.Duration, expected string) (time.Duration, error) {
	d, err := quantity.ParseDuration(text)
	if err != nil || d < lo || d > hi {
		return 0, jobs.Fault(expected, jobs.HintOf(err))
	}
	return d.Truncate(precision), nil
}

func parseTimeout(text string) (time.Duration, error) {
	return parseDuration(text, time.Millisecond, manifest.MaxTimeout, time.Millisecond, "expected a duration from 1ms to 24h")
}

func parseKeep(text string) (time.Duration, error) {
	return parseDuration(text, minKeep, manifest.MaxKeep, time.Second, "expected days or a duration from 1m to 30d")
}

// parseCheckpoint returns 0 for the default, however that is written.
func parseCheckpoint(text string) (time.Duration, error) {
	d, err := quantity.ParseDuration(text)
	switch d = d.Truncate(time.Millisecond); {
	case err != nil || d != 0 && d < manifest.MinCheckpoint || d > manifest.MaxCheckpoint:
		return 0, jobs.Fault("expected a duration from 1s to 24h, or 0 for no checkpoints", jobs.HintOf(err))
	case d == 0:
		return manifest.NoCheckpoint, nil
	case d == manifest.DefaultCheckpoint:
		return 0, nil
	}
	return d, nil
}

func parsePriority(text string) (int32, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < -manifest.MaxPriority || n > manifest.MaxPriority {
		return 0, errors.New("expected a whole number from -100 to 100")
	}
	return int32(n), nil
}

func parseMaxFailures(text string) (int64, error) {
	if text == "unlimited" {
		return manifest.NoFailureLimit, nil
	}
	n, err := quantity.ParseCount(text)
	if err != nil || n < 1 || n > manifest.MaxUnits {
		return 0, errors.New("expected a whole number from 1, or unlimited")
	}
	return int64(n), nil
}

func parseBlockSize(text string) (int64, error) {
	size, err := quantity.ParseSize(text)
	if err != nil || size < 1 || size > manifest.MaxFile/2 {
		return 0, jobs.Fault(fmt.Sprintf("expected a size of up to %d MiB", manifest.MaxFile>>21), jobs.HintOf(err))
	}
	return size, nil
}
