package sandbox

import (
	"unsafe"

	"golang.org/x/sys/windows"
)

// Confined is false in the build for wine.
const Confined = confined

// DesktopName returns the name of the calling thread's desktop.
func DesktopName() (string, error) {
	desktop, _, _ := user32.NewProc("GetThreadDesktop").Call(uintptr(windows.GetCurrentThreadId()))
	return userObjectName(desktop)
}

// CanOpenDesktop reports whether this process has the given rights on a desktop. The handle stays open.
func CanOpenDesktop(name string, access uintptr) bool {
	desktop, _, _ := user32.NewProc("OpenDesktopW").Call(uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(name))), 0, 0, access)
	return desktop != 0
}

// DesktopLabel returns the integrity label of a desktop in SDDL. The handle stays open.
func DesktopLabel(name string) (string, error) {
	desktop, _, err := user32.NewProc("OpenDesktopW").Call(uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(name))), 0, 0, desktopAccess)
	if desktop == 0 {
		return "", err
	}
	descriptor, err := windows.GetSecurityInfo(windows.Handle(desktop), windows.SE_WINDOW_OBJECT, windows.LABEL_SECURITY_INFORMATION)
	if err != nil {
		return "", err
	}
	return descriptor.String(), nil
}
