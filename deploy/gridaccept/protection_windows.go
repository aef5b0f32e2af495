package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"unsafe"

	win "golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
)

// appControls does not rely on doctor's finding, because application control may block the agent itself.
var appControls = []appControl{
	{"Smart App Control", querySmartAppControl},
	{"App Control (WDAC)", queryCodeIntegrity},
	{"AppLocker", queryAppLocker},
}

func querySmartAppControl() (state string, blocks bool, err error) {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SYSTEM\CurrentControlSet\Control\CI\Policy`, registry.QUERY_VALUE)
	var value uint64
	if err == nil {
		defer key.Close()
		value, _, err = key.GetIntegerValue("VerifiedAndReputablePolicyState")
	}
	if errors.Is(err, registry.ErrNotExist) {
		return "this Windows does not have it", false, nil
	}
	return fmt.Sprintf("state %d (0 off, 1 on, 2 evaluation)", value), value == 1, err
}

func queryCodeIntegrity() (state string, blocks bool, err error) {
	const userMode, auditOnly = 0x4, 0x8
	info := struct{ length, options uint32 }{length: 8}
	//nolint:gosec // a system call
	if err := win.NtQuerySystemInformation(win.SystemCodeIntegrityInformation, unsafe.Pointer(&info), info.length, nil); err != nil {
		if status, ok := errors.AsType[win.NTStatus](err); ok {
			err = status.Errno()
		}
		return "", false, err
	}
	state, blocks = "off", info.options&(userMode|auditOnly) == userMode
	if blocks {
		state = "enforced"
	} else if info.options&auditOnly != 0 {
		state = "audit only"
	}
	return fmt.Sprintf("%s for user programs (options %#x)", state, info.options), blocks, nil
}

// queryAppLocker reads the rules from Group Policy. Those from Intune are in files, which it only counts.
func queryAppLocker() (state string, blocks bool, err error) {
	var parts []string
	for _, collection := range []string{"Exe", "Dll", "Script", "Msi"} {
		rules, enforced, err := appLockerRules(collection)
		if err != nil {
			return "", false, fmt.Errorf("%s: %w", collection, err)
		}
		part := fmt.Sprintf("%d %s rules", rules, collection)
		if rules > 0 && !enforced {
			part += " (audit only)"
		}
		parts, blocks = append(parts, part), blocks || rules > 0 && enforced
	}
	system32, err := win.GetSystemDirectory()
	if err != nil {
		return "", false, err
	}
	policies := 0
	err = filepath.WalkDir(filepath.Join(system32, "AppLocker", "MDM"), func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && strings.EqualFold(entry.Name(), "Policy") {
			policies++
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return fmt.Sprintf("%s, %d policies from device management", strings.Join(parts, ", "), policies), blocks || policies > 0, err
}

func appLockerRules(collection string) (rules uint32, enforced bool, err error) {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SOFTWARE\Policies\Microsoft\Windows\SrpV2\`+collection, registry.QUERY_VALUE)
	if errors.Is(err, registry.ErrNotExist) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	defer key.Close()
	info, err := key.Stat()
	if err != nil {
		return 0, false, err
	}
	mode, _, err := key.GetIntegerValue("EnforcementMode")
	if errors.Is(err, registry.ErrNotExist) { // Rules are enforced unless the mode is 0.
		return info.SubKeyCount, true, nil
	}
	return info.SubKeyCount, mode != 0, err
}
