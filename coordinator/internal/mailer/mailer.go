package mailer

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"idlegrid/coordinator/internal/grace"
	"idlegrid/coordinator/internal/mailrelay"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	checkEvery       = 20 * time.Second
	heartbeatTimeout = 3 * time.Minute
	batchDelay       = time.Minute
	minInterval      = 15 * time.Minute
	retryFor         = 24 * time.Hour
	// stopGrace lets a mail finish while the coordinator stops. The relay may accept one that is broken off, which would repeat it.
	stopGrace = 5 * time.Second
)

var retryPauses = backoff.Doubling{First: time.Minute, Max: 30 * time.Minute}

// Options configure a Mailer.
type Options struct {
	Store Store
	// Jobs returns the jobs whose submitters get mails.
	Jobs func() ([]Job, error)
	// Send is nil if there is no relay. Deliveries are recorded even then, so that a later relay does not report them as missing.
	Send func(context.Context, mailrelay.Message) error
	Log  *slog.Logger
}

// Mailer decides on mails, and sends them. Only its method Run waits for the relay.
type Mailer struct {
	o     Options
	marks *marks
	// These are used only by Run.
	pending       map[jobs.JobID]*pending
	firstMailFrom time.Time // applies minInterval across a restart

	mu         sync.Mutex // guards everything below
	heartbeats map[jobs.JobID]time.Time
	recipients map[string]*recipient // by recipientKey
	checkErr   error                 // why the jobs cannot be read
	attempts   map[string]int        // by the metric's label
}

// pending is a job with an occasion.
type pending struct {
	item
	since        time.Time // the occasion
	failingSince time.Time
}

func (p *pending) dueAt() time.Time { return p.since.Add(p.occasion.delay()) }

// recipient is the recent history of an address.
type recipient struct {
	nextMail time.Time
	failure  *failure // nil unless the last attempt has failed
}

func recipientKey(address string) string { return strings.ToLower(address) }

// New loads the marks.
func New(o Options) (*Mailer, error) {
	marks, err := loadMarks(o.Store, o.Log)
	m := &Mailer{o: o, marks: marks, heartbeats: map[jobs.JobID]time.Time{}, recipients: map[string]*recipient{}, attempts: map[string]int{}}
	m.firstMailFrom = time.Now().Add(min(time.Until(marks.lastMail()), 0) + minInterval) // The clock may have been set back.
	return m, err
}

// RecordDelivery records that a job's submitter has its results as of a stage. Running is the heartbeat of a command that is still
// delivering them. The record counts even if it cannot be saved.
func (m *Mailer) RecordDelivery(runs []jobs.JobID, expires time.Time, stage gridv1.MailStage) error {
	if stage != Running {
		m.marks.change(runs, expires, func(mark *gridv1.MailMark) { mark.Delivered = max(mark.GetDelivered(), stage) })
		return m.marks.save()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, run := range runs {
		m.heartbeats[run] = time.Now()
	}
	return nil
}

// Run sends mails until ctx ends.
func (m *Mailer) Run(ctx context.Context) {
	for tick := time.Tick(checkEvery); ; {
		m.forgetOld(time.Now())
		for ctx.Err() == nil && m.o.Send != nil {
			batch := m.nextBatch(time.Now()) // It reads the jobs again, because the last mail may have taken minutes.
			if batch == nil {
				break
			}
			m.send(ctx, batch)
		}
		if !await.Next(ctx, tick) {
			return
		}
	}
}

func (m *Mailer) forgetOld(now time.Time) {
	m.marks.forgetExpired(now)
	m.saveMarks()
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.heartbeats, func(_ jobs.JobID, last time.Time) bool { return now.Sub(last) >= heartbeatTimeout })
	maps.DeleteFunc(m.recipients, func(_ string, r *recipient) bool { return now.Sub(r.nextMail) > showFailureFor })
}

func (m *Mailer) saveMarks() {
	if err := m.marks.save(); err != nil {
		m.o.Log.Warn("cannot save the record of mails, so a restart may repeat some; will retry", "err", err)
	}
}

// nextBatch returns the jobs of the mail that has been ready for the longest time, or nil.
func (m *Mailer) nextBatch(now time.Time) (batch []*pending) {
	list, err := m.o.Jobs()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.checkErr = err; err != nil {
		return nil
	}
	due := m.updatePending(list, now)
	for key, r := range m.recipients {
		if r.failure != nil && !r.failure.gaveUp && due[key] == nil { // The jobs were delivered, or the address has changed.
			r.failure = nil
		}
	}
	longest := time.Duration(-1)
	for key, candidates := range due {
		first := slices.MinFunc(candidates, func(a, b *pending) int { return a.dueAt().Compare(b.dueAt()) })
		ready := min(now.Sub(first.dueAt().Add(batchDelay)), now.Sub(m.firstMailFrom))
		if r := m.recipients[key]; r != nil {
			ready = min(ready, now.Sub(r.nextMail))
		}
		if ready > longest {
			batch, longest = candidates, ready
		}
	}
	return batch
}

// updatePending replaces the pending jobs, and returns those that are due, by recipientKey. The caller holds mu.
func (m *Mailer) updatePending(list []Job, now time.Time) map[string][]*pending {
	current, due := map[jobs.JobID]*pending{}, map[string][]*pending{}
	for _, j := range list {
		o := occasionOf(j, m.marks.of(j), now)
		if o == noOccasion {
			continue
		}
		p := m.pending[j.id()]
		if p == nil || p.occasion != o || !slices.Equal(p.Runs, j.Runs) {
			p = &pending{since: now}
		}
		p.item, current[j.id()] = item{j, o}, p
		if key := recipientKey(j.Address); !now.Before(p.dueAt()) && now.Sub(m.heartbeats[j.id()]) >= heartbeatTimeout {
			due[key] = append(due[key], p)
		}
	}
	m.pending = current
	return due
}

// send makes one attempt to send a mail.
func (m *Mailer) send(ctx context.Context, batch []*pending) {
	ctx, stop := grace.Extend(ctx, stopGrace)
	defer stop()
	items := make([]item, len(batch))
	for i, p := range batch {
		items[i] = p.item
	}
	message := compose(items)
	err := m.o.Send(ctx, message)
	now, settled := time.Now(), 0
	for _, p := range batch {
		if p.failingSince.IsZero() {
			p.failingSince = now
		}
		if err == nil || now.Sub(p.failingSince) >= retryFor {
			settled++
			m.marks.change(p.Runs, p.Expires, func(mark *gridv1.MailMark) {
				mark.Mailed, mark.MailedAt = max(mark.GetMailed(), p.Stage), now.Unix()
				mark.ExpiryMailed = mark.GetExpiryMailed() || p.expiresSoon(now)
			})
		}
	}
	m.saveMarks()
	if err == nil {
		m.o.Log.Info("sent a mail", "jobs", len(batch), "first_job", batch[0].id())
	} else {
		m.o.Log.Warn("cannot send a mail", "jobs", len(batch), "first_job", batch[0].id(), "given_up", settled, "err", err)
	}
	m.recordAttempt(message.To, err, settled, len(batch), now)
}
