package web

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/jobs"
)

// inspectTimeout bounds what a page waits for one machine.
const inspectTimeout = 10 * time.Second

// machineView is one machine of the inventory.
type machineView struct {
	machineRow
	Inspection *inspection // the last one of this login, or nil
}

// inspection is a machine's answer to an operator. It is stored, so that showing it again does not contact the machine.
type inspection struct {
	Machine
	Protocol int
	At       time.Time
	Problem  string // why there is no answer
}

// machine returns the machine with an ID, to operators only.
func (p *Page) machine(name string, l *login) (*machineView, error) {
	if !l.operator() {
		return nil, jobs.Errorf(jobs.Denied, "machines are shown to operators only")
	}
	id, err := jobs.ParseKeyID(name)
	if err != nil {
		return nil, err
	}
	rows := p.machines(p.o.Grid.Members(), url.Values{"q": {id.String()}}).Rows
	i := slices.IndexFunc(rows, func(r machineRow) bool { return r.ID == id.String() })
	if i < 0 {
		return nil, jobs.Errorf(jobs.NotFound, "machine %s is not enrolled", id.Short())
	}
	v := &machineView{machineRow: rows[i]}
	if last, ok := l.inspected.Load(v.ID); ok {
		v.Inspection = last.(*inspection)
	}
	return v, nil
}

// inspect asks a machine for its details, and leads back to its page. The machine records for its owner who has asked.
func (p *Page) inspect(w http.ResponseWriter, r *http.Request, l *login) {
	v, err := p.machine(r.PathValue("machine"), l)
	if err != nil {
		p.tell(w, l, err)
		return
	}
	answer := &inspection{Problem: "It is off."}
	members := p.o.Grid.Members()
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID.String() == v.ID }); i >= 0 {
		m := members[i]
		ctx, cancel := context.WithTimeout(r.Context(), inspectTimeout)
		defer cancel()
		p.log.Info("an operator inspected a machine", "operator", l.who.ID, "machine", m.ID)
		p.o.Audit(audit.Event{Kind: audit.Inspect, By: audit.PartyOf(l.who), Address: addressOf(r), Target: audit.Party{Key: v.ID}})
		answer.Machine, err = p.o.Grid.Inspect(ctx, m, fmt.Sprintf("%s %s, key %s", l.who.Role, l.name, l.who.ID.Short()))
		answer.Protocol, answer.Problem = m.Version, explanation(err)
	}
	answer.At = time.Now()
	l.inspected.Store(v.ID, answer)
	http.Redirect(w, r, "/machines/"+v.ID, http.StatusSeeOther)
}
