package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	gridv1 "idlegrid/proto/grid/v1"
)

// Paths that only PID 1 can open: privateDir has mode 0 on a read-only file system.
const (
	privateDir  = "/.sandbox"
	stagedDir   = privateDir + "/" + stagedPart
	writableDir = privateDir + "/" + writablePart
)

const (
	sharedMemoryDir = "/dev/shm"
	terminalsDir    = "/dev/pts"
	hostname        = "sandbox"
)

// maxTerminals limits the pseudo-terminals of a sandbox. All sandboxes and containers of a machine share about 3,000.
const maxTerminals = 64

// Attributes of bind mounts.
const (
	writable = unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV
	readOnly = writable | unix.MOUNT_ATTR_RDONLY
	device   = unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_RDONLY // the device can be written, but not its mode or owner
)

// systemPaths are globs of what units see of the machine: installed programs, and the settings without which they do not
// start.
var systemPaths = []string{
	"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/sys/devices/system/cpu",
	"/etc/alternatives", "/etc/ld.so.cache", "/etc/ld-musl-*", "/etc/os-release", "/etc/mime.types", "/etc/fonts",
	"/etc/R", "/etc/java", "/etc/java-*", "/etc/ImageMagick-*", "/etc/matplotlibrc", "/etc/octave.conf", "/etc/crypto-policies",
}

var generatedFiles = map[string]string{
	"/etc/passwd":        fmt.Sprintf("grid:x:%d:%d:grid:%s:/bin/sh\n", userID, userID, HomeDir),
	"/etc/group":         fmt.Sprintf("grid:x:%d:\n", userID),
	"/etc/hosts":         "127.0.0.1 localhost " + hostname + "\n::1 localhost\n",
	"/etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
}

var generatedLinks = map[string]string{
	"/dev/fd": "/proc/self/fd", "/dev/stdin": "fd/0", "/dev/stdout": "fd/1", "/dev/stderr": "fd/2", "/var/tmp": TempDir,
	"/dev/ptmx": "pts/ptmx",
}

// rootBuilder fills a new root file system. After an error it does nothing more.
type rootBuilder struct {
	root string
	err  error
}

// enterRoot builds the file system that units see and makes it the root. The machine's other files are unreachable afterwards.
func enterRoot(l *gridv1.ExecutorLoad) error {
	unix.Umask(0o022)
	folder := l.GetSandbox().GetFolder()
	b := &rootBuilder{root: filepath.Join(folder, "root")}
	b.mount("tmpfs", "/", unix.MS_NODEV, "mode=755")
	b.addSystem()
	b.addProc()
	b.addPythonFiles()
	b.mount("tmpfs", sharedMemoryDir, unix.MS_NODEV, fmt.Sprintf("mode=755,size=%d,nr_inodes=%d", l.GetMemoryBytes(), maxScratchFiles))
	// A new devpts has none of the machine's terminals. It is read-only so that a unit cannot change its modes for later units.
	b.mount("devpts", terminalsDir, unix.MS_RDONLY|unix.MS_NOEXEC, fmt.Sprintf("mode=600,ptmxmode=666,max=%d", maxTerminals))
	b.bind(filepath.Join(folder, stagedPart), stagedDir, readOnly)
	b.bind(filepath.Join(folder, stagedPart, inputsPart), InputDir, readOnly)
	b.bind(filepath.Join(folder, writablePart), writableDir, writable)
	for dir, attributes := range map[string]uint64{
		OutputDir: writable, TempDir: writable, HomeDir: writable, CheckpointDir: writable, filepath.Dir(StopFile): readOnly,
	} {
		b.create(writableDir+dir, makeFolder)
		b.bind(b.root+writableDir+dir, dir, attributes)
	}
	if env := l.GetSandbox().GetEnvironment(); l.GetSandbox().GetInstall() {
		b.bind(env, EnvironmentDir, writable)
	} else if env != "" {
		b.bind(env, EnvironmentDir, readOnly)
	}
	b.addWorkDir(cmp.Or(l.GetSandbox().GetAbsolutePath(), WorkDir))
	b.create(privateDir, func(path string) error { return os.Chmod(path, 0) })
	if b.err != nil {
		return b.err
	}
	return pivot(b.root)
}

// addWorkDir creates the mount point of the working directory, for a path that manifest.CanMountAt accepts. Its parents are read-only
// even below a temporary folder. Otherwise a unit could replace one by a link, and so have something else unmounted.
func (b *rootBuilder) addWorkDir(dir string) {
	const parents = privateDir + "/parents"
	for _, temporary := range []string{TempDir, sharedMemoryDir} {
		if first := firstBelow(temporary, dir); first != "" {
			b.create(parents+dir, makeFolder)
			b.bind(filepath.Join(b.root, parents, temporary, first), filepath.Join(temporary, first), readOnly)
		}
	}
	if b.create(dir, makeFolder); !strings.HasPrefix(dir+"/", WorkDir+"/") {
		b.link(WorkDir, dir)
	}
}

// firstBelow returns the entry of a folder that is or contains a path, or "".
func firstBelow(folder, path string) string {
	rest, isBelow := strings.CutPrefix(path, folder+"/")
	if !isBelow {
		return ""
	}
	first, _, _ := strings.Cut(rest, "/")
	return first
}

func (b *rootBuilder) addSystem() {
	for _, pattern := range systemPaths {
		paths, err := filepath.Glob(pattern)
		b.err = errors.Join(b.err, err)
		for _, path := range paths {
			if target, err := os.Readlink(path); err == nil {
				b.link(path, target)
			} else {
				b.bind(path, path, readOnly)
			}
		}
	}
	// /dev/tty is the controlling terminal of the process that opens it. A sandbox starts in a new session, which has none.
	for _, name := range []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"} {
		b.bind(name, name, device)
	}
	for name, text := range generatedFiles {
		b.create(name, func(path string) error { return os.WriteFile(path, []byte(text), 0o600) })
	}
	for name, target := range generatedLinks {
		b.link(name, target)
	}
}

// publicProc lists the entries of /proc that units see, besides their processes. Of the others, some belong to units where
// the agent runs as root, and some count interrupts, which would show the owner's keystrokes.
var publicProc = []string{"1", "cpuinfo", "filesystems", "loadavg", "meminfo", "sys", "sysvipc", "uptime", "version", "vmstat"}

// addProc mounts /proc read-only, and covers the entries that are not public.
func (b *rootBuilder) addProc() {
	const emptyFolder, statCopy = privateDir + "/empty", privateDir + "/stat"
	b.mount("proc", "/proc", unix.MS_RDONLY|unix.MS_NOEXEC|unix.MS_NODEV, "")
	b.create(emptyFolder, makeFolder)
	// Libraries read the processors and the boot time from stat, which also counts interrupts.
	b.create(statCopy, func(path string) error {
		stat, err := os.ReadFile(b.root + "/proc/stat")
		return errors.Join(err, os.WriteFile(path, stat, 0o444)) //nolint:gosec // Units must be able to read it.
	})
	if b.err != nil {
		return
	}
	var entries []fs.DirEntry
	entries, b.err = os.ReadDir(b.root + "/proc")
	for _, e := range entries {
		cover := os.DevNull
		switch {
		case e.Type() == fs.ModeSymlink || slices.Contains(publicProc, e.Name()):
			continue
		case e.IsDir():
			cover = b.root + emptyFolder
		case e.Name() == "stat":
			cover = b.root + statCopy
		}
		b.err = errors.Join(b.err, bind(cover, b.root+"/proc/"+e.Name(), device))
	}
}

// create calls do with the current path of name, after creating the folders above it.
func (b *rootBuilder) create(name string, do func(path string) error) {
	path := filepath.Join(b.root, name)
	if b.err == nil {
		b.err = makeFolder(filepath.Dir(path))
	}
	if b.err == nil {
		b.err = do(path)
	}
}

func (b *rootBuilder) link(name, target string) {
	b.create(name, func(path string) error { return os.Symlink(target, path) })
}

func (b *rootBuilder) mount(kind, name string, flags uintptr, options string) {
	b.create(name, makeFolder)
	b.create(name, func(path string) error {
		return os.NewSyscallError("mount "+name, unix.Mount(kind, path, kind, flags|unix.MS_NOSUID, options))
	})
}

func (b *rootBuilder) bind(source, name string, attributes uint64) {
	b.create(name, func(path string) error {
		info, err := os.Stat(source)
		if err != nil {
			return err
		}
		if info.IsDir() {
			err = makeFolder(path)
		} else {
			err = os.WriteFile(path, nil, 0o600)
		}
		if err != nil {
			return err
		}
		return bind(source, path, attributes)
	})
}

// folderMode is the mode of the folders that a unit is given.
const folderMode = 0o755

func makeFolder(path string) error { return os.MkdirAll(path, folderMode) } //nolint:gosec // Units expect the usual mode.

func bind(source, target string, attributes uint64) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("mount %s: %w", source, err)
	}
	if err := unix.MountSetattr(unix.AT_FDCWD, target, unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: attributes}); err != nil {
		return fmt.Errorf("restrict the mount of %s: %w", source, err)
	}
	return nil
}

func pivot(root string) error {
	if err := unix.MountSetattr(unix.AT_FDCWD, root, 0, &unix.MountAttr{Attr_set: readOnly}); err != nil {
		return fmt.Errorf("make the root read-only: %w", err)
	}
	if err := os.Chdir(root); err != nil {
		return err
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return fmt.Errorf("change the root: %w", err)
	}
	if err := unix.Unmount(".", unix.MNT_DETACH); err != nil {
		return fmt.Errorf("detach the old root: %w", err)
	}
	return os.Chdir("/")
}

// startLoopback names the sandbox and lets its processes connect to each other.
func startLoopback() error {
	if err := unix.Sethostname([]byte(hostname)); err != nil {
		return fmt.Errorf("set the host name: %w", err)
	}
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open a socket: %w", err)
	}
	request.SetUint16(unix.IFF_UP)
	return errors.Join(os.NewSyscallError("start the loopback interface", unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)), unix.Close(socket))
}
