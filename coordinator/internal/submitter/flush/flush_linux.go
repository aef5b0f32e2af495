package flush

import (
	"os"

	"golang.org/x/sys/unix"
)

func native() Method {
	return Method{File: (*os.File).Sync, FileSystem: systemCall("syncfs", unix.Syncfs)}
}
