package policy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs/yamlfile"
)

// registryKey is the key below HKEY_LOCAL_MACHINE that Group Policy and Intune write to.
const registryKey = `SOFTWARE\Policies\idlegrid`

// registryLine converts a registry value to a line of a policy file. The value is a string, a []string or a uint64.
func registryLine(name string, value any) string {
	name = strings.ToLower(name) // Registry names ignore case.
	switch v := value.(type) {
	case []string:
		var items []string
		for _, item := range v {
			if item = strings.TrimSpace(item); item != "" {
				items = append(items, item)
			}
		}
		value = showList(items)
	case uint64:
		if v <= 1 && slices.ContainsFunc(keys(), func(k key) bool { return k.name == name && k.boolean }) {
			value = v == 1
		}
	}
	return fmt.Sprintf("%s: %v\n", strconv.Quote(name), value)
}

// decodeRegistry decodes a registryLine. It drops line numbers, which mean nothing in the registry.
func decodeRegistry(line, path string) (*layer, error) {
	l, err := decode([]byte(line), path, Machine)
	if problems, ok := errors.AsType[yamlfile.Problems](err); ok {
		for i := range problems {
			problems[i].Line = 0
		}
	}
	if err != nil {
		return nil, err
	}
	for _, sources := range []map[string]source{l.from, l.locked} {
		for name := range sources {
			sources[name] = source{layer: Machine, file: path}
		}
	}
	return l, nil
}
