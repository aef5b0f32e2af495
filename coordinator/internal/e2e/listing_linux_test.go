package e2e_test

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"idlegrid/jobs/testenv"
)

// mountExt4 mounts a new file system until the test ends. Each one lists names by a hash with its own random seed.
func mountExt4(t *testing.T, path string) {
	t.Helper()
	const script = `truncate -s 4G "$0.img"; mkfs.ext4 -q -O ^has_journal -N 8192 "$0.img"; mkdir "$0"; mount -o loop "$0.img" "$0"`
	if out, err := exec.Command("sh", "-ec", script, path).CombinedOutput(); err != nil {
		testenv.Missing(t, "cannot mount an ext4 image: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(path, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	mustBash(t, path, "rmdir lost+found; chmod 700 .")
}

// listingScript prints the disk's own order of a copy of texts, and then five listings that must not depend on the disk.
const listingScript = `cp -r texts /tmp/copy
echo $(ls -U /tmp/copy)
PYTHONPATH=src /usr/bin/python3 - <<END
import glob, os, pathlib, sys
assert sys.customized
print(*os.listdir("texts"))
os.chdir("/tmp/copy")
for names in os.listdir(), [e.name for e in os.scandir()], glob.glob("*"), pathlib.Path().iterdir():
    print(*names)
END
`

func TestAgentsOnSeparateDisksListInOneOrder(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	needPrograms(t, "/usr/bin/python3")
	g := newGrid(t)
	mountExt4(t, g.path("agent1"))
	mountExt4(t, g.path("agent2"))
	nativeGridOf(g, 2)
	var names []string
	for i := range 20 {
		names = append(names, fmt.Sprintf("%02d.txt", i))
		g.put(g.path("texts", names[i]), "text")
	}
	g.put(g.path("list.sh"), listingScript)
	g.put(g.path("src", "sitecustomize.py"), "import sys\nsys.customized = True\n")

	diskOrders := map[string]bool{}
	for _, paused := range g.agents {
		g.must("gridagent", "pause", "--state", paused.state)
		id := g.submit(g.nativeJob("without-"+paused.name, "sh list.sh", 1, "inputs: [texts, src]\naccept_risks: 'missing:*'"))
		diskOrder, got, _ := strings.Cut(g.must("gridctl", "results", id.String(), "--wait", "--concat").stdout, "\n")
		if want := strings.Repeat(strings.Join(names, " ")+"\n", 5); got != want {
			t.Errorf("while %s is paused: got\n%swant\n%s", paused.name, got, want)
		}
		diskOrders[diskOrder] = true
		g.must("gridagent", "resume", "--state", paused.state)
	}
	if len(diskOrders) != len(g.agents) {
		t.Errorf("the units did not run on disks with different orders: %v", diskOrders)
	}
}
