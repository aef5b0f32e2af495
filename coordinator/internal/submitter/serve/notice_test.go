package serve

import (
	"encoding/json"
	"testing"

	"idlegrid/jobs/notice"
)

func TestNoticeHasMessageAndParts(t *testing.T) {
	h := &handle{request: request{ID: "a"}}
	for n, want := range map[notice.Notice]string{
		notice.Warningf("x").WithHint("y"): `{"event":"notice","id":"a","message":"warning: x\nhint: y","level":"warning","text":"x","hint":"y"}`,
		notice.LostFiles.Newf("x"):         `{"event":"notice","id":"a","message":"warning: x","level":"warning","text":"x","name":"lost:files"}`,
		notice.Harmless.Newf("x"):          `{"event":"notice","id":"a","message":"warning: x","level":"warning","text":"x","name":"harmless"}`,
		notice.Detailf("x"):                `{"event":"notice","id":"a","message":"x","level":"detail","text":"x"}`,
	} {
		if got, err := json.Marshal(h.noticeEvent(n)); err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}
