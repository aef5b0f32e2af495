package desktop

import (
	"context"

	"golang.org/x/sys/windows"
)

// Notify shows a message box and waits until it is closed.
func Notify(_ context.Context, message string) error {
	text, err := windows.UTF16PtrFromString(message)
	if err != nil {
		return err
	}
	_, err = windows.MessageBox(0, text, windows.StringToUTF16Ptr(title), windows.MB_ICONINFORMATION|windows.MB_SETFOREGROUND)
	return err
}
