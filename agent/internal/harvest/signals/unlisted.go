package signals

import (
	"maps"
	"slices"
	"strconv"
)

// noConsole is the console session's number while Windows switches sessions.
const noConsole = 0xffffffff

// sessionPrograms holds the plain names of the running programs, by the number of their Windows session.
type sessionPrograms map[uint32][]string

// unlistedLogins returns the logins in sessions that Windows hides from the service's account. A session has a user if a
// desktop shell runs in it. The console is assumed to have one unless it shows the login screen.
func (programs sessionPrograms) unlistedLogins(listed map[uint32]bool, console uint32) (logins []login) {
	sessions := append(slices.Collect(maps.Keys(programs)), console)
	slices.Sort(sessions)
	for _, id := range slices.Compact(sessions) {
		if listed[id] || id == 0 || id == noConsole { // only services run in session 0
			continue
		}
		runs := func(name string) bool { return slices.Contains(programs[id], name) }
		if runs("explorer") || runs("sihost") || id == console && !runs("logonui") {
			logins = append(logins, windowsLogin(id, id != console))
		}
	}
	return logins
}

func windowsLogin(id uint32, remote bool) login {
	l := login{Session: Session{ID: strconv.FormatUint(uint64(id), 10), Kind: Graphical}, screen: true}
	if remote {
		l.Kind = Remote
	}
	return l
}
