package record_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

func boundaryOutcome(r *rand.Rand) record.Outcome {
	data := func() []byte {
		return bytes.Repeat([]byte{byte(r.Uint32())}, []int{0, 0, 1, 5, 127, 128, 16384}[r.IntN(7)])
	}
	o := record.Outcome{ExitCode: []uint32{0, 1, 128, math.MaxUint32}[r.IntN(4)], Stdout: data(), Stderr: data()}
	for _, n := range r.Perm(r.IntN(4)) {
		o.Files = append(o.Files, record.File{Path: fmt.Sprintf("dir/%d", n), Data: data()})
	}
	return o
}

// checkDecodersAgree compares the streaming decoder with the protobuf library.
func checkDecodersAgree(t *testing.T, b []byte) {
	t.Helper()
	var p gridv1.Outcome
	want := proto.Unmarshal(b, &p)
	o := record.Outcome{ExitCode: p.GetExitCode(), Stdout: p.GetStdout(), Stderr: p.GetStderr()}
	for _, f := range p.GetFiles() {
		o.Files = append(o.Files, record.File{Path: f.GetPath(), Data: f.GetData()})
	}
	if want = cmp.Or(want, o.Stream().Check()); want == nil && !bytes.Equal(o.Encode(), b) {
		want = errors.New("not canonical")
	}
	s, err := record.OpenOutcome(bytes.NewReader(b), int64(len(b)))
	if (err == nil) != (want == nil) || err != nil && jobs.KindOf(err) != jobs.Invalid {
		t.Fatalf("%.60x: OpenOutcome: %v, protobuf: %v", b, err, want)
	}
	if err != nil {
		return
	}
	if o, err := s.Load(); err != nil || !bytes.Equal(o.Encode(), b) {
		t.Fatalf("%.60x decodes to another outcome: %v", b, err)
	}
}

func TestStreamsMatchTheInMemoryFormat(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		o := boundaryOutcome(r)
		encoded := o.Encode()
		pack := record.StreamPack([]record.UnitContent{{Unit: 7, Digest: o.Digest(), Encoded: o.Stream().Encoded()}})
		header := testenv.Must(pack.Bytes())[:pack.Size-int64(len(encoded))]
		if err := iotest.TestReader(pack.Reader(), append(header, encoded...)); err != nil {
			t.Fatalf("%.200s", err)
		}
		checkDecodersAgree(t, encoded)
		for i := range min(len(encoded), 24) {
			damaged := slices.Clone(encoded)
			damaged[i] ^= 1 << r.IntN(8)
			checkDecodersAgree(t, damaged)
			checkDecodersAgree(t, encoded[:i])
		}
	}
}

func FuzzOpenOutcome(f *testing.F) {
	for _, seed := range []string{"", "\x08\x00", "\x08\x81\x00", "\x1a\x01e\x12\x01o", "\x22\x03\x0a\x01b\x22\x03\x0a\x01a", "\x22\x06\x0a\x01a\x12\x01x"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(checkDecodersAgree)
}

func TestContentOfTheWrongSize(t *testing.T) {
	for _, size := range []int64{3, 5} {
		c := record.BytesContent([]byte("four"))
		c.Size = size
		if _, err := (&record.OutcomeStream{Stdout: c}).Digest(); jobs.KindOf(err) != jobs.Corrupt {
			t.Errorf("4 bytes announced as %d: %v", size, err)
		}
	}
}

func TestStreamedOutcomeLimit(t *testing.T) {
	for size, fits := range map[int64]bool{1000 << 20: true, record.MaxStreamedOutcome: false, math.MaxInt64: false} {
		s := record.OutcomeStream{Files: []record.StreamFile{{Path: "big", Content: record.Content{Size: size}}}}
		if err := s.Check(); (err == nil) != fits {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
