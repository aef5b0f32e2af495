package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The saved data names this host, user and folder in place of the real ones. Some files must store absolute paths.
const (
	savedHost   = "saved-pc"
	savedUser   = "saved-admin"
	savedFolder = "/tmp/idlegrid-saved"
	// savedUserID is this process's ID in the namespaces of make save-release. It has no account, so programs use $USER.
	savedUserID = 54321

	savedArchives = "../savedtest/testdata"
)

// These are the first releases that have a feature, by the last part of their version. Package savedtest has the same numbers.
const (
	savesTokenList = 851
	savesBackup    = 1132 // and groups, reuse, folders in outputs, and Python
	savesArchive   = 1733
	savesCommands  = 1935
)

// savedFacts is facts.json. It has the values that differ each time a release is saved.
type savedFacts struct {
	Saved     time.Time
	Folder    string
	Addresses map[string]string   // by state folder
	Keys      map[string]string   // by state folder or person
	Tokens    map[string]string   // by what has happened to them
	Jobs      map[string]string   // by name
	Reports   map[string][]string // by job name
	// AccountedHours is the useful CPU time of the job "finished", according to the release's gridctl savings.
	AccountedHours float64
}

// releaseSaver runs a release's programs on a throw-away grid.
type releaseSaver struct {
	*grid
	number int // the last part of the release's version
	facts  savedFacts
}

// TestSaveRelease is make save-release. It writes the archive of one release, which the tests of package savedtest open.
func TestSaveRelease(t *testing.T) {
	name := os.Getenv("SAVE_RELEASE")
	if name == "" {
		t.Skip("runs with make save-release")
	}
	commit := gitOutput(t, "rev-parse", "--verify", name+"^{commit}")
	number, err := strconv.Atoi(gitOutput(t, "rev-list", "--count", commit))
	noError(t, err)
	programs, err := buildReleased(commit)
	noError(t, err)
	python := preparePython(t, commit, number)
	traces := machineTraces(t)
	hideMachine(t)

	s := newReleaseSaver(t, programs, number)
	s.saveGrid()
	if number >= savesBackup {
		s.saveNamedMaps(python)
	}
	s.facts.Saved = time.Now().UTC()
	facts, err := json.MarshalIndent(s.facts, "", "  ")
	noError(t, err)
	s.put(s.path("facts.json"), string(facts))

	archive := filepath.Join(savedArchives, fmt.Sprintf("0.0.%d-%s.tar.gz", number, commit[:8]))
	noError(t, os.WriteFile(archive, packSavedFolder(t, traces), 0o644))
	t.Log("wrote", archive)
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func gitOutput(t *testing.T, args ...string) string {
	t.Helper()
	if shallow, err := exec.Command("git", "rev-parse", "--is-shallow-repository").Output(); err != nil || string(shallow) != "false\n" {
		t.Fatalf("a release's version counts its commits, so this needs a full clone: %q, %v", shallow, err)
	}
	out, err := exec.Command("git", args...).Output()
	if err != nil {
		t.Fatalf("git %v: %v", args, err)
	}
	return strings.TrimSpace(string(out))
}

// hideMachine gives the programs that start from now on a neutral host name, user name and time zone. It does not hide the
// network, which Python's packages need, so the coordinator stores this machine's subnets among those that it can wake.
func hideMachine(t *testing.T) {
	t.Helper()
	if os.Getuid() != savedUserID { // Outside the namespaces, root would rename the real machine.
		t.Fatal("run this test with make save-release")
	}
	noError(t, syscall.Sethostname([]byte(savedHost)))
	t.Setenv("USER", savedUser)
	t.Setenv("LOGNAME", savedUser)
	t.Setenv("SUDO_USER", "")
	t.Setenv("TZ", "UTC")
}

func newReleaseSaver(t *testing.T, programs string, number int) *releaseSaver {
	t.Helper()
	if err := os.Mkdir(savedFolder, 0o700); err != nil {
		t.Fatalf("%v; delete that folder unless another release is being saved", err)
	}
	t.Cleanup(func() { noError(t, os.RemoveAll(savedFolder)) })
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return &releaseSaver{
		grid:   &grid{t: t, ctx: ctx, dir: savedFolder, submitter: alice, programs: programs},
		number: number,
		facts: savedFacts{
			Folder: savedFolder, Addresses: map[string]string{}, Keys: map[string]string{}, Tokens: map[string]string{},
			Jobs: map[string]string{}, Reports: map[string][]string{},
		},
	}
}

// saveGrid leaves the stopped daemons' state, the logins, the submitter's folders and a backup in the grid's folder.
func (s *releaseSaver) saveGrid() {
	s.startDaemons()
	s.enrolPeople()
	s.writeProject()
	s.runEndedJobs()
	s.startUnfinishedJobs()
	if s.number >= savesBackup {
		s.administer("backup", s.path("backup.tar"))
	}
	for _, d := range append(s.agents, s.coordinator) {
		d.stop()
	}
}

func (s *releaseSaver) administer(args ...string) {
	s.t.Helper()
	s.must("gridcoordinator", append(args, "--state", s.coordinator.state)...)
}

// startDaemons gives each daemon an IP address of its own, which the tests reuse in a simulated network.
func (s *releaseSaver) startDaemons() {
	s.coordinator = s.daemon("gridcoordinator", "coordinator", "--listen", "127.0.125.1:0")
	s.administer("init")
	if s.number >= savesBackup { // The default is a fixed port.
		s.coordinator.flags = append(s.coordinator.flags, "--page", "none")
	}
	s.coordinator.start()
	s.logIn(alice, "submitter")
	for _, ip := range []string{"127.0.125.2", "127.0.125.3"} {
		s.addAgent(always, "--listen", ip+":0", "--cores", "4") // Each gated unit keeps a core.
	}
	s.awaitEligible(len(s.agents))
	for _, d := range append(s.agents, s.coordinator) {
		s.facts.Addresses[d.name], s.facts.Keys[d.name] = d.addresses().Grid, d.addresses().ID
	}
}

// logIn makes a person's login, and returns the token that it has used.
func (s *releaseSaver) logIn(person, role string) (token string) {
	token = s.token("--role", role, "--owner", person)
	s.as(person, func() {
		s.must("gridctl", "login", token)
		id, err := s.login()
		noError(s.t, err)
		s.facts.Keys[person] = id.ID().String()
	})
	return token
}

func (s *releaseSaver) enrolPeople() {
	s.facts.Tokens["used"] = s.logIn("olivia", "operator")
	s.facts.Tokens["unused"] = s.token("--role", "submitter", "--owner", "carol")
	s.logIn("bob", "submitter")
	s.administer("revoke", s.facts.Keys["bob"])
	if s.number >= savesTokenList {
		s.facts.Tokens["revoked"] = s.token("--role", "submitter", "--owner", "dave")
		s.administer("token", "revoke", s.facts.Tokens["revoked"])
	}
	if s.number >= savesBackup {
		s.as("olivia", func() {
			s.until("both agents have checked in", func() bool {
				return strings.Count(s.must("gridctl", "nodes", "--all").stdout, savedHost) >= len(s.agents)
			})
			s.must("gridctl", "group", "add", "finance", s.facts.Keys["agent1"], s.facts.Keys["agent2"], "--submitter", alice)
		})
	}
}
