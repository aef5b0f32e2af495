package sandbox

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"

	"idlegrid/agent/internal/capability"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	readAccess = windows.FILE_GENERIC_READ | windows.FILE_GENERIC_EXECUTE
	// modifyAccess does not include changing the access list.
	modifyAccess = readAccess | windows.FILE_GENERIC_WRITE | windows.DELETE

	withContents = windows.SUB_CONTAINERS_AND_OBJECTS_INHERIT
	contentsOnly = withContents | windows.INHERIT_ONLY
)

var userenv = windows.NewLazySystemDLL("userenv.dll")

// profileLock serialises the creation and deletion of profiles, which change the same registry keys and folder.
var profileLock sync.Mutex

// callUserenv calls a function that returns an HRESULT.
//
//go:uintptrescapes
func callUserenv(name string, args ...uintptr) error {
	function := userenv.NewProc(name)
	if err := function.Find(); err != nil {
		return err
	}
	if result, _, _ := function.Call(args...); int32(result) < 0 {
		return fmt.Errorf("%s failed with %#x", name, uint32(result))
	}
	return nil
}

func createProfile(dir string) error {
	if !confined {
		return nil
	}
	profileLock.Lock()
	defer profileLock.Unlock()
	name := unsafe.Pointer(windows.StringToUTF16Ptr(profileName(dir)))
	var sid *windows.SID
	if err := callUserenv("CreateAppContainerProfile", uintptr(name), uintptr(name), uintptr(name), 0, 0, uintptr(unsafe.Pointer(&sid))); err != nil {
		return err
	}
	return windows.FreeSid(sid)
}

func deleteProfile(dir string) error {
	if !confined {
		return nil
	}
	profileLock.Lock()
	defer profileLock.Unlock()
	return callUserenv("DeleteAppContainerProfile", uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(profileName(dir)))))
}

// container is the identity under which units run. Beyond what Windows opens to every AppContainer, it can use only the
// objects whose access list names one of its capabilities. It has none of Windows' own capabilities, and so no network.
type container struct {
	sid          *windows.SID
	capabilities []windows.SIDAndAttributes
	desktop      string // the full name of the desktop on which units start
}

// openContainer prepares access to the sandbox's folders, which must still be empty.
func openContainer(setup *gridv1.ExecutorSandbox, p paths) (*container, error) {
	c := new(container)
	if confined {
		name := windows.StringToUTF16Ptr(profileName(setup.GetFolder()))
		if err := callUserenv("DeriveAppContainerSidFromAppContainerName", uintptr(unsafe.Pointer(name)), uintptr(unsafe.Pointer(&c.sid))); err != nil {
			return nil, err
		}
	}
	if _, err := c.addCapability(capability.System); err != nil {
		return nil, err
	}
	own, err := c.addCapability(uniqueName(setup.GetFolder()))
	if err != nil {
		return nil, err
	}
	// The server writes into both folders, so a unit must not be able to replace either with a junction.
	return c, errors.Join(
		grantFolder(p.writable, allow(own, modifyAccess, contentsOnly)),
		grantFolder(filepath.Dir(p.stop), allow(own, readAccess, withContents)),
		c.addEnvironment(setup), c.addDesktop(uniqueName(setup.GetFolder()), own),
	)
}

// addEnvironment gives access to the job's packages. The access list is written once, before they are installed.
func (c *container) addEnvironment(setup *gridv1.ExecutorSandbox) error {
	dir := setup.GetEnvironment()
	if dir == "" {
		return nil
	}
	name := filepath.Base(filepath.Dir(dir)) // unique, and independent of how the state folder is spelled
	reader, err := c.addCapability("read " + name)
	if err != nil || !setup.GetInstall() {
		return err
	}
	installer, err := c.addCapability("install " + name)
	if err != nil {
		return err
	}
	return grantFolder(dir, allow(reader, readAccess, withContents), allow(installer, modifyAccess, withContents))
}

// addCapability derives a private capability from a name, and gives it to the container.
func (c *container) addCapability(name string) (*windows.SID, error) {
	sid, err := windows.StringToSid(capability.SID(name))
	if err != nil {
		return nil, err
	}
	c.capabilities = append(c.capabilities, windows.SIDAndAttributes{Sid: sid, Attributes: windows.SE_GROUP_ENABLED})
	return sid, nil
}

// confine adds the container to the attributes of a new process.
func (c *container) confine(attributes *windows.ProcThreadAttributeListContainer) error {
	if !confined {
		return nil
	}
	const securityCapabilities = 0x20009 // PROC_THREAD_ATTRIBUTE_SECURITY_CAPABILITIES
	value := &struct {
		sid          *windows.SID
		capabilities *windows.SIDAndAttributes
		count, _     uint32
	}{sid: c.sid, capabilities: &c.capabilities[0], count: uint32(len(c.capabilities))}
	return attributes.Update(securityCapabilities, unsafe.Pointer(value), unsafe.Sizeof(*value))
}

// allow returns an entry of an access list. The entry does not keep sid alive; the container does.
func allow(sid *windows.SID, access windows.ACCESS_MASK, inheritance uint32) windows.EXPLICIT_ACCESS {
	return windows.EXPLICIT_ACCESS{
		AccessPermissions: access, AccessMode: windows.GRANT_ACCESS, Inheritance: inheritance,
		Trustee: windows.TRUSTEE{TrusteeForm: windows.TRUSTEE_IS_SID, TrusteeValue: windows.TrusteeValueFromSID(sid)},
	}
}

func grantFolder(path string, entries ...windows.EXPLICIT_ACCESS) error {
	folder, err := windows.CreateFile(windows.StringToUTF16Ptr(path), windows.GENERIC_READ|windows.WRITE_DAC,
		windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE|windows.FILE_SHARE_DELETE, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err == nil {
		err = errors.Join(grant(folder, windows.SE_FILE_OBJECT, entries...), windows.CloseHandle(folder))
	}
	if err != nil {
		return fmt.Errorf("grant access to %s: %w", path, err)
	}
	return nil
}

func grant(object windows.Handle, kind windows.SE_OBJECT_TYPE, entries ...windows.EXPLICIT_ACCESS) error {
	descriptor, err := windows.GetSecurityInfo(object, kind, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return err
	}
	list, _, err := descriptor.DACL()
	if list == nil && (err == nil || errors.Is(err, windows.ERROR_OBJECT_NOT_FOUND)) {
		return nil // a list of only these entries would lock the agent out
	} else if err != nil {
		return err
	}
	if list, err = windows.ACLFromEntries(entries, list); err != nil {
		return err
	}
	return windows.SetSecurityInfo(object, kind, windows.DACL_SECURITY_INFORMATION, nil, nil, list, nil)
}
