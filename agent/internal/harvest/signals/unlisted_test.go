package signals

import "testing"

func TestUnlistedWindowsLogins(t *testing.T) {
	shell, loginScreen := plain("Explorer.EXE"), plain("LogonUI.exe")
	for name, c := range map[string]struct {
		programs sessionPrograms
		listed   map[uint32]bool
		console  uint32
		want     string
	}{
		"nothing is visible":  {console: 1, want: "1"},
		"login screen":        {programs: sessionPrograms{1: {loginScreen}}, console: 1},
		"locked":              {programs: sessionPrograms{1: {loginScreen, shell}}, console: 1, want: "1"},
		"custom shell":        {programs: sessionPrograms{1: {"kiosk"}}, console: 1, want: "1"},
		"hidden remote login": {programs: sessionPrograms{1: {loginScreen}, 2: {shell}}, listed: map[uint32]bool{1: true}, console: 1, want: "2"},
		"already listed":      {programs: sessionPrograms{1: {shell}}, listed: map[uint32]bool{1: true}, console: 1},
		"switching sessions":  {programs: sessionPrograms{0: {shell}, 3: {shell}}, console: noConsole, want: "3"},
	} {
		got := ""
		for _, l := range c.programs.unlistedLogins(c.listed, c.console) {
			got += l.ID
		}
		if got != c.want {
			t.Errorf("%s: sessions %q, want %q", name, got, c.want)
		}
	}
}
