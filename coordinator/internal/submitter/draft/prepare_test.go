package draft

import (
	"os"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs/notice"
)

func prepared(t *testing.T, source Source) *Draft {
	t.Helper()
	d, err := Prepare(t.Context(), source, Options{Purpose: Save, Notify: notice.AsText(nil)})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// cLike imports fd_renumber, as freopen does, and has its stack pointer (32) above its data (16).
const cLike = "\x00asm\x01\x00\x00\x00" +
	"\x01\x0a\x02\x60\x02\x7f\x7f\x01\x7f\x60\x00\x00" +
	"\x02\x26\x01\x16wasi_snapshot_preview1\x0bfd_renumber\x00\x00" +
	"\x03\x02\x01\x01\x05\x03\x01\x00\x01" +
	"\x06\x06\x01\x7f\x01\x41\x20\x0b" +
	"\x07\x0a\x01\x06_start\x00\x01\x0a\x04\x01\x02\x00\x0b" +
	"\x0b\x07\x01\x00\x41\x10\x0b\x01x"

func TestRisksOfCPrograms(t *testing.T) {
	t.Chdir(t.TempDir())
	os.WriteFile("p.wasm", []byte(cLike), 0o600)
	var messages string
	source := Source{Path: Stdin, Stdin: strings.NewReader("{name: c, program: p.wasm, units: 1}")}
	_, err := Prepare(t.Context(), source, Options{Purpose: Check, Notify: func(n notice.Notice) { messages += n.Text }})
	if err != nil || !strings.Contains(messages, "--stack-first") {
		t.Fatalf("got %q, %v", messages, err)
	}
}

func TestMarksTellTheStepsOfAPipelineApart(t *testing.T) {
	inFolderWith(t, map[string]string{"env.sh": "", "one.sh": "", "two.sh": "", "one.txt": "sh one.sh", "two.txt": "sh two.sh"})
	marks := func(keys string) []string {
		return prepared(t, Source{Path: Stdin, Stdin: strings.NewReader("name: parallel\n" + keys)}).Review.Marks
	}
	for _, c := range []struct {
		first, second string
		isSame        bool
	}{
		{"units: 1\ncommand: sh one.sh", "units: 2\ncommand: bash one.sh --fast", true},
		{"units: 1\ncommand: sh -c '. ./env.sh; sh one.sh'", "units: 1\ncommand: sh -c '. ./env.sh; sh two.sh'", false},
		{"units: {lines: one.txt}\ncommand: sh -c ${line}", "units: {lines: two.txt}\ncommand: sh -c ${line}", false},
	} {
		delivered := provenance.Delivery{Effect: folders.Created, Marks: marks(c.first)}
		if isSame := delivered.For(marks(c.second)) == folders.Created; isSame != c.isSame {
			t.Errorf("%+v", c)
		}
	}
}

func TestOnlyAddedFoldersKeepTheirStaleFiles(t *testing.T) {
	inFolderWith(t, map[string]string{"flags/old": "", "out/a/old": "", "run.sh": "echo >flags/x; echo >out/$1/x"})
	d := prepared(t, Source{Path: Stdin, Stdin: strings.NewReader("{name: j, units: 1, command: sh run.sh a, folders: [flags]}")})
	if got := strings.Join(d.Review.Folders, " "); got != "out/a" {
		t.Errorf("got %q", got)
	}
}
