package wire

import (
	"testing"

	"google.golang.org/protobuf/proto"

	gridv1 "idlegrid/proto/grid/v1"
)

func FuzzFilePieceDecodesLikeProtobuf(f *testing.F) {
	piece, err := proto.Marshal(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_File{File: &gridv1.OutFile{Path: "a/b", Data: []byte("data")}}})
	if err != nil || !decodeFilePiece(piece, new(gridv1.ExecutorReply)) {
		f.Fatalf("a piece of a file is not decoded: %v", err)
	}
	for i := range piece {
		f.Add(piece[:i+1])
		f.Add(append(piece[:i:i], append([]byte{0xff}, piece[i+1:]...)...))
	}
	f.Add(append(piece, piece...))
	f.Fuzz(func(t *testing.T, frame []byte) {
		var got, want gridv1.ExecutorReply
		if decodeFilePiece(frame, &got) && (proto.Unmarshal(frame, &want) != nil || !proto.Equal(&got, &want)) {
			t.Errorf("%x decodes as %v, expected %v", frame, &got, &want)
		}
	})
}
