package environment

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		"https://ana:secret@host:8080/main":            "https://host:8080/main",
		"[https://ana@corp.example:se@cret@host/main]": "[https://host/main]",
		"https://ana:se/cret@host/main":                "https://host/main",
		"https://host/t/secret/main":                   "https://host/main",
		"https://host/api/repo/t/secret/main x/t/y":    "https://host/api/repo/main x/t/y",
		"proxy socks5://ana:secret@host":               "proxy socks5://host",
		"https://host:8080/@scope/main":                "https://host:8080/@scope/main",
		"file:///C:/Users/ana@corp/t/main":             "file:///C:/Users/ana@corp/t/main",
	} {
		if got := redact(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestMalformedLoginIsNotRepeated(t *testing.T) {
	f := newFixture(t, "python")
	f.Channels = []string{"https://ana:12/secret%@host/main"}
	f.fails(t, jobs.Invalid, "percent-encode")
}

func TestTokenDoesNotFollowARedirect(t *testing.T) {
	storage := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if headers := fmt.Sprint(r.Header); strings.Contains(headers, "secret") {
			t.Errorf("the second server got %s", headers)
		}
	}))
	defer storage.Close()
	mirror := httptest.NewServer(http.RedirectHandler(storage.URL, http.StatusFound))
	defer mirror.Close()
	body, err := openURL(t.Context(), mirror.URL+"/t/secret/main/a.conda")
	if err != nil {
		t.Fatal(err)
	}
	body.Close()
}

func TestLoginThatOnlyMicromambaKnows(t *testing.T) {
	f := newFixture(t, "python", "numpy")
	f.Channels[0] = redact(f.Channels[0])
	f.fails(t, jobs.Denied, "micromamba auth login")
	t.Setenv(fakeLogin, "tampered")
	f.fails(t, jobs.Denied, "SHA-256")
	t.Setenv(fakeLogin, "valid")
	for _, p := range f.resolve(t) {
		if content, _ := os.ReadFile(p.Path); string(content) != p.Name {
			t.Errorf("the cache holds %q", content)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(f.Cache, "*-download-*")); len(left) > 0 {
		t.Errorf("%s is left behind", left)
	}
	f.Cache = t.TempDir()
	t.Setenv("PATH", "")
	f.fails(t, jobs.Denied, "micromamba auth login")
}

// emptyPackage returns a .conda file without any files to install.
func emptyPackage(stem, index string) []byte {
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	metadata, _ := archive.Create("metadata.json")
	fmt.Fprint(metadata, `{"conda_pkg_format_version": 2}`)
	for part, files := range map[string]map[string]string{
		"info-": {"info/index.json": index, "info/paths.json": `{"paths": [], "paths_version": 1}`}, "pkg-": {},
	} {
		member, _ := archive.Create(part + stem + ".tar.zst")
		compressed, _ := zstd.NewWriter(member)
		w := tar.NewWriter(compressed)
		for name, content := range files {
			w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))})
			fmt.Fprint(w, content)
		}
		w.Close()
		compressed.Close()
	}
	archive.Close()
	return b.Bytes()
}

func TestMirrorWithRealMicromamba(t *testing.T) {
	testenv.Nightly(t)
	t.Setenv("PATH", userPath)
	if _, err := exec.LookPath("micromamba"); err != nil {
		testenv.Missing(t, "needs micromamba")
	}
	const record = `"name": "my_tool", "version": "1.4.2", "build": "0", "build_number": 0, "depends": [], "subdir": "linux-64"`
	content := emptyPackage("my_tool-1.4.2-0", "{"+record+"}")
	files := map[string]string{
		"/main/noarch/repodata.json": "{}", "/main/linux-64/my_tool-1.4.2-0.conda": string(content),
		"/main/linux-64/repodata.json": fmt.Sprintf(`{"packages.conda": {"my_tool-1.4.2-0.conda": {%s, "size": %d, "sha256": "%s"}}}`,
			record, len(content), jobs.DigestOf(content)),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if file, ok := files[r.URL.Path]; ok {
			fmt.Fprint(w, file)
		} else {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	t.Setenv("HOME", t.TempDir())
	f := newFixture(t, "my_tool")
	f.Channels = []string{"main", "nodefaults"}
	t.Setenv("MAMBA_CHANNEL_ALIAS", strings.Replace(server.URL, "//", "//ana:old-secret@", 1))
	f.fails(t, jobs.Denied, "micromamba auth login")
	t.Setenv("MAMBA_CHANNEL_ALIAS", strings.Replace(server.URL, "//", "//ana:secret@", 1))
	got, _ := os.ReadFile(f.resolve(t)[0].Path)
	if lock, _ := os.ReadFile(f.LockFile); !bytes.Equal(got, content) || strings.Contains(string(lock)+f.log, "secret") {
		t.Errorf("got %d bytes, lock file and log:\n%s%s", len(got), lock, f.log)
	}
	if list, _ := os.ReadFile(filepath.Join(os.Getenv("HOME"), ".conda", "environments.txt")); len(list) > 0 {
		t.Errorf("the user's list of environments now has %s", list)
	}
	f.Packages = []string{"my_tool", "sklearn"}
	f.fails(t, jobs.Invalid, "write scikit-learn")
}
