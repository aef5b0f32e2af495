package dbfile

import "golang.org/x/sys/windows"

// badSectorErrors mean that the disk has lost a part of a file. Other errors, such as a backup program's lock, pass with time.
var badSectorErrors = []error{
	windows.ERROR_CRC, windows.ERROR_SECTOR_NOT_FOUND, windows.ERROR_READ_FAULT, windows.ERROR_IO_DEVICE,
	windows.ERROR_DEVICE_HARDWARE_ERROR, windows.ERROR_DATA_CHECKSUM_ERROR, windows.ERROR_FILE_CORRUPT,
}
