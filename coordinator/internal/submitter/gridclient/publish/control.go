package publish

import (
	"context"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// maxControlAttempts bounds how often a change is applied again because others changed the job at the same time.
	maxControlAttempts = 8
	// holdLead is the least by which a hold or release advances the sequence, so that it outranks simultaneous other changes.
	holdLead = 2 * maxControlAttempts
	// implausibleSequence is far above any time in milliseconds, and far below the largest valid sequence.
	implausibleSequence = 1 << 56
)

// ChangeControl changes the settings of a live manifest. It calls change several times, which must only set fields. Simultaneous
// changes of different settings all take effect.
//
// It publishes a Control record. Such a record replaces all settings, and peers have no compare-and-swap. So it reads the records
// back, and applies the change again on top of any that another command has published meanwhile.
func (p *Publisher) ChangeControl(ctx context.Context, id jobs.JobID, change func(*record.Control)) error {
	_, seen := p.jobs.Store.Since(records.Scope{}, records.Cursor{})
	job, err := p.jobs.Store.Job(id)
	if err != nil {
		return err
	}
	base := job.Control() // the newest settings that are not from this call
	for range maxControlAttempts {
		next := nextControl(base, p.sequenceToExceed(job), change)
		if err := job.CheckControl(next, p.conn.ID()); err != nil {
			return err
		}
		if _, err := p.Publish(ctx, job, record.TypeControl, next.Encode()); err != nil {
			return err
		}
		if job, err = p.ReloadJob(ctx, job); err != nil {
			return fmt.Errorf("confirm the change: %w", err)
		}
		others, err := p.newControls(id, &seen)
		if err != nil {
			return err
		}
		for _, other := range others {
			if other != next && other.Replaces(&base) {
				base = other
			}
		}
		want, current := base, job.Control()
		if next.Replaces(&current) { // the peers that answered have not received it yet
			current = next
		}
		change(&want)
		if want.Sequence = current.Sequence; want == current {
			return nil
		}
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "other commands keep changing job %s", id.Short()), "try again")
}

// sequenceToExceed returns the sequence of a job's newest settings. An operator ignores one that no clock can have given:
// otherwise a submitter could prevent a hold by using up the sequence numbers.
func (p *Publisher) sequenceToExceed(job records.Job) uint64 {
	if newest := job.Control().Sequence; newest < implausibleSequence || p.conn.ID() == job.Manifest.Submitter {
		return newest
	}
	return job.OperatorControl().Sequence
}

// nextControl applies a change to base, with a sequence above the newest known one.
//
// A hold or release uses the time, which orders it after changes that this client has not received. Other changes add only one,
// so that they lose against a hold that they have missed, instead of lifting it even for a moment.
func nextControl(base record.Control, newest uint64, change func(*record.Control)) record.Control {
	next, opposite := base, base
	opposite.Held = !base.Held
	change(&next)
	change(&opposite)
	next.Sequence = newest + 1
	if setsHeld := next.Held == opposite.Held; setsHeld {
		next.Sequence = max(newest+holdLead, uint64(time.Now().UnixMilli()))
	}
	return next
}

// ReloadJob fetches a job's settings and retries from peers to which Publish sends its records, starting with the coordinator.
func (p *Publisher) ReloadJob(ctx context.Context, job records.Job) (records.Job, error) {
	first, others := audience(job, p.conn.Members())
	if i := slices.IndexFunc(first, func(m peer.Member) bool { return m.Role == peer.Coordinator }); i > 0 {
		first[0], first[i] = first[i], first[0]
	}
	if err := p.jobs.ReloadFrom(ctx, append(connection.UnreachableLast(first), others...), job); err != nil {
		return job, err
	}
	return p.jobs.Store.Job(job.ID)
}

// newControls returns a job's Control records that were stored after a cursor, and advances the cursor.
func (p *Publisher) newControls(job jobs.JobID, seen *records.Cursor) (controls []record.Control, err error) {
	var added []jobs.Digest
	added, *seen = p.jobs.Store.Since(records.Scope{}, *seen)
	for _, id := range added {
		offer, err := p.jobs.Store.Get(id)
		if err != nil {
			return nil, err
		}
		if offer.Envelope.Type != record.TypeControl {
			continue
		}
		c, err := record.DecodeControl(offer.Envelope.Payload)
		if err != nil {
			return nil, err
		}
		if c.Job == job {
			controls = append(controls, *c)
		}
	}
	return controls, nil
}
