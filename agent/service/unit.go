package service

import (
	"path"
	"regexp"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// sliceName is the slice of services that work.
const sliceName = "idlegrid.slice"

// varLib is where systemd makes state folders by itself, with the right owner.
const varLib = "/var/lib/"

// plainPath is a path that needs no quotes anywhere in a unit: some of its keys know none.
var plainPath = regexp.MustCompile(`^(/[A-Za-z0-9._+@-]+)+$`)

// unit returns the systemd unit of a service.
func (s Service) unit() (string, error) {
	for _, p := range []string{s.Program, s.State} {
		if !plainPath.MatchString(p) || path.Clean(p) != p {
			return "", jobs.Errorf(jobs.Invalid, "%q: a systemd unit takes absolute paths of letters, digits and ._+@- only", p)
		}
	}
	command := lists.Map(s.command("run"), quoteUnit)
	managed := ""
	if under, ok := strings.CutPrefix(s.State, varLib); ok {
		managed = under
	}
	return render("unit", map[string]any{
		"Service": s, "Command": strings.Join(command, " "), "StateDirectory": managed, "Runtime": runtimeFolder,
		"Slice": sliceName, "Restart": int(restartAfter.Seconds()), "Stop": int(stopWithin.Seconds()),
	})
}

// quoteUnit writes an argument so that systemd reads it as it is: quoted where it would be cut, with specifiers and
// variables escaped.
func quoteUnit(arg string) string {
	arg = strings.NewReplacer("%", "%%", "$", "$$", `\`, `\\`, `"`, `\"`).Replace(arg)
	if arg == "" || strings.ContainsAny(arg, ` "'\;`) {
		return `"` + arg + `"`
	}
	return arg
}

// menuEntry returns the owner's entry in the applications menu.
func (s Service) menuEntry() (string, error) {
	return render("menu", map[string]any{"Program": s.Program})
}

// nativeDropIn returns the drop-in that lets the service create sandboxes.
func (Service) nativeDropIn() (string, error) { return render("native", nil) }

// appArmorProfile returns the profile that lets the program create user namespaces.
func (s Service) appArmorProfile() (string, error) {
	elsewhere := s.Program
	if s.Program == "/usr/bin/"+s.Name || s.Program == "/usr/local/bin/"+s.Name {
		elsewhere = ""
	} else if !plainPath.MatchString(s.Program) {
		return "", jobs.Errorf(jobs.Invalid, "%q: the AppArmor profile takes absolute paths of letters, digits and ._+@- only", s.Program)
	}
	return render("apparmor", map[string]any{"Elsewhere": elsewhere})
}

// sleepRule returns the polkit rule that the policy keys keep_awake and wake need.
func (s Service) sleepRule() (string, error) { return render("polkit", map[string]any{"User": s.User}) }
