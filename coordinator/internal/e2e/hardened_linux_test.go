package e2e_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"idlegrid/jobs/testenv"
)

// The accounts of a hardened PC. They need not exist.
const (
	serviceUID = 4000
	ownerUID   = 4001
	daemonUID  = 4002
)

// hiddenPCScript is the first process of new mount and PID namespaces. It mounts /proc with hidepid=2, and runs the agent as the
// service does: with its folders, its umask and an account of its own. The CPU counters and pressure stay as if the PC were idle.
const hiddenPCScript = `
	uid=$1 system=$2 cgroups=$3 run=$4 state=$5 program=$6
	shift 6
	mount --make-rprivate /
	mount -t proc -o hidepid=2 proc /proc
	mount --bind "$system/proc/stat" /proc/stat
	if [ -d /proc/pressure ]; then mount -t tmpfs none /proc/pressure; fi
	mount --bind "$cgroups" /sys/fs/cgroup
	mount -t tmpfs -o mode=755 none /run
	mount -t tmpfs -o mode=755 none /var/lib
	mkdir -p /run/systemd/sessions /run/idlegrid /run/system /var/lib/idlegrid/agent
	chmod -R a+rX /run /var/lib "$system"
	chown -R "$uid:$uid" "$state" "$run"
	install -m 755 "$program" /run/gridagent
	mount --bind "$run" /run/idlegrid
	mount --bind "$state" /var/lib/idlegrid/agent
	mount --bind "$system" /run/system
	mount --rbind /proc /run/system/proc
	cd /
	umask 077
	setpriv --reuid "$uid" --regid "$uid" --clear-groups /run/gridagent "$@" --state /var/lib/idlegrid/agent --signals-root /run/system &
	wait`

// hiddenPC is a PC whose agent cannot see other users' processes.
type hiddenPC struct {
	*pc
	cgroups string
}

func (g *grid) addHiddenPC(cgroups string) hiddenPC {
	g.t.Helper()
	p, run := g.joinPC(office, "keep_awake: false\n"), g.path("run")
	if err := errors.Join(os.Mkdir(run, 0o700), os.Chmod(run, 0o755), os.Chmod(cgroups, 0o755)); err != nil {
		g.t.Fatal(err)
	}
	p.agent.on = func(cmd *exec.Cmd) error {
		cmd.Args = append([]string{"sh", "-ec", hiddenPCScript, "sh", strconv.Itoa(serviceUID), p.root, cgroups, run, p.agent.state}, cmd.Args...)
		cmd.Path, cmd.SysProcAttr = "/bin/sh", &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID}
		return nil
	}
	p.agent.launch()
	g.until("the agent listens", func() bool {
		if p.agent.hasEnded() {
			g.t.Fatal("the agent does not start")
		}
		return p.agent.addresses().PID != 0
	})
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", p.agent.cmd.Process.Pid))
	if err == nil {
		p.pid, err = strconv.Atoi(strings.TrimSpace(string(children)))
	}
	if err := errors.Join(err, os.Symlink(filepath.Join(run, "agent.sock"), filepath.Join(p.agent.state, "agent.sock"))); err != nil {
		g.t.Fatal(err)
	}
	p.startHelper()
	return hiddenPC{p, cgroups}
}

// runAs runs a command on the PC as a user, in a cgroup.
func (p hiddenPC) runAs(uid int, cgroup string, command ...string) output {
	p.g.t.Helper()
	path := filepath.Join(p.cgroups, cgroup)
	if err := os.MkdirAll(path, 0o755); err != nil {
		p.g.t.Fatal(err)
	}
	group, err := os.Open(path)
	if err != nil {
		p.g.t.Fatal(err)
	}
	defer group.Close()
	defer func() { p.g.on = nil }()
	p.g.on = func(cmd *exec.Cmd) (err error) {
		id := strconv.Itoa(uid)
		cmd.Args = append([]string{"nsenter", "--target", strconv.Itoa(p.agent.cmd.Process.Pid), "--mount", "--pid", "--setuid", id, "--setgid", id}, command...)
		cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(group.Fd())}
		cmd.Path, err = exec.LookPath("nsenter")
		return err
	}
	return p.g.run("gridagent")
}

// owner runs gridagent in the owner's session, and returns its output.
func (p hiddenPC) owner(args ...string) string {
	p.g.t.Helper()
	out := p.runAs(ownerUID, fmt.Sprintf("user.slice/user-%d.slice/session-3.scope", ownerUID), append([]string{"/run/gridagent"}, args...)...)
	if out.code != 0 {
		p.g.t.Fatalf("the owner's gridagent %q: exit code %d: %s", args, out.code, out.stderr)
	}
	return out.stdout
}

// awaitInventory waits until gridctl nodes --all, run by an operator, prints a text. It returns that output.
func (g *grid) awaitInventory(text string, flags ...string) (out output) {
	g.t.Helper()
	g.as("operator", func() {
		if _, err := os.Stat(g.path(g.submitter)); err != nil {
			g.must("gridctl", "login", g.token("--role", "operator", "--owner", "it"))
		}
		g.until("the inventory has "+text, func() bool {
			out = g.must("gridctl", append([]string{"nodes", "--all"}, flags...)...)
			return strings.Contains(out.stdout+out.stderr, text)
		})
	})
	return out
}

func TestOwnerKeepsControlUnderHidepid(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cgroups, g := delegateCgroup(t), newGrid(t)
	p := g.addHiddenPC(cgroups.Name())
	p.locks()
	g.submit(g.job("endless", 1, 4_000_000_000_000, ""))
	p.works("the owner is away")

	for _, uid := range []int{daemonUID, ownerUID} {
		p.runAs(uid, "system.slice/cron.service", "/run/gridagent", "pause").says(t, "is for people who are logged in")
	}
	p.owner("pause")
	p.stands("the owner has paused")
	p.owner("resume")
	p.works("the owner has resumed")
	if url := p.owner("panel", "--print"); !strings.Contains(url, "http://127.0.0.1:") {
		t.Errorf("the panel is at %q", url)
	}

	p.owner("policy", "set", "exclusive", "[sh]")
	p.stands("an exclusive program may be running")
	// On a busy machine, the unit may stall before the agent has applied the policy.
	g.until("status names the setting and the remedy", func() bool {
		status := p.owner("status")
		return strings.Contains(status, "/proc is mounted hidepid=") && strings.Contains(status, "SupplementaryGroups")
	})
	p.runAs(0, "init.scope", "/run/gridagent", "doctor").printed(t, `^processes +fault +/proc is mounted hidepid=`)
	// It stays a warning for the operator, who must not learn of the owner's policy.
	g.awaitInventory("hides other users' processes").printed(t, ` on$`)

	p.owner("stop-jobs")
	p.owner("resume")
	if out := p.runAs(0, "init.scope", "mount", "-o", "remount,gid="+strconv.Itoa(serviceUID), "/proc"); out.code != 0 {
		t.Fatal(out.stderr)
	}
	g.until("the remedy shows the exclusive program", func() bool {
		return strings.Contains(p.runAs(0, "init.scope", "/run/gridagent", "status").stdout, "Waiting: sh runs")
	})
}

func TestNoexecIsExplainedToOperatorAndSubmitter(t *testing.T) {
	testenv.Slow(t)
	testenv.Root(t)
	needMicromamba(t)
	t.Parallel()
	g := newGrid(t)
	g.needSandbox()
	pc := g.joinAgent(always, "--cores", "1", "--native")
	pc.on = func(cmd *exec.Cmd) error {
		const script = `mount --bind "$1" /srv; shift; exec "$@"`
		cmd.Args = slices.Concat([]string{"sh", "-ec", script, "sh", g.dir}, cmd.Args, []string{"--state", filepath.Join("/srv", pc.name)})
		cmd.Path, cmd.SysProcAttr = "/bin/sh", &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS} // Go also makes its mounts private.
		return nil
	}
	pc.start()
	// The self-test has passed when IT changes the mount.
	g.run("gridagent", "doctor", "--state", pc.state).printed(t, `^sandbox: install +ok`)
	remount := exec.CommandContext(g.ctx, "nsenter", "--mount", "--target", strconv.Itoa(pc.cmd.Process.Pid), "mount", "-o", "remount,bind,noexec", "/srv")
	if out, err := remount.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	const cause = "/srv is mounted noexec"
	g.awaitInventory(cause).printed(t, ` limited +- +on,impaired$`)
	g.awaitInventory(cause, "-o", "wide").printed(t, `[ ,]noexec\b`)
	g.awaitInventory(`"setting": "/srv"`, "-o", "json")
	g.run("gridagent", "doctor", "--state", pc.state).printed(t, `^sandbox: .* fault .*`+cause)
	g.must("gridagent", "status", "--state", pc.state).printed(t, `^sandbox .* none with packages`)

	g.submit(g.nativeJob("zones", "true", 1, "packages: [tzdata]"))
	var why output
	g.until("why names the setting", func() bool {
		why = g.must("gridctl", "why", "zones")
		return strings.Contains(why.stdout, "on 1 of them: "+cause)
	})
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if words := strings.Fields(why.stdout); slices.Contains(words, host) || strings.Contains(why.stdout, pc.addresses().ID[:8]) {
		t.Errorf("why names the PC:\n%s", why.stdout)
	}
}
