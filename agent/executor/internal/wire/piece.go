package wire

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	gridv1 "idlegrid/proto/grid/v1"
)

// The field numbers of ExecutorReply and OutFile.
const (
	replyFile protowire.Number = 4
	filePath  protowire.Number = 1
	fileData  protowire.Number = 2
)

// decodeFilePiece decodes a reply with a piece of a file, and reports whether it was one. Unlike proto.Unmarshal, it leaves the
// data in the frame instead of allocating a copy.
func decodeFilePiece(frame []byte, reply *gridv1.ExecutorReply) bool {
	file, rest, ok := cutField(frame, replyFile)
	if !ok || len(rest) > 0 {
		return false
	}
	path, rest, hasPath := cutField(file, filePath)
	data, rest, hasData := cutField(rest, fileData)
	if !hasPath || !hasData || len(rest) > 0 || !utf8.Valid(path) {
		return false
	}
	reply.Reset()
	reply.Reply = &gridv1.ExecutorReply_File{File: &gridv1.OutFile{Path: string(path), Data: data}}
	return true
}

// cutField splits off the first field of a message, if it is the wanted field of bytes.
func cutField(message []byte, want protowire.Number) (value, rest []byte, ok bool) {
	number, kind, tagSize := protowire.ConsumeTag(message)
	if tagSize < 0 || number != want || kind != protowire.BytesType {
		return nil, nil, false
	}
	value, size := protowire.ConsumeBytes(message[tagSize:])
	if size < 0 {
		return nil, nil, false
	}
	return value, message[tagSize+size:], true
}
