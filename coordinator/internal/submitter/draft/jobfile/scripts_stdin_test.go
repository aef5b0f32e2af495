package jobfile_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
)

func TestStandardInputThatIsUsedByName(t *testing.T) {
	const (
		split = "units: {split: a.txt, header: 0}\n"
		shell = split + "command: sh s.sh"
		py    = split + "command: python3 s.py"
		rows  = "units: {parameters: {in: [a.txt]}}\nstdin: ${in}\n"
	)
	for _, c := range []struct{ keys, script, want string }{
		{split + `command: [sh, -c, 'sort -u "$GRID_PARAM_block" | wc -l']`, "", "warning"},
		{split + `command: [sh, -c, 'tool <$${GRID_PARAM_block}']`, "", "warning"},
		{shell, `LC_ALL=C awk '$1 > 2 {n++; print}' "${GRID_PARAM_block}" >"$GRID_PARAM_block.out"`, "warning"},
		{shell, "f=\"$GRID_PARAM_block\" # the input\nn=$(wc -l $f)", "warning"},
		{py, `rows = open(os.environ["GRID_PARAM_block"], newline="")`, "warning"},
		{py, "path: Path = Path(os.getenv('GRID_PARAM_block'))\nprint(path.read_text())", "warning"},
		{split + "command: Rscript s.R", "f <- Sys.getenv(\"GRID_PARAM_block\")\nread.csv(f)", "warning"},
		{rows + "command: sort ${in}", "", "warning"},
		{rows + "command: sh s.sh", `sort "$GRID_PARAM_in"`, "warning"},

		// These may be correct as they are, so their seeds must stay.
		{shell, `awk -v o="$GRID_PARAM_block" '{print >> o}'; wc -l "$GRID_PARAM_block"`, "warning"},
		{shell, `tool "$GRID_PARAM_block"`, "warning"},
		{shell, `wc -l; echo cat "$GRID_PARAM_block"`, "warning"},
		{shell, `awk -v label="$GRID_PARAM_block" 1`, "warning"},
		{shell, `sed "s/^/ $GRID_PARAM_block /"`, "warning"},
		{shell, `sort -o "$GRID_PARAM_block"`, "warning"},
		{shell, `cat >>"$GRID_PARAM_block"; sort "$GRID_PARAM_block"`, "warning"},
		{shell, `sort # ; sort "$GRID_PARAM_block"`, "warning"},
		{py, "name = os.environ['GRID_PARAM_block']\nopen(name, 'a').write(input())", "warning"},
		{split + "command: awk -f s.awk\ninputs: s.awk", `{getline < ENVIRON["GRID_PARAM_block"]}`, "warning"},
		{split + "program: s.wasm", jobfiletest.Module("\x00GRID_PARAM_blockHOME"), "warning"},
		{rows + "command: tool ${in}", "", "warning"},

		{shell + "\ninputs: ['${block}']\nstdin: ${block}", `sort "$GRID_PARAM_block"`, "file"},
		{shell, `block=a; sort ${block}`, ""},
		{shell + " ${block.name}", `sort >"$1"`, "information"},
		{shell, `sort >"$GRID_PARAM_block_name"`, "information"},
		{shell + " ${block} ${block.name}\nstdin: ${block}", "", "file"},
		{rows + "command: sort ${in}\ninputs: a.txt", "", ""},
		{rows + "command: sort ${in}\ninputs: ['${in.stem}.*']", "", ""},
	} {
		dir := t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, "a.txt"), []byte("1\n2\n"), 0o600))
		for _, name := range []string{"s.sh", "s.py", "s.R", "s.awk", "s.wasm"} {
			check(t, os.WriteFile(filepath.Join(dir, name), []byte(c.script), 0o600))
		}
		spec, err := jobfiletest.Read("name: a\n"+c.keys, dir)
		check(t, err)
		got := ""
		if slices.Contains(spec.Table.Inputs, spec.Table.Stdin) {
			got = "file"
		}
		if strings.Contains(strings.Join(spec.Notes, "\n"), "cannot be opened") {
			got += "warning"
		}
		if strings.Contains(strings.Join(spec.Info, "\n"), "is only a name") {
			got += "information"
		}
		if got != c.want || spec.Table.Stdin == "" {
			t.Errorf("%q with the script %q: got %q, want %q; stdin %q", c.keys, c.script, got, c.want, spec.Table.Stdin)
		}
	}
}
