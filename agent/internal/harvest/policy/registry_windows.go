package policy

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/windows/registry"

	"idlegrid/jobs"
)

// registryValues returns each value of a key below HKEY_LOCAL_MACHINE as a file of the machine layer.
func registryValues(path string) []file {
	shown := `HKLM\` + path
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, path, registry.QUERY_VALUE)
	if errors.Is(err, registry.ErrNotExist) {
		return nil
	}
	var names []string
	if err == nil {
		defer key.Close()
		names, err = key.ReadValueNames(0)
	}
	if err != nil {
		return []file{{wrong: fmt.Errorf("read %s: %w", shown, err)}}
	}
	slices.Sort(names)
	var files []file
	for _, name := range names {
		if name == "" { // "reg add" creates a default value with the key.
			continue
		}
		value, err := readRegistryValue(key, name)
		if err != nil {
			err = jobs.Errorf(jobs.Invalid, "%s: %s: %w; expected REG_SZ, REG_MULTI_SZ or REG_DWORD", shown, name, err)
		}
		files = append(files, file{path: shown, of: Machine, registry: registryLine(name, value), wrong: err})
	}
	return files
}

func readRegistryValue(key registry.Key, name string) (value any, err error) {
	value, kind, err := key.GetStringValue(name)
	switch kind {
	case registry.MULTI_SZ:
		value, _, err = key.GetStringsValue(name)
	case registry.DWORD, registry.QWORD:
		value, _, err = key.GetIntegerValue(name)
	}
	return value, err
}
