package peer

import "idlegrid/jobs"

// Version is the protocol version that this program speaks. A manifest may demand a higher one.
const Version = 1

// Role is what a certificate lets its holder be.
type Role uint8

// The roles. The numbers are those of the protocol; zero is a caller without a certificate.
const (
	Anonymous Role = iota
	Agent
	Coordinator
	Submitter
	Operator
)

// String returns the role's name, as it stands in certificates.
func (r Role) String() string {
	return name([]string{"anonymous", "agent", "coordinator", "submitter", "operator"}, int(r))
}

// ParseRole reads what String writes; an anonymous role is never written.
func ParseRole(s string) (Role, error) {
	for r := Agent; r <= Operator; r++ {
		if r.String() == s {
			return r, nil
		}
	}
	return 0, jobs.Errorf(jobs.Invalid, "%q is not a role: expected agent, coordinator, submitter or operator", s)
}

// Class is how an agent's machine lives. The zero value belongs to those who are no agents.
type Class uint8

// The classes. The numbers are those of the protocol.
const (
	AlwaysOn Class = iota + 1 // a server with no owner
	Office                    // a desktop
	Laptop
)

// String returns the class's name, as it stands in certificates and on the command line.
func (c Class) String() string { return name([]string{"", "always-on", "office", "laptop"}, int(c)) }

// ParseClass reads what String writes.
func ParseClass(s string) (Class, error) {
	for c := AlwaysOn; c <= Laptop; c++ {
		if c.String() == s {
			return c, nil
		}
	}
	return 0, jobs.Errorf(jobs.Invalid, "%q is not a class: expected always-on, office or laptop", s)
}

func name(names []string, i int) string {
	if i >= len(names) {
		return "unknown"
	}
	return names[i]
}

// weight is how much of the grid's state a class carries: two of the three stewards and holders should be
// machines that stay on.
func (c Class) weight() float64 {
	switch c {
	case AlwaysOn:
		return 16
	case Office:
		return 1
	case Laptop:
		return 0.1
	default:
		return 0
	}
}

// Member is a peer as gossip shows it. All but ID, Role and Class is a hint.
type Member struct {
	ID        jobs.AgentID
	Address   string // host:port of gRPC and of gossip
	Role      Role
	Class     Class
	Reachable bool // a peer has dialled it back
	Draining  bool
	Cores     int // offered now
	Version   int
	Revision  int // see the constant
}

// Eligible reports whether the member may keep ledgers and blobs.
func (m Member) Eligible() bool {
	return m.Role == Agent && m.Class.weight() > 0 && m.Reachable && !m.Draining
}

// InUse reports whether the member looks like a PC whose owner is there: it gives and takes blobs slowly.
func (m Member) InUse() bool { return m.Class != AlwaysOn && m.Cores == 0 }
