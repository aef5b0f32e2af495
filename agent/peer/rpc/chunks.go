package rpc

import (
	"slices"
	"sync"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	gridv1 "idlegrid/proto/grid/v1"
)

// Blobs travel in messages with up to 256 KiB of data. For each message above 32 KiB, gRPC's own codec clears a buffer of 1 MiB
// at both ends, and the receiver allocates the data again. That takes more CPU time than the encryption.
const (
	minChunkMessage = 32 << 10
	maxChunkMessage = 257 << 10
)

// The numbers of the fields that hold a chunk.
const (
	getReplyData   protowire.Number = 1
	putRequestData protowire.Number = 2
	zstdData       protowire.Number = 3 // in both messages
)

// chunkPool is a mem.BufferPool for up to maxChunkMessage bytes. Its buffers are not cleared.
type chunkPool struct{ pool sync.Pool }

var chunkBuffers chunkPool

func (p *chunkPool) Get(length int) *[]byte {
	buffer, ok := p.pool.Get().(*[]byte)
	if !ok {
		buffer = new(make([]byte, maxChunkMessage))
	}
	*buffer = (*buffer)[:length]
	return buffer
}

func (p *chunkPool) Put(buffer *[]byte) { p.pool.Put(buffer) }

// frameSize is the most data in an HTTP/2 frame of gRPC.
const frameSize = 16 << 10

// framePool is gRPC's own pool of buffers, but does not clear those for full frames, in which blobs arrive.
type framePool struct{ frames sync.Pool }

var frameBuffers framePool

func (p *framePool) Get(length int) *[]byte {
	if length != frameSize {
		return mem.DefaultBufferPool().Get(length)
	}
	buffer, ok := p.frames.Get().(*[]byte)
	if !ok {
		buffer = new(make([]byte, frameSize, frameSize+1)) // The capacity identifies it.
	}
	*buffer = (*buffer)[:frameSize]
	return buffer
}

func (p *framePool) Put(buffer *[]byte) {
	if cap(*buffer) == frameSize+1 {
		p.frames.Put(buffer)
	} else {
		mem.DefaultBufferPool().Put(buffer)
	}
}

// Marshal encodes the chunks of blobs into pooled buffers.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch v.(type) {
	case *gridv1.GetReply, *gridv1.PutRequest:
		m := v.(proto.Message)
		if size := proto.Size(m); size > minChunkMessage && size <= maxChunkMessage {
			buffer := chunkBuffers.Get(size)
			if _, err := (proto.MarshalOptions{}).MarshalAppend((*buffer)[:0], m); err != nil {
				return nil, err
			}
			return mem.BufferSlice{mem.NewBuffer(buffer, &chunkBuffers)}, nil
		}
	}
	return c.CodecV2.Marshal(v)
}

// unmarshalChunk decodes a message that has nothing but a blob's plain or compressed data, and reports whether it was one. Either
// kind overwrites the plain data that v has, so a receiver that passes a buffer there needs no new one.
func unmarshalChunk(encoded mem.BufferSlice, v any) (ok bool) {
	var data, zstd []byte
	switch m := v.(type) {
	case *gridv1.GetReply:
		if data, zstd, ok = onlyChunk(encoded, getReplyData, m.GetData()); ok {
			m.Reset()
			m.Data, m.Zstd = data, zstd
		}
	case *gridv1.PutRequest:
		if data, zstd, ok = onlyChunk(encoded, putRequestData, m.GetData()); ok {
			m.Reset()
			m.Data, m.Zstd = data, zstd
		}
	}
	return ok
}

func onlyChunk(encoded mem.BufferSlice, dataField protowire.Number, buffer []byte) (data, zstd []byte, ok bool) {
	if data, ok = onlyField(encoded, dataField, buffer); !ok {
		zstd, ok = onlyField(encoded, zstdData, buffer)
	}
	return data, zstd, ok
}

// onlyField copies a field of bytes into buffer, which it may replace, if the encoded message consists of that field.
func onlyField(encoded mem.BufferSlice, field protowire.Number, buffer []byte) (data []byte, ok bool) {
	var start [16]byte
	head := start[:encoded.CopyTo(start[:])]
	number, kind, tagSize := protowire.ConsumeTag(head)
	if tagSize < 0 || number != field || kind != protowire.BytesType {
		return nil, false
	}
	size, lengthSize := protowire.ConsumeVarint(head[tagSize:])
	skip := tagSize + lengthSize
	if lengthSize < 0 || size != uint64(encoded.Len()-skip) {
		return nil, false
	}
	data = slices.Grow(buffer[:0], int(size))
	for _, part := range encoded {
		skipped := min(skip, part.Len())
		data, skip = append(data, part.ReadOnlyData()[skipped:]...), skip-skipped
	}
	return data, true
}
