package manifest

import (
	"slices"
	"strings"
)

var (
	// sandboxTrees are the paths of a Linux sandbox that cannot contain the job's folder.
	sandboxTrees = strings.Fields("/.sandbox /bin /checkpoint /dev /env /etc /home/grid /in /lib /lib32 /lib64 /out /proc /run/grid /sbin /sys /usr /var/tmp")
	// temporaryTrees may contain it, but it cannot replace them.
	temporaryTrees = []string{"/tmp", "/dev/shm"}
)

// CanMountAt reports whether a Linux sandbox can show the job's folder at an absolute path, without hiding anything of its own.
func CanMountAt(path string) bool {
	if relative, isAbsolute := strings.CutPrefix(path, "/"); !isAbsolute || !IsValidPath(relative) {
		return false
	}
	if slices.ContainsFunc(temporaryTrees, func(tree string) bool { return strings.HasPrefix(path, tree+"/") }) {
		return true
	}
	return !slices.ContainsFunc(slices.Concat(sandboxTrees, temporaryTrees), func(tree string) bool {
		return strings.HasPrefix(path+"/", tree+"/") || strings.HasPrefix(tree, path+"/")
	})
}

func (m *Manifest) checkFolder() string {
	switch {
	case m.StartFolder != "" && !IsValidPath(m.StartFolder):
		return "start_folder: expected a clean relative path"
	case m.AbsolutePath != "" && !CanMountAt(m.AbsolutePath):
		return "absolute_path: expected a clean absolute path outside the sandbox's own folders"
	}
	return ""
}
