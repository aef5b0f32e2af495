package console

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vbauerster/mpb/v8"

	"idlegrid/coordinator/internal/pace"
)

func TestProgressLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := &Progress{workers: "core", pace: &pace.Pace{}}
		p.showLines(&out, 5*time.Second)
		p.Update(LocalProgress(10, 0, 200, 2))
		p.First("compiling tour.wasm")
		time.Sleep(5 * time.Second)
		synctest.Wait()
		p.Update(LocalProgress(12, 0, 200, 2))
		time.Sleep(9 * time.Second)
		p.Update(LocalProgress(30, 1, 200, 1))
		time.Sleep(10 * time.Second) // the second line would have nothing new
		p.Update(LocalProgress(200, 1, 200, 1))
		p.Close()
		p.Close()
		want := "10 of 200 units, compiling tour.wasm\n12 of 200 units, 2 cores\n30 of 200 units, 1 failed, 1 core, about 1 min left\n"
		if out.String() != want {
			t.Errorf("wrote %q, expected %q", out.String(), want)
		}
	})
}

func TestProgressBar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := &Progress{workers: "agent", pace: &pace.Pace{}}
		p.showBar(mpb.WithOutput(&out), mpb.WithAutoRefresh())
		p.Update(LocalProgress(0, 0, 4, 3))
		time.Sleep(2 * time.Second)
		p.Update(LocalProgress(2, 0, 4, 3))
		time.Sleep(time.Second)
		p.Update(LocalProgress(4, 0, 4, 3))
		p.Close()
		for _, want := range []string{"0 of 4 units, 3 agents", "2 of 4 units, ", "4 of 4 units, 3 agents"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%q is not in %q", want, out.String())
			}
		}
	})
}

func TestProgressBarEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := &Progress{workers: "agent", pace: &pace.Pace{}}
		p.showBar(mpb.WithOutput(&out), mpb.WithAutoRefresh())
		p.Update(LocalProgress(1, 1, 4, 3))
		p.Close() // must return
		if !strings.Contains(out.String(), "1 of 4 units, 1 failed, 3 agents") {
			t.Errorf("wrote %q", out.String())
		}
	})
}

// steadyUpload moves 1 MiB a second for the given time, after earlier transfers that do not count.
func steadyUpload(duration time.Duration) *byteProgress {
	const earlier, rate = 7 << 20, 1 << 20
	start := time.Now()
	return newByteProgress("uploading", func() (done, total int64) {
		return earlier + int64(min(time.Since(start), duration).Seconds()*rate), earlier + int64(duration.Seconds()*rate)
	})
}

func TestByteProgressLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		stop := steadyUpload(12 * time.Second).showLines(&out)
		time.Sleep(time.Minute)
		stop()
		if want := "uploading: 5 MiB of 12 MiB\nuploading: 10 MiB of 12 MiB, 1 MiB/s, under 1 min left\n"; out.String() != want {
			t.Errorf("wrote %q, expected %q", out.String(), want)
		}
	})
}

func TestOnlyLongTransfersGetABar(t *testing.T) {
	for duration, wantBar := range map[time.Duration]bool{barAfter / 2: false, 2 * time.Second: true, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			var out bytes.Buffer
			stop := steadyUpload(duration).showBar(mpb.WithOutput(&out), mpb.WithAutoRefresh())
			time.Sleep(3 * time.Second)
			stop()
			if strings.Contains(out.String(), "1 MiB") != wantBar || !wantBar && out.Len() > 0 {
				t.Errorf("an upload of %v wrote %q", duration, out.String())
			}
		})
	}
}
