package ctl

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vbauerster/mpb/v8"
)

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
