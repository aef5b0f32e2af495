package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// pythonFeatures uses what the installer adapts to an AppContainer.
const pythonFeatures = `import multiprocessing, os, subprocess, sys, tempfile
from pathlib import Path
import joblib
import numpy as np
import _idlegrid_appcontainer as adapter

def deny(path, *args, **options):
    raise OSError(13, "Access is denied", path, 5)

if __name__ == "__main__":
    # Wine denies neither real paths nor the null device.
    real_open = adapter._open
    adapter._final_path, adapter._open = deny, lambda path, *a, **k: (deny if path == "nul" else real_open)(path, *a, **k)
    adapter._replace_null_device()
    Path(os.devnull).write_text("discarded")
    assert os.devnull != "nul" and open(os.devnull).read() == "" and Path("features.py").resolve(strict=True) == Path.cwd() / "features.py"
    assert os.environ["SSL_CERT_FILE"] and "IDLEGRID_PREFIX" not in os.environ
    subprocess.run([Path(sys.executable).resolve(strict=True), "-V"], stdout=subprocess.DEVNULL, check=True)
    # joblib passes a large array in a file. Wine allows longer paths than Windows does.
    mapped, = joblib.Parallel(2, temp_folder=os.environ["TEMP"])([joblib.delayed(getattr)(np.zeros(1 << 18), "filename")])
    assert len(mapped) + len(r"\Packages\idlegrid.123456\AC\Temp") < 260, mapped
    with tempfile.TemporaryDirectory() as folder, multiprocessing.Pool(2) as pool:
        Path(folder, "a").write_text("a")
        Path("result.txt").write_text(f"ü {pool.map(abs, [-1, 2])} {np.linalg.det(2 * np.eye(3)):.0f}")
`

// printActivation prints the variables that the scripts of OpenSSL and libxml2 set.
const printActivation = `import os
prefix = os.environ["CONDA_PREFIX"]
for name, value in sorted(os.environ.items()):
    if "SSL" in name or "XML" in name or name == "PATH":
        print(name, value.replace(prefix, "PREFIX").replace(prefix.replace("\\", "/"), "PREFIX_WITH_SLASHES"))
`

// windowsPackages has a version of Python for which all mirrors have pandas on Windows.
const windowsPackages = "python=3.11, pandas, joblib"

// TestWindowsPython runs jobs with packages on a pool of one Windows service, at first without cmd.exe. The agent is built without
// the AppContainer, which wine lacks.
func TestWindowsPython(t *testing.T) {
	if os.Getenv("WINDOWS_TEST") == "" || testing.Short() {
		t.Skip("run by make windows-test, without -short")
	}
	needMicromamba(t)
	w := newWinePC(patientGrid(t, 25*time.Minute))
	w.goCommand("build", "-tags=unconfined", "-o", w.drive("Program Files/idlegrid")+"/", "./agent/cmd/gridagent")
	w.useOwnRuntime("python.exe")
	w.moveShell("cmd.exe", "cmd.off")
	w.expect(0, w.windows(installedAgent, "install", "--join-token", w.token("--class", always), "--", "--listen", "127.0.0.1:0", "--cores", "2", "--native"))
	w.awaitEligible(1)
	w.awaitAgent("cannot run scripts", "doctor")
	w.copyFolder(filepath.Join(examples, "delays"), w.dir)
	w.put(w.path("activation.py"), printActivation)

	w.runPythonFeatures()
	w.runReadmeJob()
	w.must("gridctl", "submit", "--wait", w.windowsJob("computed", "python activation.py", windowsPackages))

	// msmpi has an activation script without an equivalent in Go, so cmd.exe must run all scripts.
	w.submit(w.windowsJob("scripted", "python activation.py", "python=3.11, msmpi"))
	w.until("the agent declines the job", func() bool {
		return strings.Contains(w.must("gridctl", "why", "scripted", "-o", "json").stdout, `"code": "scripts"`)
	})
	w.awaitAgent("msmpi", "status")
	w.moveShell("cmd.off", "cmd.exe")
	w.expect(0, w.windows(installedAgent, "restart"))
	w.must("gridctl", "results", "scripted", "--wait")
	computed, scripted := w.read("computed-results", "units", "000000", "stdout"), w.read("scripted-results", "units", "000000", "stdout")
	// Wine's cmd.exe misreads libxml2's script, so the second job leaves that package out.
	const catalog = "XML_CATALOG_FILES file:///PREFIX_WITH_SLASHES/etc/xml/catalog\r\n"
	if before, after, found := strings.Cut(computed, catalog); !found || before+after != scripted || !strings.Contains(scripted, "SSL_CERT_FILE") {
		t.Errorf("the computed variables are\n%s\nbut the scripts set\n%s", computed, scripted)
	}
}

func (w *winePC) moveShell(from, to string) {
	if err := os.Rename(w.drive("windows/system32/"+from), w.drive("windows/system32/"+to)); err != nil {
		w.t.Fatal(err)
	}
}

func (w *winePC) windowsJob(name, command, packages string) string {
	return w.nativeJob(name, command, 1, "packages: ["+packages+"]", "platforms: win-64")
}

func (w *winePC) runPythonFeatures() {
	w.put(w.path("features.py"), pythonFeatures)
	// The script expects the SSL_CERT_FILE that OpenSSL's activation sets, whether or not this machine has one too.
	w.must("gridctl", "submit", "--wait", "--accept-risk", "unset:SSL_CERT_FILE", w.windowsJob("features", "python3 features.py", windowsPackages))
	if got := w.read("features-results", "units", "000000", "out", "result.txt"); got != "ü [1, 2] 8" {
		w.t.Errorf("the result is %q", got)
	}
}

// runReadmeJob runs the README's job.yaml, which names no platform, and compares its table with that of a run on Linux.
func (w *winePC) runReadmeJob() {
	readme, err := os.ReadFile(moduleRoot + "/README.md")
	if err != nil {
		w.t.Fatal(err)
	}
	_, job, _ := strings.Cut(string(readme), "# job.yaml\n")
	job, _, _ = strings.Cut(job, "```")
	w.put(w.path("job.yaml"), strings.Replace(job, "python=3.12, pandas", windowsPackages, 1)) // the same environment
	w.must("gridctl", "submit", "job.yaml", "--wait", "--table", "windows.csv", "--rows").says(w.t, "also runs on Windows")
	w.expectPlatform("worst-results", "native win-64")
	w.must("gridctl", "run", "job.yaml", "-d", "linux-results", "--table", "linux.csv", "--rows")
	if got, want := w.read("windows.csv"), w.read("linux.csv"); got != want || !strings.Contains(got, "0,data/ATL.csv,EWR,30,28.3") {
		w.t.Errorf("the table from Windows is\n%s\nand the one from Linux is\n%s", got, want)
	}
}
