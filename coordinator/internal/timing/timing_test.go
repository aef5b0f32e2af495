package timing

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const hour = 3600

func testJob() Job { return Job{Manifest: &manifest.Manifest{}, Open: 9, UsefulCPU: 100 * time.Hour} }

func TestNotices(t *testing.T) {
	for name, c := range map[string]struct {
		report Report
		want   string
	}{
		"no data":         {},
		"a young job":     {Report{Longest: Unit{Seconds: 600}}, ""},
		"a normal spread": {Report{Longest: Unit{Seconds: 3 * hour}, LongestSuccessSeconds: hour}, ""},
		"a small loss":    {Report{Restarts: 9, LostSeconds: 2 * hour}, ""},
		"a large loss":    {Report{Restarts: 9, LostSeconds: 30 * hour}, "interruptions caused 9 restarts, which lost about 30h00m of work"},
		"large units":     {Report{AwaitingMemory: 2}, "2 units outgrew all the memory that a PC offers, and may wait up to a day for a larger PC"},
		"one unit keeps restarting": {
			Report{Restarts: 5, LostSeconds: 600, MostRestarted: Unit{Number: 2, Restarts: 5}},
			"interruptions caused 5 restarts, which lost about 10m of work; unit 2 restarted 5 times",
		},
		"nothing finishes": {
			Report{Longest: Unit{Seconds: hour}}, "unit 0 has run for 1h00m, and too few others have finished to tell whether that is normal",
		},
		"many runaways": {
			Report{RunawayCount: 7, Runaways: []Unit{{Number: 1, Seconds: 960}, {Number: 4, Seconds: 1200}}, LongestSuccessSeconds: 12},
			"unit 1, unit 4 and 5 more have run for as long as 20m, but the slowest finished one took 12s",
		},
	} {
		var messages []string
		for _, n := range c.report.Notices(testJob()) {
			messages = append(messages, n.Message(nil))
		}
		if got := strings.Join(messages, "\n"); got != c.want {
			t.Errorf("%s: got %q, expected %q", name, got, c.want)
		}
	}
}

func TestCheckpointHint(t *testing.T) {
	for want, m := range map[string]*manifest.Manifest{
		"turns them off":           {Checkpoint: manifest.NoCheckpoint},
		"check that restart_files": {Runtime: manifest.RuntimeNative, RestartFiles: []string{"state"}},
		"with restart_files":       {Runtime: manifest.RuntimeNative},
		"WebAssembly":              {},
		"more often":               {},
	} {
		if got := (&Report{Checkpointed: want == "more often"}).checkpointHint(m); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestAddRenumbersUnitsAndSkipsUnknownOnes(t *testing.T) {
	numbers := []uint64{10, 20}
	var got Report
	for _, times := range []*gridv1.RunTimes{
		nil,
		{Longest: &gridv1.UnitTime{Unit: 1, Minutes: 2}, Restarts: 1, LostMinutes: 1},
		{Longest: &gridv1.UnitTime{Unit: 2, Minutes: 9}, Restarts: 2, RunawayCount: 1, Runaways: []*gridv1.UnitTime{{Minutes: 1}}},
	} {
		got.Add(times, 2, func(unit uint64) uint64 { return numbers[unit] })
	}
	want := Report{Longest: Unit{Number: 20, Seconds: 120}, Restarts: 3, LostSeconds: 60, RunawayCount: 1, Runaways: []Unit{{Number: 10, Seconds: 60}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, expected %+v", got, want)
	}
}

func TestFilterDuringADay(t *testing.T) {
	runaway := func(unit uint64) Report {
		return Report{RunawayCount: 1, Runaways: []Unit{{Number: unit, Seconds: hour}}}
	}
	for name, c := range map[string]struct {
		at   func(minute uint64) Report
		want []uint64
	}{
		"nothing finishes":          {func(minute uint64) Report { return Report{Longest: Unit{Seconds: 60 * minute}} }, []uint64{16, 64, 256, 1024}},
		"one runaway":               {func(uint64) Report { return runaway(3) }, []uint64{0}},
		"another runaway each hour": {func(minute uint64) Report { return runaway(minute / 60) }, []uint64{0, 60, 120, 180, 240, 300}},
	} {
		var f Filter
		var got []uint64
		for minute := range uint64(24 * 60) {
			if r := c.at(minute); len(f.Fresh(r.Notices(testJob()))) > 0 {
				got = append(got, minute)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: notices at minutes %v, expected %v", name, got, c.want)
		}
	}
}

func TestSleepNotice(t *testing.T) {
	for name, c := range map[string]struct {
		lost, open uint64
		pcs        int
		want       bool
	}{
		"hours are lost":     {9 * hour, 1, 3, true},
		"minutes are lost":   {600, 1, 3, false},
		"all PCs stay awake": {9 * hour, 1, 0, false},
		"the job is done":    {9 * hour, 0, 3, false},
	} {
		report, j := Report{LostSeconds: c.lost, MostRestarted: Unit{Restarts: manyRestarts}}, testJob()
		j.Open, j.WithoutKeepAwake = c.open, c.pcs
		all := report.Notices(j)
		if last := all[len(all)-1]; (last.Kind == Sleep && strings.HasPrefix(last.Text, "3 office PCs ")) != c.want {
			t.Errorf("%s: got %+v", name, all)
		}
	}
}
