package manifest

import "testing"

func TestCanMountAt(t *testing.T) {
	for want, paths := range map[bool][]string{
		true: {"/home/anna/study", "/Users/anna/my study", "/work", "/work/anna", "/tmp/a", "/dev/shm/a/b", "/input", "/run/media/a", "/var/lib/a", "/home/gridded"},
		false: {
			"", "/", "study", `C:\study`, "/a/../usr", "/a/", "//a", "/usr/local/src/a", "/home", "/home/grid/a", "/tmp", "/dev/shm", "/dev/a", "/var",
			"/var/tmp/a", "/run", "/proc/1", "/.sandbox/w", "/in", "/a\nb",
		},
	} {
		for _, path := range paths {
			if got := CanMountAt(path); got != want {
				t.Errorf("CanMountAt(%q) = %t", path, got)
			}
		}
	}
}
