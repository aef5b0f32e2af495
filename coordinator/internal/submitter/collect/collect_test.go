package collect_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

func check(g *gridtest.Grid, err error) {
	g.T.Helper()
	if err != nil {
		g.T.Fatal(err)
	}
}

func connect(g *gridtest.Grid) *gridclient.Client {
	g.T.Helper()
	c, err := g.User.Connect()
	check(g, err)
	g.T.Cleanup(func() { check(g, c.Close()) })
	return c
}

// stream follows a job into a folder for at most ten minutes, and returns the visited units and Result.Undelivered.
func stream(g *gridtest.Grid, j *gridtest.Job, dir string) (visited []uint64, state string, err error) {
	g.T.Helper()
	ctx, cancel := context.WithTimeout(g.T.Context(), 10*time.Minute)
	defer cancel()
	opened, err := job.Open(ctx, connect(g), j.ID.String(), job.Options{})
	check(g, err)
	sink := &collect.Visitor{Visit: func(unit uint64, _ *results.Result) error {
		visited = append(visited, unit)
		return nil
	}}
	sink.Folder, err = results.Open(dir, opened.Label())
	check(g, err)
	result, err := collect.Run(ctx, opened, sink, collect.Options{Until: collect.Delivered})
	check(g, errors.Join(err, sink.Folder.Close()))
	return visited, result.State, result.Undelivered
}

func TestStreamDoesNotWaitForAnIntactPackWithoutTheResult(t *testing.T) {
	for name, pack := range map[string][]byte{"not a pack": []byte("garbage"), "an empty pack": testenv.Must(record.StreamPack(nil).Bytes())} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				g.Work(gridtest.Takes(time.Minute))
				j, liar := g.Submit(2), g.Identity(identity.Grant{Role: peer.Agent, Class: peer.Office})
				for _, m := range g.Agents {
					m.SetAllotment(agent.Allotment{})
				}
				report := record.Report{
					Job: j.ID, Author: liar.ID(), Counter: 1, Runtime: "r", Platform: "p",
					Pack: jobs.Blob{Digest: jobs.DigestOf(pack), Size: int64(len(pack))},
				}
				for unit := range j.Manifest.Units {
					report.Bundles = append(report.Bundles, record.BundleReport{Bundle: unit, Units: []record.UnitReport{{Unit: unit, Outcome: jobs.Digest{1}}}})
				}
				signed := records.Record{Envelope: record.Sign(record.TypeReport, report.Encode(), liar.Key)}
				chains := [][][]byte{liar.Chain}
				for _, m := range g.Agents {
					holder := m.Node().Identity()
					check(g, m.Node().Blobs.Put(blobs.For(j.ID), report.Pack, bytes.NewReader(pack)))
					receipt := record.Receipt{Holder: holder.ID(), Blob: report.Pack, Job: j.ID}
					signed.Receipts = append(signed.Receipts, record.Sign(record.TypeReceipt, receipt.Encode(), holder.Key))
					chains = append(chains, holder.Chain)
				}
				for _, m := range g.Agents {
					m.Give(records.WithChains{Record: signed, Chains: chains})
				}
				visited, state, err := stream(g, j, g.T.TempDir())
				if jobs.KindOf(err) != jobs.Unavailable || !strings.Contains(err.Error(), "pack:") || state != progress.StateDone {
					g.T.Errorf("state %q after units %v: %v", state, visited, err)
				}
			})
		})
	}
}

func TestStreamKeepsTheSavedOutputOfAFailedUnit(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Outcome: record.Outcome{Stderr: []byte("oh no")}, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "bad"}}
		})
		j, dir := g.Submit(1), g.T.TempDir()
		expect := func(want string) {
			g.T.Helper()
			visited, state, err := stream(g, j, dir)
			check(g, err)
			stderr, err := os.ReadFile(filepath.Join(dir, "units", "000000", "stderr"))
			if state != want || !slices.Equal(visited, []uint64{0}) || string(stderr) != "oh no" {
				g.T.Errorf("state %q after units %v; the error output is %q, %v", state, visited, stderr, err)
			}
		}
		expect(progress.StateIncomplete)
		j.Cancel()
		time.Sleep(3 * time.Hour) // The agents delete the job's files.
		expect(progress.StateCancelled)
	})
}

func TestFolderIsUnlockedDuringTheWaitAndRestoredAfterDeletion(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			return gridtest.Takes(time.Duration(1+10*u.Number) * time.Minute)(u)
		})
		j, err := job.Open(g.T.Context(), connect(g), g.Submit(2).ID.String(), job.Options{})
		check(g, err)
		sink := &collect.Folder{Dir: filepath.Join(g.T.TempDir(), "results"), Label: j.Label()}
		meanwhile := make(chan error)
		go func() {
			time.Sleep(5 * time.Minute)
			other, err := results.Open(sink.Dir, sink.Label)
			if err == nil {
				if _, has := other.Verified(0); !has {
					g.T.Error("the first unit was not saved during the wait")
				}
				err = errors.Join(other.Close(), os.RemoveAll(sink.Dir))
			}
			meanwhile <- err
		}()
		var last job.Status
		result, err := collect.Run(g.T.Context(), j, sink, collect.Options{Until: collect.Finished, OnStatus: func(_ context.Context, s job.Status) { last = s }})
		check(g, errors.Join(err, <-meanwhile))
		if _, has := sink.Has(0); !has || result.State != progress.StateDone || !last.Complete() {
			g.T.Errorf("the folder has unit 0: %t; state %s; last status %+v", has, result.State, last.Status)
		}
		check(g, sink.Close())
	})
}

func TestErrorOfTheSinkEndsTheCollection(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j, err := job.Open(g.T.Context(), connect(g), g.Submit(5).ID.String(), job.Options{})
		check(g, err)
		refusal, visits := jobs.Errorf(jobs.Invalid, "no"), 0
		sink := &collect.Visitor{Visit: func(uint64, *results.Result) error {
			visits++
			return refusal
		}}
		if _, err := collect.Run(g.T.Context(), j, sink, collect.Options{Until: collect.Delivered}); !errors.Is(err, refusal) || visits != 1 {
			g.T.Errorf("%v after %d visits", err, visits)
		}
	})
}

// largeThenSlow lets the first unit's pack be released, which happens only while the job runs.
func largeThenSlow(u gridtest.Unit) gridtest.Result {
	if u.Number == 1 {
		return gridtest.Result{Takes: 5 * time.Minute}
	}
	return gridtest.Result{Outcome: record.Outcome{Files: []record.File{{Path: "large", Data: make([]byte, 32<<20)}}}}
}

func TestUnitThatAFailedFlushHasDamagedIsRepairedBeforeItsRelease(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(largeThenSlow)
		j, err := job.Open(g.T.Context(), connect(g), g.Submit(2).ID.String(), job.Options{})
		check(g, err)
		var flushedSizes []int64
		folder := &collect.Folder{Dir: g.T.TempDir(), Label: j.Label()}
		folder.Flusher.Method.File = func(file *os.File) error {
			info, err := file.Stat()
			if err != nil || info.Name() != "large" {
				return err
			}
			if flushedSizes = append(flushedSizes, info.Size()); len(flushedSizes) == 1 {
				return errors.Join(errors.New("the disk has failed"), os.Truncate(file.Name(), 1))
			}
			return nil
		}
		_, err = collect.Run(g.T.Context(), j, folder, collect.Options{Until: collect.Finished, Release: true})
		check(g, errors.Join(err, folder.Close()))
		if !slices.Equal(flushedSizes, []int64{32 << 20, 32 << 20}) {
			g.T.Errorf("flushed the file with the sizes %d", flushedSizes)
		}
	})
}

func TestTeeAroundAFolderStillReleasesPacks(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(largeThenSlow)
		j, err := job.Open(g.T.Context(), connect(g), g.Submit(2).ID.String(), job.Options{})
		check(g, err)
		var stored atomic.Int32
		folder := &collect.Folder{Dir: g.T.TempDir(), Label: j.Label()}
		tee := collect.Tee{Sink: folder, Storing: func(uint64, *results.Result) { stored.Add(1) }}
		_, err = collect.Run(g.T.Context(), j, tee, collect.Options{Until: collect.Finished, Release: true})
		check(g, errors.Join(err, folder.Close()))
		w, err := j.Window(0, 1)
		check(g, err)
		g.Eventually(time.Minute, "the pack is released", func() bool {
			return testenv.Must(g.Agents[0].Node().Store.Query().Fetched(j.ID(), w.Units[0].From.Pack.Digest))
		})

		tee.Sink = &collect.Func{Store: func(uint64, *results.Result) error { return os.ErrInvalid }}
		if err := tee.Put(0, &results.Result{}); !errors.Is(err, os.ErrInvalid) || stored.Load() != 3 {
			g.T.Errorf("after two stored results and a refused one: %d calls, %v", stored.Load(), err)
		}
	})
}

func TestWaitOutlastsAnOutageDuringTheLastDownload(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		j, err := job.Open(g.T.Context(), connect(g), g.Submit(2).ID.String(), job.Options{})
		check(g, err)
		unplug := sync.OnceFunc(func() {
			g.Net.Unplug(g.User.IP, true)
			time.AfterFunc(10*time.Minute, func() { g.Net.Unplug(g.User.IP, false) })
		})
		sink, reported := &collect.Folder{Dir: g.T.TempDir(), Label: j.Label()}, false
		options := collect.Options{Until: collect.Finished, AtEnd: true, OnStatus: func(_ context.Context, s job.Status) {
			if reported = reported || s.Runs.Unreachable; s.Runs.Over() {
				unplug()
			}
		}}
		result, err := collect.Run(g.T.Context(), j, sink, options)
		check(g, errors.Join(err, result.Undelivered, sink.Close()))
		if result.State != progress.StateDone || !reported {
			g.T.Errorf("state %s; the outage was reported: %t", result.State, reported)
		}
	})
}
