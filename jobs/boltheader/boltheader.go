// Package boltheader tells a damaged bbolt file from one that cannot be opened at the moment.
package boltheader

import (
	"errors"
	"strings"

	bolterrors "go.etcd.io/bbolt/errors"
)

// IsDamaged reports whether an error of bbolt.Open rejects the file's content. The errors are listed, because bbolt returns some errors
// of the system as plain text, such as that of a full disk on Windows. It has no error value for a truncated header.
func IsDamaged(err error) bool {
	return errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) || errors.Is(err, bolterrors.ErrVersionMismatch) ||
		err != nil && strings.HasPrefix(err.Error(), "file size too small")
}
