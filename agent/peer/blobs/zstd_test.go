package blobs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"

	"idlegrid/jobs"
)

// frame compresses data in one call, so that the frame states its size.
func frame(t testing.TB, data []byte) []byte {
	t.Helper()
	e, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	return e.EncodeAll(data, nil)
}

// streamedFrame compresses zeros into a frame that does not state its size.
func streamedFrame(t testing.TB, size, window int) []byte {
	t.Helper()
	var out bytes.Buffer
	e, err := zstd.NewWriter(&out, zstd.WithWindowSize(window))
	if err != nil {
		t.Fatal(err)
	}
	_, err = e.Write(make([]byte, size))
	if err := errors.Join(err, e.Flush(), e.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func malformedChunks(t testing.TB) map[string][]byte {
	t.Helper()
	good, padding := frame(t, make([]byte, 1000)), append([]byte{0x50, 0x2a, 0x4d, 0x18, 0, 4, 0, 0}, make([]byte, 1024)...)
	return map[string][]byte{
		"not a frame":               []byte("plain text"),
		"truncated":                 good[:len(good)-1],
		"one byte too large":        frame(t, make([]byte, chunkSize+1)),
		"too large, without a size": streamedFrame(t, 64<<20, chunkSize),
		"too large together":        bytes.Repeat(frame(t, make([]byte, chunkSize/2)), 3),
		"a large window":            streamedFrame(t, 1000, 64<<20),
		"a stated size of 1 TiB":    {0x28, 0xb5, 0x2f, 0xfd, 0xc0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0},
		"padded":                    slices.Concat(good, padding),
		"only padding":              padding,
	}
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestMalformedChunksAreRefusedCheaply(t *testing.T) {
	for name, compressed := range malformedChunks(t) {
		var err error
		allocated := allocatedBy(func() { _, err = decompress(compressed, new([chunkSize]byte)) })
		if !errors.Is(err, errMalformedChunk) || jobs.KindOf(err) != jobs.Corrupt || allocated > 2<<20 {
			t.Errorf("%s: %v, with %d bytes allocated", name, err, allocated)
		}
	}
}

// FuzzChunk reads the input as a compressed chunk, and also sends it as content.
func FuzzChunk(f *testing.F) {
	for _, compressed := range malformedChunks(f) {
		f.Add(compressed)
	}
	f.Add(frame(f, bytes.Repeat([]byte("2026,1,1,EWR,517\n2026,1,2,JFK,533\n"), 100)))
	f.Add(frame(f, make([]byte, chunkSize)))
	buffer := new([chunkSize]byte)
	f.Fuzz(func(t *testing.T, input []byte) {
		data, err := decompress(input, buffer)
		if err != nil && !errors.Is(err, errMalformedChunk) || err == nil && (len(data) > chunkSize || len(data) <= len(input)) {
			t.Fatalf("%d bytes were decoded to %d: %v", len(input), len(data), err)
		}
		if len(input) == 0 || len(input) > chunkSize {
			return
		}
		c, err := encoder.compress(slices.Clone(input))
		if err != nil {
			t.Fatal(err)
		}
		in := &incoming{buffer: new([chunkSize]byte)}
		if data, err := in.decode(c); err != nil || !bytes.Equal(data, input) || c.wireSize() > len(input) {
			t.Fatalf("%d bytes took %d, and came back as %d: %v", len(input), c.wireSize(), len(data), err)
		}
	})
}

func TestManyTransfersShareOneEncoderAndDecoder(t *testing.T) {
	const transfers = 64
	text, random := make([]byte, chunkSize), rand.New(rand.NewPCG(1, 0))
	for i := range text {
		text[i] = "0123456789,\n"[random.IntN(12)]
	}
	buffers := make([][2][chunkSize]byte, transfers)
	allocated := allocatedBy(func() {
		var group sync.WaitGroup
		for i := range buffers {
			group.Go(func() {
				sent, received := &buffers[i][0], &buffers[i][1]
				c, err := encoder.compress(sent[:copy(sent[:], text)])
				if err == nil && c.zstd != nil {
					c.data, err = decompress(c.zstd, received)
				}
				if err != nil || !bytes.Equal(c.data, text) {
					t.Errorf("the content has changed: %v", err)
				}
			})
		}
		group.Wait()
	})
	if t.Logf("%d bytes allocated", allocated); allocated > 6<<20 {
		t.Errorf("%d transfers allocated %d bytes", transfers, allocated)
	}
}

func TestAnOverloadedEncoderIsSkipped(t *testing.T) {
	var e chunkEncoder
	for users, wantPlain := range map[int32]bool{maxEncoding - 1: false, maxEncoding: true} {
		e.users.Store(users)
		if c, err := e.compress(make([]byte, 1000)); err != nil || (c.zstd == nil) != wantPlain || e.users.Load() != users {
			t.Errorf("beside %d others, the chunk has %d bytes: %v", users, c.wireSize(), err)
		}
	}
}

func TestAChunkIsEitherPlainOrCompressed(t *testing.T) {
	both := chunk{data: []byte("plain"), zstd: frame(t, make([]byte, 1000))}
	in := &incoming{pace: newPace(t.Context(), nil), next: func([]byte) (chunk, error) { return both, nil }}
	if _, err := io.ReadFull(in, make([]byte, 1)); !errors.Is(err, errMalformedChunk) {
		t.Errorf("got %v", err)
	}
}
