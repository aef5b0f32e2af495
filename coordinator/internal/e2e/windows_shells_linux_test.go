package e2e_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// findInManual returns the text that the only group of a pattern matches in a page.
func (g *grid) findInManual(page, pattern string) string {
	g.t.Helper()
	text, err := os.ReadFile(filepath.Join(moduleRoot, page))
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		g.t.Fatalf("%s has no match for %s: %v", page, pattern, err)
	}
	return string(match[1])
}

// inCmd runs lines in cmd.exe, in the folder "project". They must succeed and print the texts.
func (w wineLaptop) inCmd(lines string, texts ...string) {
	w.t.Helper()
	w.put(w.path("lines.bat"), strings.ReplaceAll("@echo off\n"+lines+"\nexit %errorlevel%\n", "\n", "\r\n"))
	w.expect(0, w.in("project", "cmd", "/c", `T:\lines.bat`), texts...)
}

// inPowerShell runs a line in PowerShell for Linux, which rewrites arguments as it does on Windows.
func (w wineLaptop) inPowerShell(code int, line string) output {
	w.t.Helper()
	return w.asSubmitter(code, "env", "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off", w.path("powershell", "bin", "pwsh"),
		"-NoProfile", "-Command", line+"; exit $LASTEXITCODE")
}

// takeTable returns and deletes the table of the last job.
func (w wineLaptop) takeTable() string {
	w.t.Helper()
	table := w.read("project/means.csv")
	if err := os.Remove(w.path("project", "means.csv")); err != nil {
		w.t.Fatal(err)
	}
	return table
}

// submitFromShells compares the README's one-line job in bash, cmd.exe and PowerShell, and then tries the habits of Windows users.
func (w wineLaptop) submitFromShells() {
	w.expect(0, w.command("micromamba", "create", "-y", "-p", w.path("powershell"), "--override-channels", "-c", "conda-forge", "powershell"))
	w.copyFolder(filepath.Join(examples, "delays", "data"), w.path("project/jobs/examples/delays/data"))
	w.put(w.path("project", "mean.py"), w.findInManual("README.md", `(?s)cat >mean.py <<'END'\n(.*?)END\n`))
	line := w.findInManual("README.md", `(?m)^(gridctl parallel .*) && head`)
	w.asSubmitter(0, "bash", "-c", line)
	want := w.takeTable()
	if strings.Count(want, ",accepted,") != 12 || !strings.Contains(want, "ATL.csv,accepted,,7.8") {
		w.t.Fatalf("the table from bash:\n%s", want)
	}
	onWindows := strings.Replace(line, "/usr/bin/", "", 1)
	for shell, run := range map[string]func(){
		"cmd.exe":                  func() { w.inCmd(onWindows) },
		"cmd.exe with backslashes": func() { w.inCmd(strings.NewReplacer("/", `\`, "mean.py", `.\mean.py`, `"`, "").Replace(onWindows)) },
		"PowerShell":               func() { w.inPowerShell(0, line).says(w.t, "check the command: /usr/bin/python3 mean.py {}") },
	} {
		run()
		if got := w.takeTable(); got != want {
			w.t.Errorf("the table from %s:\n%s\nfrom bash:\n%s", shell, got, want)
		}
	}
	for _, corrected := range []string{`gridctl parallel echo "{}" ::: 1 2`, `gridctl parallel -a list.txt cp "out/{/}" x`, `gridctl parallel fit -i "{}" ::: 1`} {
		w.inPowerShell(2, strings.ReplaceAll(corrected, `"`, "")).says(w.t, "nothing was run", corrected+"\n")
	}
	w.submitWindowsPaths()
	if !testing.Short() {
		w.submitFromWindowsVenv()
	}
}

func (w wineLaptop) submitWindowsPaths() {
	w.put(w.path("project", "my data", "März.CSV"), "delay\n4\n")
	w.put(w.path("project", "count.py"), `import glob; print(glob.glob(r"my data\*.csv"), glob.glob("my data/*.csv"))`)
	w.inCmd(`dir /b /s "my data" | gridctl parallel --tag python3 %CD%\mean.py`, "sending 2 files", "./my data/März.CSV\t4.0")
	w.put(w.path("project", "my data", "~$lock.csv"), "")
	w.inCmd(`attrib +h "my data\~$lock.csv"`+"\n"+`gridctl parallel --tag grep -cP "^\d+$" ::: "my data\*.csv"`, "sending 1 file", "März.CSV\t1")
	w.inCmd(`gridctl parallel --dry-run --input "my data" python3 count.py ::: 1`, "with a backslash", "in another letter case",
		"my data/~$lock.csv (in the folder my data; it is hidden)")
}

// submitFromWindowsVenv runs the manual's line for Windows, which is also valid in cmd.exe, with pandas and private packages.
func (w wineLaptop) submitFromWindowsVenv() {
	w.inCmd("python -m venv --system-site-packages --without-pip .venv")
	site := w.path("project/.venv/Lib/site-packages")
	w.put(site+"/rates.py", "DIGITS = 1\n")
	w.put(site+"/office_rates-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: office-rates\nVersion: 1.0\n")
	w.put(site+"/office_rates-1.0.dist-info/RECORD", "rates.py,,\n")
	w.put(site+"/draft.pth", `T:\source`)
	w.put(site+"/draft-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: draft\nVersion: 1.0\n")
	w.put(site+"/draft-1.0.dist-info/direct_url.json", `{"url": "file:///T:/source", "dir_info": {"editable": true}}`)
	w.put(w.path("source", "draft", "__init__.py"), "")
	w.put(w.path("source", "draft", "hidden.csv"), "")
	w.inCmd(`attrib +h T:\source\draft\hidden.csv`)
	w.put(w.path("project", "mean.py"), "import sys, draft, pandas, rates\nprint(pandas.read_csv(sys.argv[1]).delay.mean().round(rates.DIGITS))\n")
	w.copyFolder(filepath.Join(examples, "delays", "data"), w.path("project", "data"))
	// The line sends the folder too: 25 tables, 2 scripts and 2 modules of packages. A hidden file would raise the count.
	w.inCmd("call .venv\\Scripts\\activate.bat\n"+w.findInManual("deploy/docs/guide/first-job.md", "```powershell\n(gridctl parallel .*)"),
		`software from T:\project\.venv`, ", pandas ", "your copy of office-rates", "sending 29 files")
	if table := w.takeTable(); !strings.Contains(table, "0,data/ATL.csv,accepted,,7.8") {
		w.t.Errorf("the table from a Windows venv:\n%s", table)
	}
}
