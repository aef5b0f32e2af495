package results

import (
	"encoding/base32"

	"idlegrid/jobs"
)

// exportTempName returns the name of a file that is being exported from this folder. It is the same in every export, so that the
// next one removes the partial file of a killed process. The folder's lock keeps two processes from using it at once.
func (f *Folder) exportTempName() string {
	const length = 26 // as durable.IsLeftOver expects
	digest := jobs.DigestOf([]byte(f.job.ID.String() + f.dir))
	return ".tmp-" + base32.StdEncoding.EncodeToString(digest[:])[:length]
}
