package client_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"idlegrid/coordinator/client"
	"idlegrid/jobs"
)

// gate holds up the unit with the argument "gated" until it receives a value.
var gate = make(chan struct{})

func submitCities(t *testing.T, name, cities string) *client.Job {
	t.Helper()
	c := must(client.Open(t.Context(), client.Options{Login: "login"}))
	t.Cleanup(func() { check(c.Close()) })
	writeJob(name+".yaml", name, "${city}", cities)
	return must(c.Submit(t.Context(), name+".yaml"))
}

func TestStreamVisitsEachUnitOnceWhileTheJobRuns(t *testing.T) {
	job, got := submitCities(t, "stream", "big, Oslo, gated"), map[string]string{}
	err := job.Stream(t.Context(), func(r client.Result) error {
		got[r.Parameters["city"]] += string(must(r.Outcome.Stdout.Bytes())) + " " + r.Failure.Text + ";"
		if r.Parameters["city"] == "Oslo" {
			gate <- struct{}{} // The job cannot end before this visit.
		}
		return nil
	})
	if want := map[string]string{"Oslo": "Oslo ;", "big": "big out of memory;", "gated": "gated ;"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestStreamStopsAtTheCallbacksError(t *testing.T) {
	job, visits := submitCities(t, "stop", "Oslo, gated"), 0
	enough := jobs.Errorf(jobs.Unavailable, "enough") // of a kind that Stream otherwise retries
	err := job.Stream(t.Context(), func(client.Result) error {
		visits++
		return enough
	})
	gate <- struct{}{}
	if !errors.Is(err, enough) || visits != 1 {
		t.Errorf("%d visits, %v", visits, err)
	}
}

func TestSlowStreamDoesNotDelayAnother(t *testing.T) {
	c := must(client.Open(t.Context(), client.Options{Login: "login"}))
	defer func() { check(c.Close()) }()
	writeJob("pair.yaml", "pair", "${city}", "Oslo")
	visits := 0
	err := must(c.Submit(t.Context(), "pair.yaml")).Stream(t.Context(), func(client.Result) error {
		// The first stream is blocked until the second job, which needs the same poll loop, has ended.
		return must(c.Submit(t.Context(), "pair.yaml")).Stream(t.Context(), func(client.Result) error {
			visits++
			return nil
		})
	})
	if err != nil || visits != 1 {
		t.Errorf("%d visits, %v", visits, err)
	}
}

func TestEveryWayToReadResultsReportsItsRisksOnce(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux PCs run this job")
	}
	dir := t.TempDir()
	check(os.WriteFile(filepath.Join(dir, "job.yaml"), []byte("name: careless\ncommand: careless ${unit}\nunits: 2\n"), 0o600))
	c := must(client.Open(t.Context(), client.Options{Login: "login"}))
	defer func() { check(c.Close()) }()
	job, ignore := must(c.Submit(t.Context(), filepath.Join(dir, "job.yaml"))), func(client.Result) error { return nil }
	must(job.Wait(t.Context()))
	for name, read := range map[string]func() error{
		"Stream":  func() error { return job.Stream(t.Context(), ignore) },
		"Results": func() error { return job.Results(t.Context(), ignore) },
		"Download": func() error {
			_, err := job.Download(t.Context(), t.TempDir())
			return err
		},
	} {
		if err := read(); strings.Count(fmt.Sprint(err), `could not find the program "pdftotext"`) != 1 {
			t.Errorf("%s gave %v", name, err)
		}
	}
}
