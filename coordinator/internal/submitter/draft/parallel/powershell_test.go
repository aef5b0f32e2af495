package parallel

import (
	"strings"
	"testing"

	"idlegrid/jobs"
)

func TestPowerShellRewriting(t *testing.T) {
	const formats = " -inputFormat xml -outputFormat text"
	for received, want := range map[string]string{ // Two spaces stand for an empty argument.
		"parallel echo -encodedCommand  ::: 1 2" + formats:                     `parallel echo "{}" ::: 1 2`,
		"parallel f -encodedCommand data ::: $a" + formats:                     "parallel f \"{}\" data ::: \"`$a\"",
		"-noninteractive parallel f -encodedCommand" + formats:                 `parallel f "{}"`,
		`parallel f out\ -encodedCommand LwAuAA== ::: a\*.csv` + formats:       `parallel f "out\{/.}" ::: a\*.csv`,
		"parallel f -inputFormat xml ::: 1 -outputFormat text":                 `parallel f -i "{}" ::: 1`,
		"parallel f -encodedCommand  -outputFormat xml ::: 1 -inputFormat xml": `parallel f "{}" -o xml ::: 1`,
		"parallel f -inputFormat xml -outputFormat xml ::: 1":                  `parallel f -i "{}" -o "{}" ::: 1`,
		"parallel tagger" + formats + " ::: a":                                 "",
		"parallel pwsh -encodedCommand MQA= ::: a":                             "",
		"status": "",
	} {
		err := CheckPowerShell(strings.Split(received, " "))
		if _, got, _ := strings.Cut(jobs.HintOf(err), ": gridctl "); got != want || (err == nil) != (want == "") {
			t.Errorf("%s\ngives %q (%v)\nwant  %q", received, got, err, want)
		}
	}
}
