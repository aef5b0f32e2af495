package selftest

import (
	"crypto/rand"
	"os"

	"golang.org/x/sys/windows"
)

const programFile = `Scripts/` + program + ".exe"

const prepareSandbox = "none is needed for Python; for R and Node, an administrator can try `gridagent prepare-sandbox`, " +
	"which changes system access lists and is experimental, and then restart the agent"

// Remedies has the advice for each failed check.
var Remedies = map[string]string{
	Install:    "make sure that the state folder's disk has free space, and that the virus scanner does not remove files from that folder",
	Activation: "make sure that no other program changes files in the state folder",
	Scripts: "none is needed for Python, numpy, pandas and SciPy; the likely cause is that cmd.exe refuses batch files in an AppContainer, " +
		"which may not list the parent folders, and there is no known remedy; if the error names a policy, allow cmd.exe and batch files " +
		"in the state folder in AppLocker or App Control, and restart the agent",
	ChildProcess: "allow programs in the state folder in AppLocker, App Control and the virus scanner",
	NullDevice:   prepareSandbox,
	Pipe:         "allow AppContainers to use their own pipes and loopback in the security software; multiprocessing and asyncio need them",
	Paths:        prepareSandbox,
}

var scriptFiles = map[string][]byte{
	"Scripts/." + program + "-post-link.bat":   []byte(`@echo linked>"%PREFIX%\` + linkedFile + "\"\r\n"),
	"etc/conda/activate.d/" + program + ".bat": []byte("@set " + activatedVariable + "=" + activatedValue + "\r\n"),
}

// programCode returns a copy of this program, because virus scanners distrust generated executables and copies of Windows' own.
func programCode() ([]byte, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return os.ReadFile(self)
}

// checkNamedPipe uses the only namespace in which an AppContainer may create pipes.
func checkNamedPipe() error {
	const bufferSize = 512
	name := `\\.\pipe\LOCAL\` + program + rand.Text()
	handle, err := windows.CreateNamedPipe(windows.StringToUTF16Ptr(name), windows.PIPE_ACCESS_DUPLEX, 0, 1, bufferSize, bufferSize, 0, nil)
	if err != nil {
		return err
	}
	server := os.NewFile(uintptr(handle), name)
	defer server.Close()
	client, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer client.Close()
	return sendByte(client, server)
}

func checkPathOf(f *os.File) error {
	path := make([]uint16, windows.MAX_LONG_PATH)
	_, err := windows.GetFinalPathNameByHandle(windows.Handle(f.Fd()), &path[0], uint32(len(path)), 0)
	return err
}
