package guestfs

import (
	"io"
	"io/fs"
	"strings"

	experimentalsys "github.com/tetratelabs/wazero/experimental/sys"
	"github.com/tetratelabs/wazero/sys"
)

const (
	devDev = 3
	// deviceMode is not that of a character device, which wasi-libc would take for a terminal.
	deviceMode = fs.ModeDevice | 0o666
)

// Dev is /dev, with null, stdin, stdout and stderr.
type Dev struct {
	experimentalsys.UnimplementedFS

	session *Session
	devices []device // sorted by name
	opened  bool     // the root, by wazero
}

type device struct {
	name   string
	ino    uint64
	reader io.Reader
	writer io.Writer
}

// NewDev returns /dev for a guest with the given standard streams.
func NewDev(s *Session, stdin io.Reader, stdout, stderr io.Writer) *Dev {
	empty := strings.NewReader("")
	return &Dev{session: s, devices: []device{
		{"null", 2, empty, io.Discard}, {"stderr", 3, empty, stderr}, {"stdin", 4, stdin, io.Discard}, {"stdout", 5, empty, stdout},
	}}
}

// find returns a nil device for the directory itself.
func (d *Dev) find(name string) (*device, sys.Stat_t, experimentalsys.Errno) {
	d.session.tick()
	if name = clean(name); name == "" {
		return nil, stat(devDev, 1, inDirMode, 0), 0
	}
	for i, device := range d.devices {
		if device.name == name {
			return &d.devices[i], stat(devDev, device.ino, deviceMode, 0), 0
		}
	}
	return nil, sys.Stat_t{}, experimentalsys.ENOENT
}

func (d *Dev) list() (entries []experimentalsys.Dirent) {
	for _, device := range d.devices {
		entries = append(entries, experimentalsys.Dirent{Ino: device.ino, Name: device.name, Type: deviceMode.Type()})
	}
	return entries
}

// Stat returns the status of a device or of the directory.
func (d *Dev) Stat(name string) (sys.Stat_t, experimentalsys.Errno) {
	_, status, errno := d.find(name)
	return status, errno
}

// Lstat is Stat: there are no links.
func (d *Dev) Lstat(name string) (sys.Stat_t, experimentalsys.Errno) { return d.Stat(name) }

// OpenFile opens a device or the directory.
func (d *Dev) OpenFile(name string, _ experimentalsys.Oflag, _ fs.FileMode) (experimentalsys.File, experimentalsys.Errno) {
	device, status, errno := d.find(name)
	if errno != 0 {
		return nil, errno
	}
	if device == nil {
		return d.session.openDir(firstTime(&d.opened), status, d.list)
	}
	if errno := d.session.acquire(); errno != 0 {
		return nil, errno
	}
	return &deviceFile{device: device, session: d.session, stat: status}, 0
}

type deviceFile struct {
	experimentalsys.UnimplementedFile
	*device

	session *Session
	stat    sys.Stat_t
	closed  bool
}

// Stat returns the device's status.
func (f *deviceFile) Stat() (sys.Stat_t, experimentalsys.Errno) { return f.stat, 0 }

// Read reads from the device.
func (f *deviceFile) Read(buf []byte) (int, experimentalsys.Errno) {
	f.session.tick()
	n, err := f.reader.Read(buf)
	return n, experimentalsys.UnwrapOSError(err)
}

// Write writes to the device.
func (f *deviceFile) Write(buf []byte) (int, experimentalsys.Errno) {
	f.session.tick()
	n, err := f.writer.Write(buf)
	return n, experimentalsys.UnwrapOSError(err)
}

// Seek succeeds only on /dev/null, where it has no effect.
func (f *deviceFile) Seek(position, int) (int64, experimentalsys.Errno) {
	if f.name != "null" {
		return 0, experimentalsys.ENOSYS
	}
	return 0, 0
}

// Close ends the use of the device.
func (f *deviceFile) Close() experimentalsys.Errno {
	if firstTime(&f.closed) {
		f.session.release()
	}
	return 0
}
