package service

import (
	"fmt"
)

// Event is something that happens to the machine.
type Event uint8

// What happens.
const (
	Suspend       Event = iota + 1 // the machine is about to sleep
	Resume                         // it woke up, or does not sleep after all
	Shutdown                       // it is about to be switched off or restarted
	SessionChange                  // somebody logged on or off, locked or unlocked: look who is here; Windows only
)

// String returns the event's name.
func (e Event) String() string {
	names := [...]string{"unknown", "suspend", "resume", "shutdown", "session change"}
	if int(e) >= len(names) {
		return fmt.Sprintf("event %d", uint8(e))
	}
	return names[e]
}

// Handler handles an event. logind delays sleep and shutdown until it returns, by default for at most five seconds. Windows
// delays sleep for at most two seconds, and a shutdown until the service has stopped. Calls never overlap.
type Handler func(Event)
