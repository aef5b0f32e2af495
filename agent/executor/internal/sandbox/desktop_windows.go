package sandbox

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
)

// With too few rights on its window station and desktop, user32.dll fails to load, and with it Python's ctypes and ssl.
const (
	// stationAccess is WINSTA_ALL_ACCESS without _ACCESSCLIPBOARD, which all sandboxes would share, and _CREATEDESKTOP, with
	// which a unit could use up the desktop heap of all services.
	stationAccess = windows.READ_CONTROL | 0x37f&^(0x4|0x8)
	// desktopAccess is what Windows gives a service on its own desktop: DESKTOP_READOBJECTS, _CREATEWINDOW, _CREATEMENU,
	// _HOOKCONTROL, _ENUMERATE and _WRITEOBJECTS. With _SWITCHDESKTOP, a unit of gridctl could take over the user's screen.
	desktopAccess = windows.READ_CONTROL | 0x1 | 0x2 | 0x4 | 0x8 | 0x40 | 0x80
)

var user32 = windows.NewLazySystemDLL("user32.dll")

// addDesktop creates an invisible desktop for the container, so that its units share none with other programs. Windows deletes it
// when the sandbox has ended.
func (c *container) addDesktop(name string, own *windows.SID) error {
	station, err := c.addStation()
	if err != nil {
		return fmt.Errorf("grant access to the window station: %w", err)
	}
	if err := createDesktop(name, own); err != nil {
		return fmt.Errorf("create a desktop for the sandbox: %w", err)
	}
	c.desktop = station + `\` + name
	return nil
}

// addStation gives access to this process's window station, and returns its name. Only administrators can create another one. A
// service's station is private to its account, and a user's already admits AppContainers.
func (c *container) addStation() (name string, err error) {
	station, _, err := user32.NewProc("GetProcessWindowStation").Call()
	if station == 0 {
		return "", err
	}
	if name, err = userObjectName(station); err != nil {
		return "", err
	}
	var session uint32
	if err := windows.ProcessIdToSessionId(windows.GetCurrentProcessId(), &session); err != nil || session != 0 {
		return name, err
	}
	sid, err := c.addCapability("desktop")
	if err != nil {
		return "", err
	}
	return name, grant(windows.Handle(station), windows.SE_WINDOW_OBJECT, allow(sid, stationAccess, windows.NO_INHERITANCE))
}

// createDesktop admits the system, this account and one container. The desktop gets the container's low integrity level, because
// a process may not write to an object of a higher level whatever the access list says. The handle stays open until this process
// ends.
func createDesktop(name string, container *windows.SID) error {
	account, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	descriptor, err := windows.SecurityDescriptorFromString(
		fmt.Sprintf("D:(A;;%#[1]x;;;SY)(A;;%#[1]x;;;%[2]s)(A;;%#[1]x;;;%[3]s)S:(ML;;NW;;;LW)", desktopAccess, account.User.Sid, container))
	if err != nil {
		return err
	}
	attributes := &windows.SecurityAttributes{SecurityDescriptor: descriptor}
	attributes.Length = uint32(unsafe.Sizeof(*attributes))
	//nolint:gosec // a system call
	desktop, _, err := user32.NewProc("CreateDesktopW").Call(
		uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(name))), 0, 0, 0, desktopAccess, uintptr(unsafe.Pointer(attributes)))
	if desktop == 0 {
		return err
	}
	return nil
}

func userObjectName(object uintptr) (string, error) {
	const nameIndex = 2 // UOI_NAME
	var name [windows.MAX_PATH]uint16
	//nolint:gosec // a system call
	ok, _, err := user32.NewProc("GetUserObjectInformationW").Call(object, nameIndex, uintptr(unsafe.Pointer(&name)), unsafe.Sizeof(name), 0)
	if ok == 0 {
		return "", err
	}
	return windows.UTF16ToString(name[:]), nil
}
