package releasedir

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"aead.dev/minisign"
	"golang.org/x/text/encoding/unicode"

	"idlegrid/agent/release"
	"idlegrid/jobs/testenv"
)

const newDeb, oldDeb = "gridagent_0.0.10_amd64.deb", "gridagent_0.0.9_amd64.deb"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

func phrase(text string) func() (string, error) { return func() (string, error) { return text, nil } }

func neverAsked() (string, error) { return "", errors.New("the passphrase was asked for") }

// folderOf returns a folder of files whose contents are their names.
func folderOf(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600))
	}
	return dir
}

func newKey(t *testing.T) (minisign.PrivateKey, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	_, err := GenerateKey(path, phrase(""))
	check(t, err)
	key, err := ReadKey(path, neverAsked)
	check(t, err)
	return key, path
}

func sign(t *testing.T, dir string, keys ...minisign.PrivateKey) (removed []string) {
	t.Helper()
	r, err := Scan(dir, nil)
	check(t, err)
	removed, err = Sign(dir, r, keys)
	check(t, err)
	return removed
}

func verify(dir string, key minisign.PrivateKey) error {
	f, err := Open(dir)
	if err == nil {
		_, err = f.Signed.Verify(release.Keys{PublicKey(key)})
	}
	return err
}

func signatureName(key minisign.PrivateKey) string {
	return "release.json." + release.KeyID(key.ID()) + ".minisig"
}

func rewrite(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	check(t, os.WriteFile(path, change(text), 0o600))
}

// conversions are the changes that git and editors make to text, by the words with which an error names them.
var conversions = map[string]func([]byte) []byte{
	"CRLF":            func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")) },
	"byte-order mark": func(text []byte) []byte { return append([]byte("\uFEFF"), text...) },
	"UTF-16": func(text []byte) []byte {
		text, _ = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(text)
		return text
	},
}

func TestScanListsOnlyTheAgentsPackages(t *testing.T) {
	r, err := Scan(folderOf(t, newDeb, oldDeb, "gridagent_0.0.10_arm64.deb", "gridagent-0.0.9-1.x86_64.rpm", "gridagent-0.0.10-1.aarch64.rpm",
		"gridagent_0.0.10_windows_amd64.msi", "gridctl_0.0.11_amd64.deb", "gridcoordinator-0.0.11-1.x86_64.rpm",
		"gridagent_0.0.11_darwin_arm64.tar.gz", "._"+newDeb, newDeb+".sha256"), nil)
	check(t, err)
	var got []string
	for _, p := range r.Packages {
		got = append(got, p.Platform+" "+p.Version)
		if !p.Matches([]byte(p.File)) {
			t.Errorf("%+v does not describe its file", p)
		}
	}
	slices.Sort(got)
	want := []string{
		"linux/amd64/deb 0.0.10", "linux/amd64/deb 0.0.9", "linux/amd64/rpm 0.0.9", "linux/arm64/deb 0.0.10", "linux/arm64/rpm 0.0.10", "windows/amd64/msi 0.0.10",
	}
	if r.Version != "0.0.10" || !slices.Equal(got, want) {
		t.Errorf("release %s has %q", r.Version, got)
	}
	if got := fmt.Sprint(Gaps(r)); got != "[linux/amd64/rpm] [linux/arm64/deb linux/arm64/rpm windows/amd64/msi]" {
		t.Errorf("gaps: %s", got)
	}
}

func TestScanRefuses(t *testing.T) {
	for _, name := range []string{
		"gridagent.msi", "gridagent_0.0.10_amd64 (1).deb", "gridagent_0.0.10_amd64.deb.1", "Copy of gridagent_0.0.10_amd64.deb",
		"GRIDAGENT_0.0.10_WINDOWS_AMD64.MSI", "gridagent_0.0.10_i386.deb", "gridagent_0.10_amd64.deb", "gridagent_0.0.010_amd64.deb",
	} {
		_, err := Scan(folderOf(t, oldDeb, name), nil)
		wantError(t, err, name+": ")
	}
	_, err := Scan(folderOf(t, "gridctl_0.0.11_amd64.deb"), nil)
	wantError(t, err, "has no package of gridagent")
	dir := folderOf(t, newDeb)
	_, err = Scan(filepath.Join(dir, newDeb), nil)
	wantError(t, err, "is not a folder")
	for size, text := range map[int64]string{0: "is empty", release.MaxPackageBytes + 1: "is too large"} {
		check(t, os.Truncate(filepath.Join(dir, newDeb), size))
		_, err = Scan(dir, nil)
		wantError(t, err, text)
	}
	var many []string
	for i := range release.MaxPackages + 1 {
		many = append(many, fmt.Sprintf("gridagent_0.0.%d_amd64.deb", i))
	}
	_, err = Scan(folderOf(t, many...), nil)
	wantError(t, err, "the limit is 64")
}

func TestSignReplacesTheListsSignatures(t *testing.T) {
	first, _ := newKey(t)
	second, _ := newKey(t)
	dir := folderOf(t, newDeb, newDeb+".minisig")
	sign(t, dir, first, second)
	check(t, errors.Join(verify(dir, first), verify(dir, second)))
	if removed := sign(t, dir, second); !slices.Equal(removed, []string{signatureName(first)}) {
		t.Errorf("removed %q", removed)
	}
	check(t, verify(dir, second))
	wantError(t, verify(dir, first), "this machine trusts only")
	_, err := os.Stat(filepath.Join(dir, newDeb+".minisig"))
	check(t, err)
}

func TestOpenRefuses(t *testing.T) {
	key, _ := newKey(t)
	truncate := func(text []byte) []byte { return text[:len(text)/2] }
	type damage struct {
		file, want string
		change     func([]byte) []byte // nil removes the file
	}
	cases := []damage{
		{release.ListFile, "has no release.json", nil},
		{release.ListFile, "release.json: unexpected end", truncate},
		{signatureName(key), "is not signed", nil},
		{signatureName(key), ".minisig is not a minisign signature", truncate},
		{oldDeb, oldDeb + " is missing", nil},
		{newDeb, newDeb + " was altered", bytes.ToUpper},
	}
	for name, convert := range conversions {
		cases = append(cases, damage{release.ListFile, name, convert})
	}
	for _, c := range cases {
		dir := folderOf(t, newDeb, oldDeb)
		sign(t, dir, key)
		if path := filepath.Join(dir, c.file); c.change == nil {
			check(t, os.Remove(path))
		} else {
			rewrite(t, path, c.change)
		}
		_, err := Open(dir)
		wantError(t, err, c.want)
	}
}

func TestKeysAndSignaturesSurviveConversions(t *testing.T) {
	for name, convert := range conversions {
		key, path := newKey(t)
		dir := folderOf(t, newDeb)
		sign(t, dir, key)
		rewrite(t, path, convert)
		rewrite(t, filepath.Join(dir, signatureName(key)), convert)
		read, err := ReadKey(path, neverAsked)
		if err = errors.Join(err, verify(dir, key)); err != nil || !read.Equal(key) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestGenerateKeyReplacesNoFile(t *testing.T) {
	key, path := newKey(t)
	info, err := os.Stat(path)
	check(t, err)
	if runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("the key has mode %v", info.Mode())
	}
	_, err = GenerateKey(path, neverAsked)
	wantError(t, err, "key already exists")
	check(t, os.Remove(path))
	_, err = GenerateKey(path, neverAsked)
	wantError(t, err, "key.pub already exists")
	if public, err := minisign.PublicKeyFromFile(path + PublicSuffix); err != nil || !public.Equal(key.Public()) {
		t.Errorf("the public key is %v: %v", public, err)
	}
}

func TestReadKeyRefuses(t *testing.T) {
	_, path := newKey(t)
	_, err := ReadKey(path+PublicSuffix, neverAsked)
	wantError(t, err, "is a public key")
	rewrite(t, path, func(text []byte) []byte {
		raw, err := base64.StdEncoding.DecodeString(strings.Split(string(text), "\n")[1])
		check(t, err)
		raw[70]++ // in the seed
		return base64.StdEncoding.AppendEncode(nil, raw)
	})
	_, err = ReadKey(path, neverAsked)
	wantError(t, err, "is damaged")
	check(t, os.Truncate(path, 0))
	_, err = ReadKey(path, neverAsked)
	wantError(t, err, "is not a minisign secret key")
}

func TestEncryptedKey(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("scrypt takes seconds and 1 GiB")
	}
	path := filepath.Join(t.TempDir(), "key")
	public, err := GenerateKey(path, phrase("open sesame"))
	check(t, err)
	runtime.GC()
	_, err = ReadKey(path, phrase(""))
	wantError(t, err, "the passphrase is wrong")
	runtime.GC()
	if key, err := ReadKey(path, phrase("open sesame")); err != nil || !public.Equal(key.Public()) {
		t.Errorf("the key differs: %v", err)
	}
}

func TestMinisignToolInBothDirections(t *testing.T) {
	if _, err := exec.LookPath("minisign"); err != nil {
		testenv.Missing(t, "needs minisign 0.11 or later (Debian: apt install minisign)")
	}
	dir := folderOf(t, newDeb)
	tool := func(args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "minisign", args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("minisign %q: %v\n%s", args, err, out)
		}
	}
	ours, ourPath := newKey(t)
	tool("-G", "-W", "-s", "their.key", "-p", "their.pub")
	theirs, err := ReadKey(filepath.Join(dir, "their.key"), neverAsked)
	check(t, err)
	sign(t, dir, ours, theirs)
	tool("-V", "-H", "-m", release.ListFile, "-x", signatureName(ours), "-p", ourPath+PublicSuffix)
	tool("-V", "-H", "-m", release.ListFile, "-x", signatureName(theirs), "-p", "their.pub")

	sign(t, dir) // removes both signatures
	tool("-S", "-m", release.ListFile, "-s", "their.key")
	tool("-S", "-l", "-m", release.ListFile, "-s", ourPath, "-x", "alice.minisig")
	check(t, errors.Join(verify(dir, ours), verify(dir, theirs)))
}

func TestSignatureExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := folderOf(t, newDeb)
		key, _ := newKey(t)
		sign(t, dir, key)
		time.Sleep(ValidDays * 24 * time.Hour)
		check(t, verify(dir, key))
		time.Sleep(time.Second)
		wantError(t, verify(dir, key), "signature expired on 2000-01-31 00:00 UTC")
		sign(t, dir, key)
		check(t, verify(dir, key))
	})
}
