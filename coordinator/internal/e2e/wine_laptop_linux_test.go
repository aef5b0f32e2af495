package e2e_test

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"
)

// wineLaptop is the Windows computer of a submitter who has logged in. gridctl, python and micromamba are on its PATH.
// The test's folder is its drive T:.
type wineLaptop struct{ *winePC }

// newWineLaptop starts a grid with two Linux agents. The laptop's C:\Python has this tree's Python package and the conda packages.
func newWineLaptop(t *testing.T, packages ...string) wineLaptop {
	t.Helper()
	if os.Getenv("WINDOWS_TEST") == "" {
		t.Skip("run by make windows-test, whatever TEST_SUITE= selects")
	}
	needMicromamba(t)
	w := wineLaptop{newWinePC(nativeGridOf(patientGrid(t, 30*time.Minute), 2))}
	w.goCommand("build", "-o", w.drive("idlegrid")+"/", "./coordinator/cmd/gridctl")
	w.installPython(packages)
	w.mirrorCondaForge()
	w.env = []string{`WINEPATH=C:\idlegrid;C:\Python;C:\Python\Library\bin`, "OMP_NUM_THREADS=1"}
	w.expect(0, w.in(".", "gridctl", "login", w.token("--role", "submitter", "--owner", alice)))
	return w
}

// in returns a Windows command that runs in a folder of the test, without the developer's settings for Python and conda.
func (w wineLaptop) in(folder string, args ...string) *exec.Cmd {
	// Microsoft's C library accepts a Linux pipe as standard output, but not a Linux file.
	cmd := w.command("bash", append([]string{"-o", "pipefail", "-c", `"$0" "$@" 2>&1 | cat`}, w.windows(args...).Args...)...)
	cmd.Dir = w.path(folder)
	cmd.Env = slices.DeleteFunc(cmd.Env, regexp.MustCompile(`^(PYTHON|CONDA|MAMBA|VIRTUAL_ENV=|TZ=)`).MatchString)
	return cmd
}

func (w wineLaptop) installPython(packages []string) {
	create := []string{
		"create", "-y", "-p", w.drive("Python"), "--platform", "win-64", "--no-pyc", "--override-channels", "-c", "conda-forge",
		"python=3.11", "cloudpickle", "micromamba", // the oldest Python that the package supports
	}
	w.expect(0, w.command("micromamba", append(create, packages...)...))
	// On Linux, micromamba installs pure-Python packages in Linux's layout, whatever the platform.
	sitePackages := w.drive("Python/Lib/site-packages")
	w.copyFolder(w.drive("Python/lib/python3.11/site-packages"), sitePackages)
	if err := os.RemoveAll(w.drive("Python/lib")); err != nil {
		w.t.Fatal(err)
	}
	w.copyFolder("../../client/python/idlegrid", filepath.Join(sitePackages, "idlegrid"))
	w.useOwnRuntime("python.exe")
	w.useOwnRuntime("micromamba.exe")
}

// mirrorCondaForge gives the laptop a mirror on loopback. Under wine micromamba cannot check certificates, so the mirror does that.
func (w wineLaptop) mirrorCondaForge() {
	channels := &url.URL{Scheme: "https", Host: "conda.anaconda.org"}
	mirror := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(channels) }})
	w.t.Cleanup(mirror.Close)
	w.put(w.drive("ProgramData/conda/.condarc"), "mirrored_channels: {conda-forge: ['"+mirror.URL+"/conda-forge']}\n")
}

func (w *winePC) copyFolder(from, to string) {
	w.t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		w.t.Fatal(err)
	}
}
