package main

import (
	"fmt"
	"strings"

	"idlegrid/jobs/lists"
)

// outcome is the result of a step, as the report prints it.
type outcome string

const (
	passed outcome = "ok"
	warned outcome = "warning"
	failed outcome = "FAILED"
	notRun outcome = "not run"
)

type result struct {
	step       string
	outcome    outcome
	reason     string // why it did not pass, and what it observed
	transcript string // the step's commands and their output
}

func (r result) String() string {
	line := fmt.Sprintf("%-8s %s", r.outcome, r.step)
	if r.reason != "" {
		line += ": " + r.reason
	}
	return line
}

type report struct {
	subject string
	results []result
}

// newReport returns a report in which no step has run yet.
func newReport(subject string, steps []step) report {
	r := report{subject: subject}
	for _, s := range steps {
		r.results = append(r.results, result{step: s.name, outcome: notRun, reason: "the test did not get this far"})
	}
	return r
}

func (r report) count(o outcome) int {
	return lists.Count(r.results, func(one result) bool { return one.outcome == o })
}

// passed is false if a step did not run, so that a missing tool cannot hide a fault.
func (r report) passed() bool { return r.count(failed)+r.count(notRun) == 0 }

func (r report) verdict() string {
	word := "PASSED"
	if r.count(failed) > 0 {
		word = "FAILED"
	} else if !r.passed() {
		word = "INCOMPLETE"
	}
	return fmt.Sprintf("%s: %d ok, %d with a warning, %d failed, %d not run",
		word, r.count(passed), r.count(warned), r.count(failed), r.count(notRun))
}

// String returns the verdict, a line for each step, and then the transcripts.
func (r report) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "Acceptance test of %s\n%s\n\n", r.subject, r.verdict())
	for _, result := range r.results {
		fmt.Fprintln(&text, result)
	}
	for _, result := range r.results {
		if result.transcript != "" {
			fmt.Fprintf(&text, "\n== %s\n%s", result.step, result.transcript)
		}
	}
	return text.String()
}
