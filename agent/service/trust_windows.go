package service

import (
	"fmt"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// callerIsAdministrator reports whether this process is SYSTEM or an elevated administrator.
func callerIsAdministrator() (bool, error) {
	group, err := windows.StringToSid(administratorsSID)
	if err != nil {
		return false, err
	}
	return windows.Token(0).IsMember(group)
}

// newTrust returns the trust of a caller who is an administrator. Single administrators count too, because Windows makes them
// the owners of their files in some shells and under some policies.
func newTrust(services ...Service) (trust, error) {
	caller, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return trust{}, err
	}
	members, err := localAdministrators()
	if err != nil {
		return trust{}, fmt.Errorf("list the members of Administrators: %w", err)
	}
	t := trust{administrators: append(members, caller.User.Sid.String()), services: map[string]string{}, nameOf: accountName}
	for _, s := range services {
		t.services[strings.ToLower(filepath.Clean(s.State))] = s.sid()
	}
	return t, nil
}

var getGroupMembers = windows.NewLazySystemDLL("netapi32.dll").NewProc("NetLocalGroupGetMembers")

// localAdministrators returns the SIDs of the direct members of Administrators. It needs no domain controller.
func localAdministrators() (members []string, err error) {
	sid, err := windows.StringToSid(administratorsSID)
	if err != nil {
		return nil, err
	}
	group, _, _, err := sid.LookupAccount("") // The name depends on the language.
	if err != nil {
		return nil, err
	}
	const onlySIDs, anyLength = 0, 0xffff_ffff
	var first **windows.SID
	var count, total uint32
	status, _, _ := getGroupMembers.Call(0, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(group))), onlySIDs, uintptr(unsafe.Pointer(&first)),
		anyLength, uintptr(unsafe.Pointer(&count)), uintptr(unsafe.Pointer(&total)), 0)
	if status != 0 {
		return nil, windows.Errno(status)
	}
	if first == nil {
		return nil, nil
	}
	members = lists.Map(unsafe.Slice(first, count), (*windows.SID).String)
	return members, windows.NetApiBufferFree((*byte)(unsafe.Pointer(first)))
}

// accountName returns DOMAIN\name, or the SID of an account that is unknown.
func accountName(text string) string {
	if sid, err := windows.StringToSid(text); err == nil {
		if name, domain, _, err := sid.LookupAccount(""); err == nil {
			return strings.TrimPrefix(domain+`\`+name, `\`)
		}
	}
	return text
}

// checkProgram refuses a program outside Program Files, and one with a path that fails check. Elsewhere the service may be unable
// to read it, and a user who replaces it would run code in every other user's session.
func checkProgram(program string, check func(trust, fileFacts) error) error {
	programFiles, err := windows.KnownFolderPath(windows.FOLDERID_ProgramFiles, 0)
	if err != nil {
		return fmt.Errorf("find the folder Program Files: %w", err)
	}
	root := programFiles
	if !isWithin(root, program) {
		root += " (x86)"
	}
	if !isWithin(root, program) {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "%s is outside %s, so users might be able to replace it", program, programFiles),
			"copy it to %s and run it from there", filepath.Join(programFiles, "idlegrid"))
	}
	t, err := newTrust()
	if err != nil {
		return err
	}
	return explainUnchecked(walkPath(root, program, nil, func(f *handleFile) error { return check(t, f.fileFacts) }))
}
