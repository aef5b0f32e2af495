package blobs

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"idlegrid/jobs"
)

// maxEncoding is how many transfers may use or wait for the encoder. Further ones send plain chunks, so that the encoder never limits
// a peer that serves many others.
const maxEncoding = 8

var errMalformedChunk = errors.New("a compressed chunk is malformed")

// A process has one encoder and one decoder, which bounds their memory to about 2 MiB and each of them to one core. Both are created
// at their first use.
var (
	encoder chunkEncoder
	decoder = sync.OnceValues(func() (*zstd.Decoder, error) {
		return zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(chunkSize), zstd.WithDecodeAllCapLimit(true))
	})
)

type chunkEncoder struct {
	users atomic.Int32

	mu     sync.Mutex // guards the fields below
	zstd   *zstd.Encoder
	output []byte
}

// compress overwrites data with its compressed form, so that a transfer needs no second buffer. It returns a plain chunk if data does
// not shrink, or if the encoder is overloaded.
func (e *chunkEncoder) compress(data []byte) (_ chunk, err error) {
	defer e.users.Add(-1)
	if e.users.Add(1) > maxEncoding {
		return chunk{data: data}, nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.zstd == nil {
		e.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(chunkSize), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false)) // The blob has a digest.
		if err != nil {
			return chunk{}, err
		}
	}
	if e.output = e.zstd.EncodeAll(data, e.output[:0]); len(e.output) >= len(data) {
		return chunk{data: data}, nil
	}
	return chunk{zstd: data[:copy(data, e.output)]}, nil
}

// decompress decodes a compressed chunk into buffer. A chunk that is not smaller than its content is malformed too, so that
// a transfer never takes more bytes than a plain one.
func decompress(compressed []byte, buffer *[chunkSize]byte) ([]byte, error) {
	d, err := decoder()
	if err != nil {
		return nil, err
	}
	data, err := d.DecodeAll(compressed, buffer[:0])
	if err != nil {
		return nil, jobs.Errorf(jobs.Corrupt, "%w: %w", errMalformedChunk, err)
	}
	if len(data) <= len(compressed) {
		return nil, jobs.Errorf(jobs.Corrupt, "%w: its %d bytes hold only %d", errMalformedChunk, len(compressed), len(data))
	}
	return data, nil
}
