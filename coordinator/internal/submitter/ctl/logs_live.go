package ctl

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// overlapBytes is how much live output is compared with the reported output, to find where to continue.
const overlapBytes = 4 << 10

// streamPrinter prints one of a unit's streams as it arrives in pieces.
type streamPrinter struct {
	con    *Console
	name   string
	to     io.Writer // nil: the stream is not wanted
	offset uint64    // of the next byte in the stream
	last   []byte    // the bytes just before offset
	held   []byte    // an incomplete character or line ending, which a terminal gets with the next piece
	err    error
}

func (p *streamPrinter) print(data []byte) {
	p.offset += uint64(len(data))
	p.last = append(p.last, data[max(0, len(data)-overlapBytes):]...)
	p.last = p.last[max(0, len(p.last)-overlapBytes):]
	if p.to != nil && isTerminal(p.to) {
		data, p.held = splitIncomplete(append(p.held, data...))
	}
	p.write(data)
}

func (p *streamPrinter) write(data []byte) {
	if p.to == nil || p.err != nil || len(data) == 0 {
		return
	}
	if _, err := p.con.output(p.to).Write(data); err != nil {
		p.err = fmt.Errorf("write %s: %w", p.name, err)
	}
}

// splitIncomplete splits off a final carriage return or a partial UTF-8 sequence.
func splitIncomplete(b []byte) (complete, rest []byte) {
	for i := max(0, len(b)-utf8.UTFMax); i < len(b); i++ {
		if !utf8.FullRune(b[i:]) || string(b[i:]) == "\r" {
			return b[:i], b[i:]
		}
	}
	return b, nil
}

// unitPrinter prints the output of a unit: first live, and then what its report adds.
type unitPrinter struct {
	con            *Console
	stdout, stderr streamPrinter
	run            uint64 // that the live output is from; 0: there was none
}

// streams selects one of a unit's streams, which then goes to standard output. The zero value selects both.
type streams struct{ stdout, stderr bool }

// newUnitPrinter returns a printer for one unit.
func newUnitPrinter(con *Console, o streams) *unitPrinter {
	p := &unitPrinter{
		con:    con,
		stdout: streamPrinter{con: con, name: "standard output", to: con.stdout},
		stderr: streamPrinter{con: con, name: "standard error", to: con.stderr},
	}
	if o.stdout {
		p.stderr.to = nil
	} else if o.stderr {
		p.stdout.to, p.stderr.to = nil, con.stdout
	}
	return p
}

// print is for executor.Unit.Output.
func (p *unitPrinter) print(data []byte, stderr bool) {
	if stderr {
		p.stderr.print(data)
	} else {
		p.stdout.print(data)
	}
}

func (p *unitPrinter) printLive(reply *gridv1.OutputReply) error {
	if reply.GetRun() != p.run {
		if p.run != 0 {
			p.con.say("== the unit was started again")
		}
		if reply.GetDelayed() {
			p.con.say("== the unit runs on somebody's PC: for their privacy, output appears up to two minutes late")
		}
		p.run, p.stdout.offset, p.stdout.last, p.stderr.offset, p.stderr.last = reply.GetRun(), 0, nil, 0, nil
	}
	p.printPiece(&p.stdout, reply.GetStdout())
	p.printPiece(&p.stderr, reply.GetStderr())
	return cmp.Or(p.stdout.err, p.stderr.err)
}

func (p *unitPrinter) printPiece(s *streamPrinter, piece *gridv1.OutputPiece) {
	if at := piece.GetOffset(); at > s.offset && s.to != nil {
		p.con.say("== skipped %d bytes of %s", at-s.offset, s.name)
		s.offset, s.last = at, nil
	}
	s.print(piece.GetData())
}

// printReported prints the part of the reported output that was not printed live.
func (p *unitPrinter) printReported(stdout, stderr []byte) error {
	p.printRest(&p.stdout, stdout)
	p.printRest(&p.stderr, stderr)
	return p.flush()
}

func (p *unitPrinter) printRest(s *streamPrinter, whole []byte) {
	if s.offset <= uint64(len(whole)) && bytes.HasSuffix(whole[:s.offset], s.last) {
		whole = whole[s.offset:]
	} else if s.to != nil { // the unit was restarted, or its output was cut
		p.con.say("== %s as it was reported, from its start", s.name)
	}
	s.print(whole)
}

// flush prints what is held back, and returns the first error of writing.
func (p *unitPrinter) flush() error {
	p.stdout.write(p.stdout.held)
	p.stderr.write(p.stderr.held)
	p.stdout.held, p.stderr.held = nil, nil
	return cmp.Or(p.stdout.err, p.stderr.err)
}

// followUnit prints a unit's live output until the unit is no longer open.
func followUnit(ctx context.Context, con *Console, g *gridclient.Client, u loggedUnit, p *unitPrinter) error {
	reader, monitor := g.NewOutputReader(*u.Run, u.Index), job.Watch(g, []*job.Job{job.Of(g, *u.Run, job.Options{KeepRetry: true, Observer: true})})
	for tick, first := time.Tick(gridclient.PollEvery), true; ; first = false {
		if reply := reader.Next(ctx); reply != nil {
			if err := p.printLive(reply); err != nil {
				return err
			}
		} else if status := monitor.Poll(ctx)[0]; status.Over() || g.UnitStatus(ctx, *u.Run, u.Index) != ledger.Open {
			return context.Cause(ctx)
		} else if err := monitor.Refusal(); err != nil {
			return err
		} else if first {
			con.say("waiting for output of unit %d", u.number)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick:
		}
	}
}
