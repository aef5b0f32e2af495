package signals

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

const (
	// infoUser and infoProtocol are of the enumeration WTS_INFO_CLASS; protocol 0 is the machine's own screen.
	infoUser, infoProtocol = 5, 16

	// maxName bounds a user's name, in UTF-16 units.
	maxName = 256
)

// querySession is WTSQuerySessionInformationW, which x/sys does not have.
var querySession = windows.NewLazySystemDLL("wtsapi32.dll").NewProc("WTSQuerySessionInformationW")

// listsAll: Windows may keep sessions from a service that is no administrator.
const listsAll = false

// logins are the sessions with a logged-in user. Only a session's helper knows its input and whether it is locked.
type logins struct {
	log *slog.Logger

	mu       sync.Mutex // guards everything below
	sessions gauge[sessionList]
	programs gauge[sessionPrograms]
}

// sessionList is what Windows reveals about its sessions.
type sessionList struct {
	logins []login
	listed map[uint32]bool // includes sessions that are disconnected or have no user
}

func newLogins(o Options, _ func()) *logins {
	return &logins{
		log:      o.Log,
		sessions: gauge[sessionList]{name: "sessions", every: often, read: listSessions},
		programs: gauge[sessionPrograms]{name: "programs of sessions", every: slow, read: listSessionPrograms},
	}
}

func (*logins) run(context.Context) {} // they are read on demand

func (*logins) missing() bool { return false }

// at completes the list of sessions, which may be partial or denied, from the list of processes, which needs no rights.
func (l *logins) at(now time.Time) ([]login, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sessions, programs := l.sessions.at(now, l.log).Value, l.programs.at(now, l.log)
	if l.sessions.fails {
		sessions = sessionList{}
	}
	unlisted := programs.Value.unlistedLogins(sessions.listed, windows.WTSGetActiveConsoleSessionId())
	return slices.Concat(sessions.logins, unlisted), programs.Known(now)
}

func listSessions(now time.Time) (Reading[sessionList], error) {
	var first *windows.WTS_SESSION_INFO
	var n uint32
	if err := windows.WTSEnumerateSessions(0, 0, 1, &first, &n); err != nil {
		return Reading[sessionList]{}, fmt.Errorf("list sessions: %w", err)
	}
	defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(first)))
	list := sessionList{listed: map[uint32]bool{}}
	for _, s := range unsafe.Slice(first, n) {
		list.listed[s.SessionID] = true
		if s.State != windows.WTSActive {
			continue
		}
		user, userErr := queryString(s.SessionID, infoUser)
		remote, remoteErr := queryRemote(s.SessionID)
		if err := errors.Join(userErr, remoteErr); err != nil {
			return Reading[sessionList]{}, err
		}
		if user != "" { // the login screen has none
			list.logins = append(list.logins, windowsLogin(s.SessionID, remote))
		}
	}
	return Reading[sessionList]{Value: list, At: now}, nil
}

func queryString(session, info uint32) (string, error) {
	var text string
	err := query(session, info, func(buffer *uint16, bytes uint32) {
		text = windows.UTF16ToString(unsafe.Slice(buffer, min(bytes/2, maxName)))
	})
	return text, err
}

func queryRemote(session uint32) (bool, error) {
	var remote bool
	err := query(session, infoProtocol, func(buffer *uint16, bytes uint32) { remote = bytes >= 2 && *buffer != 0 })
	return remote, err
}

// query calls f with what Windows says of a session.
func query(session, info uint32, f func(buffer *uint16, bytes uint32)) error {
	var buffer *uint16
	var bytes uint32
	ok, _, err := querySession.Call(0, uintptr(session), uintptr(info),
		uintptr(unsafe.Pointer(&buffer)), uintptr(unsafe.Pointer(&bytes)))
	if ok == 0 {
		return fmt.Errorf("ask for session %d: %w", session, err)
	}
	defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(buffer)))
	f(buffer, bytes)
	return nil
}
