package results

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// Row is what units.json says of a unit.
type Row struct {
	Unit   uint64
	Status ledger.Status
	Reason string      // why it failed; may be empty
	Digest jobs.Digest // of its outcome; zero where its folder has none

	// Reason is for people. Decisions use the fields below, which units.json omits.
	Failure jobs.Failure
	Absence Absence
}

// Absence is why a unit's result is unavailable. It is zero for causes that need no special treatment.
type Absence uint8

// The causes of an unavailable result.
const (
	Evicted      Absence = iota + 1 // the agents deleted it after an earlier download
	MaybeEvicted                    // likewise, but unreachable agents may still have it
	Stale                           // it was reused and is gone or distrusted, so the job must be submitted again
	Lost                            // it is being recomputed
	Offline                         // it is on absent PCs
)

// WithFailure returns the row with a failure as its reason. The zero Failure changes nothing.
func (r Row) WithFailure(f jobs.Failure) Row {
	if f.Failed() {
		r.Failure, r.Reason = f, f.String()
	}
	return r
}

// Unavailable reports whether the unit has a result that could not be fetched or written. An open unit with a digest has
// instead failed and is being retried.
func (r Row) Unavailable() bool {
	return r.Status == ledger.Open && r.Reason != "" && r.Digest.IsZero()
}

// MarshalJSON writes a row as units.json has it.
func (r Row) MarshalJSON() ([]byte, error) { return r.marshal(nil) }

func (r Row) marshal(parameters json.RawMessage) ([]byte, error) {
	digest := ""
	if !r.Digest.IsZero() {
		digest = r.Digest.String()
	}
	return json.Marshal(struct {
		Unit       uint64          `json:"unit"`
		Status     string          `json:"status"`
		Reason     string          `json:"reason"`
		Digest     string          `json:"digest"`
		Parameters json.RawMessage `json:"parameters,omitempty"`
	}{r.Unit, r.Status.String(), r.Reason, digest, parameters})
}

// Note sets the row of one of the job's units. Put does it for what it writes; Note is for units whose folder
// is there already, or that have none. A unit without either is open.
func (f *Folder) Note(row Row) { f.rows.Set(row) }

// Rows returns the folder's own rows, not a copy.
func (f *Folder) Rows() *Rows { return f.rows }

// SetRows continues with the rows that the folder had when it was last open. Call it before Put and Save.
func (f *Folder) SetRows(rows *Rows) { f.rows = rows }

// Save writes units.json. Call it before Combine. After a failed download, call SaveUnfinished instead.
func (f *Folder) Save() error { return f.saveIndex(f.rows) }

func (f *Folder) saveIndex(rows *Rows) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listed = nil
	return durable.WriteStream(f.root, indexFile, filePerm&^0o022, func(w io.Writer) error { return writeIndex(w, rows, f.parameters) })
}

// indexEntry is a row as it is read from units.json.
type indexEntry struct {
	Unit           uint64
	Status, Digest string
	Parameters     orderedObject
}

// eachIndexEntry visits the rows of units.json, without holding them all in memory.
func (f *Folder) eachIndexEntry(visit func(indexEntry) error) error {
	file, err := f.root.Open(indexFile)
	if err != nil {
		return err
	}
	defer file.Close() // It was only read.
	d := json.NewDecoder(bufio.NewReader(file))
	for _, err = d.Token(); err == nil && d.More(); {
		var e indexEntry
		if err = d.Decode(&e); err != nil {
			break
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", indexFile, err)
	}
	return nil
}

// writeIndex writes the content of units.json.
func writeIndex(to io.Writer, rows *Rows, p Parameters) error {
	w := bufio.NewWriter(to)
	for row := range rows.All() {
		line, err := row.marshal(ParametersJSON(p, row.Unit))
		if err != nil {
			return fmt.Errorf("encode %s: %w", indexFile, err)
		}
		if _, err := fmt.Fprintf(w, "%s\n%s", []string{"[", ","}[min(row.Unit, 1)], line); err != nil {
			return err
		}
	}
	_, err := io.WriteString(w, "\n]\n")
	return cmp.Or(err, w.Flush())
}
