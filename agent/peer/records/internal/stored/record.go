package stored

import (
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// Record is a signed record. A report also has the holders' receipts for its pack.
type Record struct {
	Envelope record.Envelope
	Receipts []record.Envelope
}

// Entry is a record with its key.
type Entry struct {
	Key Key
	Record
}

// ToProto returns the record as the file and the protocol have it.
func (r Record) ToProto() *gridv1.Record {
	return &gridv1.Record{Envelope: r.Envelope.ToProto(), Receipts: lists.Map(r.Receipts, record.Envelope.ToProto)}
}

// FromProto is the inverse of ToProto.
func FromProto(p *gridv1.Record) (r Record, err error) {
	if r.Envelope, err = record.FromProto(p.GetEnvelope()); err != nil {
		return Record{}, err
	}
	if r.Receipts, err = lists.TryMap(p.GetReceipts(), record.FromProto); err != nil {
		return Record{}, err
	}
	return r, nil
}

// Decode decodes a stored value. The result shares no memory with it.
func Decode(value []byte) (r Record, err error) {
	var p gridv1.Record
	if err = proto.Unmarshal(value, &p); err == nil {
		r, err = FromProto(&p)
	}
	if err != nil {
		return Record{}, jobs.Errorf(jobs.Corrupt, "read a stored record: %w", err)
	}
	return r, nil
}

// Undecodable returns the error for a record that matches its ID, but whose payload this program rejects. The file is not damaged.
func Undecodable(k Key, cause error) error {
	return jobs.WithHint(jobs.Errorf(jobs.Internal, "record %s of job %s is intact, but this release cannot decode it: %w", k.ID(), k.Job().Short(), cause),
		"run the release that wrote it, or move records.db away to recover the records from peers; a coordinator then needs its backup")
}
