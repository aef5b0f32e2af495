package jobview

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/results"
	gridv1 "idlegrid/proto/grid/v1"
)

// overlapBytes is how much live output is compared with the reported output, to find where to continue.
const overlapBytes = 4 << 10

// streamPrinter prints one of a unit's streams as it arrives in pieces.
type streamPrinter struct {
	con    *console.Console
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
	if p.to != nil && console.IsTerminal(p.to) {
		data, p.held = splitIncomplete(append(p.held, data...))
	}
	p.write(data)
}

func (p *streamPrinter) write(data []byte) {
	if p.to == nil || p.err != nil || len(data) == 0 {
		return
	}
	if _, err := p.con.Wrap(p.to).Write(data); err != nil {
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

// UnitPrinter prints the output of a unit: first live, and then the rest from its report.
type UnitPrinter struct {
	con            *console.Console
	stdout, stderr streamPrinter
	run            uint64 // that the live output is from; 0: there was none
}

// Streams selects one of a unit's streams, which then goes to standard output. The zero value selects both.
type Streams struct{ Stdout, Stderr bool }

// NewUnitPrinter returns a printer for one unit.
func NewUnitPrinter(con *console.Console, o Streams) *UnitPrinter {
	p := &UnitPrinter{
		con:    con,
		stdout: streamPrinter{con: con, name: "standard output", to: con.Stdout},
		stderr: streamPrinter{con: con, name: "standard error", to: con.Stderr},
	}
	if o.Stdout {
		p.stderr.to = nil
	} else if o.Stderr {
		p.stdout.to, p.stderr.to = nil, con.Stdout
	}
	return p
}

// Print is for executor.Unit.Output.
func (p *UnitPrinter) Print(data []byte, stderr bool) {
	if stderr {
		p.stderr.print(data)
	} else {
		p.stdout.print(data)
	}
}

// PrintLive prints the next pieces of a running unit's output.
func (p *UnitPrinter) PrintLive(reply *gridv1.OutputReply) error {
	if reply.GetRun() != p.run {
		if p.run != 0 {
			p.con.Infof("== the unit was started again")
		}
		if reply.GetDelayed() {
			p.con.Infof("== the unit runs on somebody's PC: for their privacy, output appears up to two minutes late")
		}
		p.run, p.stdout.offset, p.stdout.last, p.stderr.offset, p.stderr.last = reply.GetRun(), 0, nil, 0, nil
	}
	p.printPiece(&p.stdout, reply.GetStdout())
	p.printPiece(&p.stderr, reply.GetStderr())
	return cmp.Or(p.stdout.err, p.stderr.err)
}

func (p *UnitPrinter) printPiece(s *streamPrinter, piece *gridv1.OutputPiece) {
	if at := piece.GetOffset(); at > s.offset && s.to != nil {
		p.con.Infof("== skipped %d bytes of %s", at-s.offset, s.name)
		s.offset, s.last = at, nil
	}
	s.print(piece.GetData())
}

// PrintReported prints the part of the reported output that was not printed live.
func (p *UnitPrinter) PrintReported(stdout, stderr []byte) error {
	p.printRest(&p.stdout, stdout)
	p.printRest(&p.stderr, stderr)
	return p.Flush()
}

func (p *UnitPrinter) printRest(s *streamPrinter, whole []byte) {
	if s.offset <= uint64(len(whole)) && bytes.HasSuffix(whole[:s.offset], s.last) {
		whole = whole[s.offset:]
	} else if s.to != nil { // the unit was restarted, or its output was cut
		p.con.Infof("== %s as it was reported, from its start", s.name)
	}
	s.print(whole)
}

// Flush prints any buffered bytes, and returns the first write error.
func (p *UnitPrinter) Flush() error {
	p.stdout.write(p.stdout.held)
	p.stderr.write(p.stderr.held)
	p.stdout.held, p.stderr.held = nil, nil
	return cmp.Or(p.stdout.err, p.stderr.err)
}

// PrintOutput prints the output of a finished run.
func PrintOutput(con *console.Console, r *results.Result, o Streams) error {
	stdout, stdoutErr := r.Data().Stdout.Bytes()
	stderr, stderrErr := r.Data().Stderr.Bytes()
	printer := NewUnitPrinter(con, o)
	printer.stderr.print(stderr)
	printer.stdout.print(stdout)
	return errors.Join(stdoutErr, stderrErr, printer.Flush())
}
