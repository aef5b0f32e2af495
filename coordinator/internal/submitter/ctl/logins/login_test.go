package logins

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/console"
)

func newLogin(t *testing.T) *Login {
	t.Helper()
	login := New(&console.Console{Stdout: t.Output(), Stderr: t.Output()})
	login.Config = filepath.Join(t.TempDir(), "logins")
	return login
}

func TestContextSelection(t *testing.T) {
	for _, c := range []struct{ flag, file, want string }{
		{"", "", "."},
		{"", "work\n", "contexts/work"},
		{"home", "work\n", "contexts/home"},
		{"", "../other", ""},
	} {
		login := newLogin(t)
		login.Context = c.flag
		if err := errors.Join(os.Mkdir(login.Config, 0o700), os.WriteFile(filepath.Join(login.Config, currentFile), []byte(c.file), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got, err := login.folder(); (err != nil) != (c.want == "") || err == nil && got != filepath.Join(login.Config, c.want) {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

func TestFailedLoginRemovesOnlyAnEmptyFolder(t *testing.T) {
	cases := map[string]func(path string) error{
		"nothing": func(string) error { return nil },
		"a file":  func(path string) error { return os.WriteFile(path, nil, 0o600) },
	}
	if runtime.GOOS != "windows" { // There, a link needs a privilege.
		cases["a link"] = func(path string) error { return os.Symlink(t.TempDir(), path) }
	}
	for before, create := range cases {
		login := newLogin(t)
		if err := create(login.Config); err != nil {
			t.Fatal(err)
		}
		if err := logIn(t.Context(), login.con, login, "no token"); err == nil {
			t.Fatal("logged in without a token")
		}
		if _, err := os.Lstat(login.Config); (err == nil) == (before == "nothing") {
			t.Errorf("%s was at the path, and now: %v", before, err)
		}
	}
}
