// Package releasetest makes signed releases, and runs the real updater with a simulated package manager. It is for tests.
package releasetest

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"

	"aead.dev/minisign"

	"idlegrid/agent/internal/updater"
	"idlegrid/agent/release"
	"idlegrid/jobs/testenv"
)

// Platform is the platform of all packages and machines.
const Platform = "linux/amd64/deb"

// Key is a release key.
type Key struct {
	Public string
	secret minisign.PrivateKey
}

// NewKey makes a key.
func NewKey(t testing.TB) Key {
	t.Helper()
	public, secret, err := minisign.GenerateKey(nil)
	testenv.Check(t, err)
	return Key{Public: public.String(), secret: secret}
}

// Release is a release with the content of its packages.
type Release struct {
	release.Release
	Content map[release.Package][]byte
}

// New returns a release of the first version, with packages of about size bytes for all versions. A package's content depends only
// on its version and its size.
func New(size int, versions ...string) Release {
	r := Release{Release: release.Release{Format: release.Format, Version: versions[0]}, Content: map[release.Package][]byte{}}
	for _, version := range versions {
		filler := make([]byte, size)
		_, _ = rand.NewChaCha8(sha256.Sum256([]byte(version))).Read(filler) // It never fails.
		data := append([]byte(version+"\n"), filler...)
		p := release.Package{
			File: "gridagent_" + version + "_amd64.deb", Version: version, Platform: Platform,
			Size: int64(len(data)), SHA256: fmt.Sprintf("%x", sha256.Sum256(data)),
		}
		r.Packages, r.Content[p] = append(r.Packages, p), data
	}
	return r
}

// Sign returns the list with a signature of each key.
func (r Release) Sign(t testing.TB, keys ...Key) release.Signed {
	t.Helper()
	list, err := json.Marshal(r.Release)
	testenv.Check(t, err)
	signed := release.Signed{List: list}
	for _, key := range keys {
		signed.Signatures = append(signed.Signatures, minisign.Sign(key.secret, list))
	}
	return signed
}

// Machine is the privileged side of a machine.
type Machine struct {
	updater.Installation
	// Restart stands for the package's scripts, which restart the agent. Its error is that of the package manager.
	Restart func(ctx context.Context, version string) error
	// BrokenUpdater is a version whose updater cannot run.
	BrokenUpdater string

	mu        sync.Mutex // guards the fields below
	version   string
	installed []string
	awake     bool
	obstacle  string
	checkErr  error
}

// NewMachine returns a machine on which a version is installed and keys are pinned.
func NewMachine(t testing.TB, version string, keys ...Key) *Machine {
	t.Helper()
	m := &Machine{Installation: updater.Installation{Folder: updater.Folder(t.TempDir()), Platform: Platform}, version: version}
	m.Preflight = m
	m.Pin(t, keys...)
	return m
}

// Pin replaces the pinned keys.
func (m *Machine) Pin(t testing.TB, keys ...Key) {
	t.Helper()
	var texts []string
	for _, key := range keys {
		texts = append(texts, key.Public)
	}
	testenv.Check(t, m.Folder.Pin(texts))
}

// RunUpdater runs the updater once, for the agent with a state folder.
func (m *Machine) RunUpdater(ctx context.Context, state string) error {
	u := updater.Updater{
		Installation: m.Installation, InboxRoot: state, InboxPath: updater.Inbox, System: m,
		Timeout: updater.DefaultTimeout, Log: slog.New(slog.DiscardHandler),
	}
	return u.Run(ctx)
}

// SetObstacle sets the results of Obstacle.
func (m *Machine) SetObstacle(reason string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.obstacle, m.checkErr = reason, err
}

// Obstacle implements updater.Preflight.
func (m *Machine) Obstacle(context.Context, uint64) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.obstacle, m.checkErr
}

// Install implements updater.System. It takes the version from the file, as a package manager does.
func (m *Machine) Install(ctx context.Context, path, _ string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	version, _, _ := strings.Cut(string(data[:min(len(data), 100)]), "\n")
	m.mu.Lock()
	before := m.version
	m.version, m.installed = version, append(m.installed, version)
	m.mu.Unlock()
	if err = m.Restart(ctx, version); errors.Is(err, updater.ErrBusy) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.version = before
	}
	return err
}

// InstalledVersion implements updater.System.
func (m *Machine) InstalledVersion(context.Context) (string, error) {
	if version := m.Version(); version != m.BrokenUpdater {
		return version, nil
	}
	return "", errors.New("the updater does not run")
}

// StayAwake implements updater.System.
func (m *Machine) StayAwake() (func(), error) {
	set := func(awake bool) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.awake = awake
	}
	set(true)
	return func() { set(false) }, nil
}

// Awake reports whether the updater prevents sleep.
func (m *Machine) Awake() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.awake
}

// Version returns the installed version.
func (m *Machine) Version() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.version
}

// Installed returns the versions that the package manager was given, in order and separated by spaces.
func (m *Machine) Installed() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Join(m.installed, " ")
}
