package rpc

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	gridv1 "idlegrid/proto/grid/v1"
)

// fragments splits a message as HTTP/2 frames may, also within the length of its first field.
func fragments(encoded []byte) (parts mem.BufferSlice) {
	cut := min(2, len(encoded))
	parts = append(parts, mem.SliceBuffer(encoded[:cut]))
	for part := range slices.Chunk(encoded[cut:], tlsRecord) {
		parts = append(parts, mem.SliceBuffer(part))
	}
	return parts
}

func TestChunksAreCodedLikeOtherMessages(t *testing.T) {
	c := codec{encoding.GetCodecV2("proto")}
	for _, size := range []int{0, 1, 200, minChunkMessage, 256 << 10, maxChunkMessage} {
		data := bytes.Repeat([]byte("chunk"), size)[:size]
		for _, pair := range [][2]proto.Message{
			{&gridv1.GetReply{Data: data}, &gridv1.GetReply{Data: []byte("earlier")}},
			{&gridv1.PutRequest{Data: data}, &gridv1.PutRequest{Header: &gridv1.PutHeader{}}},
			{&gridv1.GetReply{Zstd: data}, &gridv1.GetReply{Data: []byte("earlier")}},
			{&gridv1.GetReply{Data: data}, &gridv1.GetReply{Zstd: []byte("earlier")}},
			{&gridv1.PutRequest{Zstd: data}, &gridv1.PutRequest{Data: []byte("earlier")}},
			{&gridv1.PutRequest{Zstd: data, Data: data}, &gridv1.PutRequest{}},
			{&gridv1.PutRequest{Data: data, Header: &gridv1.PutHeader{Unit: 1}}, &gridv1.PutRequest{}},
		} {
			sent, received := pair[0], pair[1]
			want, wantErr := proto.Marshal(sent)
			got, err := c.Marshal(sent)
			if err != nil || wantErr != nil || !bytes.Equal(got.Materialize(), want) {
				t.Fatalf("%T of %d bytes is encoded differently: %v, %v", sent, size, err, wantErr)
			}
			got.Free()
			if err := c.Unmarshal(fragments(want), received); err != nil || !proto.Equal(sent, received) {
				t.Errorf("%T of %d bytes is decoded differently: %v", sent, size, err)
			}
			if size > 0 && c.Unmarshal(fragments(want[:len(want)-1]), received) == nil {
				t.Errorf("a truncated %T of %d bytes is accepted", sent, size)
			}
		}
	}
}

func TestChunksReuseTheReceiversBuffer(t *testing.T) {
	buffer := make([]byte, 3)
	encoded, err := proto.Marshal(&gridv1.GetReply{Data: []byte("new")})
	if err != nil || !unmarshalChunk(fragments(encoded), &gridv1.GetReply{Data: buffer}) || string(buffer) != "new" {
		t.Errorf("the buffer has %q: %v", buffer, err)
	}
}
