package power

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var (
	kernel32           = windows.NewLazySystemDLL("kernel32.dll")
	powerCreateRequest = kernel32.NewProc("PowerCreateRequest")
	powerSetRequest    = kernel32.NewProc("PowerSetRequest")

	powrprof              = windows.NewLazySystemDLL("powrprof.dll")
	powerGetActiveScheme  = powrprof.NewProc("PowerGetActiveScheme")
	powerReadACValueIndex = powrprof.NewProc("PowerReadACValueIndex")

	sleepSubgroup    = windows.GUID{Data1: 0x238c9fa8, Data2: 0x0aad, Data3: 0x41ed, Data4: [8]byte{0x83, 0xf4, 0x97, 0xbe, 0x24, 0x2c, 0x8f, 0x20}}
	standbyTimeout   = windows.GUID{Data1: 0x29f6c1db, Data2: 0x86da, Data3: 0x48c5, Data4: [8]byte{0x9f, 0xdb, 0xf2, 0xb6, 0x7b, 0x1f, 0x44, 0xda}}
	hibernateTimeout = windows.GUID{Data1: 0x9d7815a6, Data2: 0x7ee4, Data3: 0x497e, Data4: [8]byte{0x88, 0x88, 0x51, 0x5a, 0x05, 0xf0, 0x23, 0x64}}
)

const (
	simpleReason      = 1 // POWER_REQUEST_CONTEXT_SIMPLE_STRING
	systemRequired    = 1 // PowerRequestSystemRequired
	executionRequired = 3 // PowerRequestExecutionRequired, for Modern Standby
)

// reasonContext is REASON_CONTEXT.
type reasonContext struct {
	_, flags uint32
	text     *uint16
	_        [2]uintptr
}

// Inhibit makes a power request, which "powercfg /requests" lists. The user can still put the PC to sleep.
func (System) Inhibit(context.Context) (release func() error, err error) {
	why := reasonContext{flags: simpleReason, text: windows.StringToUTF16Ptr(reason)}
	request, _, err := powerCreateRequest.Call(uintptr(unsafe.Pointer(&why)))
	if windows.Handle(request) == windows.InvalidHandle {
		return nil, fmt.Errorf("create a power request: %w", err)
	}
	release = func() error { return windows.CloseHandle(windows.Handle(request)) }
	for _, kind := range []uintptr{systemRequired, executionRequired} {
		if ok, _, err := powerSetRequest.Call(request, kind); ok == 0 {
			return nil, errors.Join(fmt.Errorf("set a power request: %w", err), release())
		}
	}
	return release, nil
}

// DisplayRequired reports whether a program in any session keeps the screen on. Unlike the list of power requests, their combined
// state needs no administrator rights.
func DisplayRequired(context.Context) (bool, error) {
	state, err := powerInformation[uint32](systemExecutionState)
	return state&esDisplayRequired != 0, err
}

// SleepTimeout returns the idle time after which the active plan sleeps or hibernates on mains power, or zero for never.
func (System) SleepTimeout(context.Context) (timeout time.Duration, err error) {
	for _, setting := range []*windows.GUID{&standbyTimeout, &hibernateTimeout} {
		seconds, err := sleepSetting(setting)
		if err != nil {
			return 0, err
		}
		timeout = earlier(timeout, time.Duration(seconds)*time.Second)
	}
	return timeout, nil
}

// sleepSetting returns the active plan's value for mains power of a setting in the group Sleep.
func sleepSetting(setting *windows.GUID) (value uint32, err error) {
	if err := errors.Join(powerGetActiveScheme.Find(), powerReadACValueIndex.Find()); err != nil {
		return 0, err
	}
	var scheme uintptr
	if code, _, _ := powerGetActiveScheme.Call(0, uintptr(unsafe.Pointer(&scheme))); code != 0 {
		return 0, fmt.Errorf("find the active power plan: %w", windows.Errno(code))
	}
	defer func() {
		_, freeErr := windows.LocalFree(windows.Handle(scheme))
		err = errors.Join(err, freeErr)
	}()
	code, _, _ := powerReadACValueIndex.Call(0, scheme, uintptr(unsafe.Pointer(&sleepSubgroup)),
		uintptr(unsafe.Pointer(setting)), uintptr(unsafe.Pointer(&value)))
	if code != 0 {
		return 0, fmt.Errorf("read the power plan: %w", windows.Errno(code))
	}
	return value, nil
}
