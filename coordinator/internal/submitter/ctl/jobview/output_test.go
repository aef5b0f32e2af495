package jobview

import (
	"bytes"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestReportContinuesLiveOutput(t *testing.T) {
	piece := func(run, offset uint64, data string) *gridv1.OutputReply {
		return &gridv1.OutputReply{Run: run, Stdout: &gridv1.OutputPiece{Offset: offset, Data: []byte(data)}}
	}
	for want, live := range map[string][]*gridv1.OutputReply{
		"abcde": {piece(1, 0, "a"), piece(1, 1, "bc")},
		"a== skipped 2 bytes of standard output\nde":                         {piece(1, 0, "a"), piece(1, 3, "d")},
		"xy== the unit was started again\nabcde":                             {piece(1, 0, "xy"), piece(2, 0, "a")},
		"xy== standard output as it was reported, from its start\nabcde":     {piece(1, 0, "xy")},
		"abcdef== standard output as it was reported, from its start\nabcde": {piece(1, 0, "abcdef")},
	} {
		var out bytes.Buffer
		p := NewUnitPrinter(&console.Console{Stdout: &out, Stderr: &out}, Streams{})
		for _, reply := range live {
			if err := p.PrintLive(reply); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.PrintReported([]byte("abcde"), nil); err != nil || out.String() != want {
			t.Errorf("printed %q, want %q: %v", &out, want, err)
		}
	}
}

func TestSplitIncomplete(t *testing.T) {
	for text, want := range map[string]string{"": "", "aä€": "", "a\r\n": "", "a\r": "\r", "ä\xe2\x82": "\xe2\x82", "\xff": ""} {
		if complete, rest := splitIncomplete([]byte(text)); string(rest) != want || string(complete)+want != text {
			t.Errorf("%q: %q and %q", text, complete, rest)
		}
	}
}
