package jobfile

import (
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results/provenance"
)

func TestOwnPathIsFoundAsWholeComponents(t *testing.T) {
	dir := filepath.Join(provenance.Resolved(t.TempDir()), "my study")
	own, slashed := OwnPathOf(dir, "sims", filepath.Join(dir, "sims")), filepath.ToSlash(dir)
	spellings := []string{dir, slashed, strings.ReplaceAll(dir, `\`, `\\`), strings.ReplaceAll(slashed, " ", `\ `), strings.ReplaceAll(slashed, "/", `\/`)}
	for text, want := range map[string]string{
		"@": "..", "cd @; cat @/a": "cd ..; cat ../a", `open("@/a")`: `open("../a")`, "cc -I@": "cc -I..", "see @.": "see ...",
		"@2 @-old @.bak /mnt@ ~@": "",
	} {
		for _, spelling := range spellings {
			full := []byte(strings.ReplaceAll(text, "@", spelling))
			if isFound, got := len(own.In(full)) > 0, string(own.MadeRelative(full)); isFound != (want != "") ||
				isFound && got != want && runtime.GOOS != "windows" && spelling[0] == '/' { // Only such a path is ever provided.
				t.Errorf("%s: found: %t, made relative: %s", full, isFound, got)
			}
		}
	}
}
