package rpc

import (
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // which is wrapped
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"idlegrid/jobs"
)

const (
	// maxParts bounds the messages in a message. An empty one has two bytes on the wire and takes some hundred in memory,
	// before anybody has looked at who sent it: without a bound the largest request would take 200 MB. The most that is
	// honest are the accounts of a year of a hundred people, with two in some 70 bytes.
	maxParts = 128 << 10
	// smallMessage is the size up to which parts are not counted, in bytes.
	smallMessage = 2 * maxParts
)

// codec is gRPC's own for protocol buffers, with a bound of what a message takes in memory and with fewer copies of blobs.
type codec struct{ encoding.CodecV2 }

func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if unmarshalChunk(data, v) {
		return nil
	}
	m, ok := v.(proto.Message)
	if !ok || data.Len() <= smallMessage {
		return c.CodecV2.Unmarshal(data, v)
	}
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	if countParts(whole.ReadOnlyData(), m.ProtoReflect().Descriptor(), maxParts) < 0 {
		return jobs.Errorf(jobs.Invalid, "%s has more than %d parts", m.ProtoReflect().Descriptor().Name(), maxParts)
	}
	return c.CodecV2.Unmarshal(mem.BufferSlice{whole}, v)
}

// countParts returns how many more messages may follow after those in a message; below zero: these are too many. Of what is
// malformed it counts what comes before: decoding ends there, too.
func countParts(b []byte, of protoreflect.MessageDescriptor, left int) int {
	for len(b) > 0 && left >= 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return left
		}
		b = b[n:]
		if n = protowire.ConsumeFieldValue(number, kind, b); n < 0 {
			return left
		}
		if f := of.Fields().ByNumber(number); kind == protowire.BytesType && f != nil && f.Message() != nil {
			inner, _ := protowire.ConsumeBytes(b)
			left = countParts(inner, f.Message(), left-1)
		}
		b = b[n:]
	}
	return left
}
