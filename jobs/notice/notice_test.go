package notice

import "testing"

func TestFormat(t *testing.T) {
	for want, n := range map[string]Notice{
		"warning: 2 files\nhint: send 100%": Warningf("%d files", 2).WithHint("send 100%"),
		"hint: retry":                       Hintf("retry"),
		"solving":                           Progressf("solving"),
		"held\nhint: release it":            Infof("held").WithHint("release it"),
		"wrote job.lock":                    Detailf("wrote job.lock"),
		"":                                  Warningf(""),
	} {
		var got string
		AsText(nil)(n)
		if AsText(func(message string) { got = message })(n); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
