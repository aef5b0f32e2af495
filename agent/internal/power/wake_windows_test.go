package power

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"idlegrid/jobs"
)

// No test calls Suspend, which would put the developer's PC to sleep.

func TestTimerExpiresAtItsTime(t *testing.T) {
	due := time.Now().Add(500 * time.Millisecond)
	timer, wakes, err := newWakeTimer(due)
	if err != nil {
		t.Fatal(err)
	}
	defer windows.CloseHandle(timer)
	event, err := windows.WaitForSingleObject(timer, 30_000)
	if early := time.Until(due); err != nil || event != windows.WAIT_OBJECT_0 || early > 100*time.Millisecond {
		t.Errorf("got event %d, %v, %s before the time", event, err, early)
	}
	if err := (System{}).checkAlarm(); wakes && err != nil || !wakes && jobs.KindOf(err) != jobs.Unsupported {
		t.Errorf("timers can wake: %t, but got %v", wakes, err)
	}
}

func TestCheckUnused(t *testing.T) {
	for _, c := range []struct {
		processes  string
		state      uint32
		unattended bool
		want       error
	}{
		{"sshd.exe ssh.exe ssh-agent.exe", 0, true, nil},
		{"sshd.exe SSHD.EXE", 0, true, ErrInUse},
		{"sshd.exe sshd-session.exe", 0, true, ErrInUse},
		{"", esSystemRequired, true, ErrInUse},
		{"", esDisplayRequired, true, ErrInUse},
		{"", 0, false, ErrInUse},
	} {
		if err := checkUnused(strings.Fields(c.processes), c.state, c.unattended); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestProcessNames(t *testing.T) {
	self, selfErr := os.Executable()
	names, err := processNames()
	if err := errors.Join(selfErr, err); err != nil || !slices.Contains(names, filepath.Base(self)) {
		t.Errorf("got %q, %v", names, err)
	}
}

func TestModernStandby(t *testing.T) {
	modern := capabilities{modernStandby: true}
	if err := modern.checkSuspend(); jobs.KindOf(err) != jobs.Unsupported {
		t.Errorf("got %v", err)
	}
	checks := System{}.checkMachine(modern, nil)
	if !slices.Equal(checks.Limits(), []string{"modern-standby"}) || checks.Timer.Remedy == "" || checks.Suspend.Remedy != "" {
		t.Errorf("got %+v", checks)
	}
}

func TestCapabilities(t *testing.T) {
	var c capabilities
	if unsafe.Sizeof(c) != 76 || unsafe.Offsetof(c.s3) != 5 || unsafe.Offsetof(c.modernStandby) != 20 {
		t.Error("the layout differs from SYSTEM_POWER_CAPABILITIES")
	}
	if _, err := powerInformation[capabilities](systemPowerCapabilities); err != nil {
		t.Error(err)
	}
	for want, c := range map[string]capabilities{"S3": {s3: true}, "Modern Standby": {modernStandby: true}, "no sleep state": {}} {
		got := checkSleepState(c, nil)
		if !strings.Contains(got.Detail, want) || (got.Remedy == "") != c.s3 || (c.checkSuspend() == nil) != c.s3 {
			t.Errorf("%s: got %+v, %v", want, got, c.checkSuspend())
		}
	}
}

func TestEnablePrivilege(t *testing.T) {
	if err := enablePrivilege("SeChangeNotifyPrivilege"); err != nil {
		t.Errorf("a privilege of every account: %v", err)
	}
	if err := enablePrivilege("SeCreateTokenPrivilege"); !errors.Is(err, windows.ERROR_NOT_ALL_ASSIGNED) {
		t.Errorf("a privilege that even administrators lack: %v", err)
	}
}

func TestCheckTimerSetting(t *testing.T) {
	for value := range uint32(3) {
		if got := checkTimerSetting(value, nil); (got.Remedy == "") != (value == 1) {
			t.Errorf("%d: got %+v", value, got)
		}
	}
}

func TestCheckAdapter(t *testing.T) {
	const wired = windows.IF_TYPE_ETHERNET_CSMACD
	a := Adapter{Name: "LAN", MAC: net.HardwareAddr{2, 0, 0, 0, 0, 1}}
	list := func() (present, armed []string, err error) { return []string{"on", "off"}, []string{"on"}, nil }
	for _, c := range []struct {
		device device
		detail string
		wakes  bool
	}{
		{device{a, "on", wired, false}, "LAN is armed", true},
		{device{a, "virtual", wired, false}, "cannot read", true},
		{device{a, "off", wired, false}, "LAN is not armed", false},
		{device{a, "on", wired, true}, "LAN ignores magic packets", false},
		{device{a, "on", windows.IF_TYPE_IEEE80211, false}, "LAN is wireless", false},
		{device{a, "on", windows.IF_TYPE_PPP, false}, "LAN is not an Ethernet adapter", false},
	} {
		if got := checkAdapter(c.device, list); !strings.HasPrefix(got.Detail, c.detail) || (got.Limit == "") != c.wakes || (got.Remedy == "") != (c.detail == "LAN is armed") {
			t.Errorf("got %+v, want %q", got, c.detail)
		}
	}
}

func TestMagicPacketsOff(t *testing.T) {
	const class = `Software\idlegrid-power-test`
	t.Cleanup(func() { registry.DeleteKey(registry.CURRENT_USER, class) })
	for guid, setting := range map[string]string{"{A}": "0", "{B}": "1"} {
		key, _, err := registry.CreateKey(registry.CURRENT_USER, class+`\000`+setting, registry.SET_VALUE)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { registry.DeleteKey(registry.CURRENT_USER, class+`\000`+setting) })
		if err := errors.Join(key.SetStringValue("NetCfgInstanceId", guid), key.SetStringValue("*WakeOnMagicPacket", setting), key.Close()); err != nil {
			t.Fatal(err)
		}
	}
	for guid, want := range map[string]bool{"{a}": true, "{B}": false, "{C}": false} {
		if got := magicPacketsOff(registry.CURRENT_USER, class, guid); got != want {
			t.Errorf("%s: got %t", guid, got)
		}
	}
}

// Otherwise keep_awake would stop the work that it protects.
func TestOwnRequestDoesNotRequireTheDisplay(t *testing.T) {
	required, err := DisplayRequired(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if required {
		t.Skip("another program keeps the screen on")
	}
	release, err := System{}.Inhibit(t.Context())
	if errors.Is(err, windows.ERROR_CALL_NOT_IMPLEMENTED) {
		t.Skip("wine has no power requests")
	}
	if err != nil {
		t.Fatal(err)
	}
	required, err = DisplayRequired(t.Context())
	if err = errors.Join(err, release()); required || err != nil {
		t.Errorf("got %t, %v", required, err)
	}
}
