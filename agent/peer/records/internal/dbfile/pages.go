package dbfile

import "go.etcd.io/bbolt"

// LookupBytes is the argument of CountMapped for an access at a random key, which reads a whole page.
const LookupBytes = 2 << 10

// CountMapped counts an access to a value, and releases the file's mapped pages when they may have grown large. Otherwise reading
// all records would leave the whole file in this process's resident memory.
func (d *DB) CountMapped(tx *bbolt.Tx, bytes int) error {
	const (
		most = 8 << 20
		// The system maps this much around each page that is read. A page holds about 2 kB of entries, and the next page of a scan
		// can be anywhere in the file.
		aroundPage   = 64 << 10
		keyAndHeader = 100
	)
	if d.mapped.Add(int64(bytes+min(aroundPage, (bytes+keyAndHeader)*aroundPage/LookupBytes))) < most {
		return nil
	}
	d.mapped.Store(0)
	return releasePages(tx)
}

// ReleasePages removes the file's mapped pages from this process's resident memory.
func (d *DB) ReleasePages() error { return d.View(releasePages) }
