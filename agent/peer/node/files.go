package node

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/gossip"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
)

const (
	gridFile      = "grid.json"
	peersFile     = "peers.json"
	addressesFile = "addresses.json"

	// MaxPeers is how many addresses a peer keeps to find the grid again.
	MaxPeers = 64
)

// Grid is what a peer was told when it enrolled, beside its certificate.
type Grid struct {
	GossipKeys   [][]byte  `json:"gossip_keys"`
	Voucher      []byte    `json:"voucher"`
	VoucherEnds  time.Time `json:"voucher_ends,omitzero"` // zero: with the certificate
	Coordinators []string  `json:"coordinators"`          // host:port
	// TokensSince is, at a coordinator that was restored from its keys or lost its records, when: it does not know which
	// tokens were used before.
	TokensSince time.Time `json:"tokens_since,omitzero"`
	// PacketKey is an agent's copy of the gossip key that changes with each revocation.
	PacketKey gossip.PacketKey `json:"packet_key,omitzero"`
	// Drained is set while an operator has taken the agent out of service.
	Drained bool `json:"drained,omitempty"`
	// Stamp is the latest one that an agent got from the coordinator; see gridv1.WitnessRequest.
	Stamp []byte `json:"stamp,omitempty"`
	// RenewalRefused is the coordinator's reason if it has refused the last renewal of the certificate.
	RenewalRefused string `json:"renewal_refused,omitempty"`
}

// Addresses say where a running peer listens.
type Addresses struct {
	Grid    string       `json:"grid"`  // host:port of gRPC (TCP) and gossip (TCP and UDP), as others reach it
	Local   string       `json:"local"` // host:port of the same, as this machine reaches it
	Metrics string       `json:"metrics,omitempty"`
	ID      jobs.AgentID `json:"-"`
	IDText  string       `json:"id"`
	PID     int          `json:"pid"`
	Name    string       `json:"name,omitempty"` // Grid with the DNS name as its host, if there is one
}

// SaveGrid writes grid.json, which holds secrets.
func SaveGrid(dir *os.Root, g Grid) error { return saveJSON(dir, gridFile, g, 0o600) }

// LoadGrid reads grid.json.
func LoadGrid(dir *os.Root) (Grid, error) {
	var g Grid
	err := durable.ReadJSON(dir, gridFile, &g)
	if errors.Is(err, fs.ErrNotExist) {
		return g, notJoined(err)
	}
	return g, withHint(err, "restore it from a copy, or join the grid again with a new token, in another folder")
}

// SavePeers keeps addresses to join by, the newest first.
func SavePeers(dir *os.Root, addresses []string) error {
	return saveJSON(dir, peersFile, addresses[:min(len(addresses), MaxPeers)], 0o644)
}

// LoadPeers returns the kept addresses; none when there is no file yet.
func LoadPeers(dir *os.Root) ([]string, error) {
	var addresses []string
	if err := durable.ReadJSON(dir, peersFile, &addresses); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, withHint(err, "remove it: it is recreated, and the coordinator's address is kept elsewhere")
	}
	return slices.Clip(addresses[:min(len(addresses), MaxPeers)]), nil
}

// LostRecords reports whether a peer ran on this folder before whose records are gone: they are made first.
func LostRecords(dir *os.Root) bool {
	_, records := dir.Stat(recordsFile)
	_, blobs := dir.Stat(blobsFolder)
	return errors.Is(records, fs.ErrNotExist) && blobs == nil
}

// Forget removes what Enrol saved in the folder and the grid's revocations, and nothing else of it.
func Forget(dir *os.Root) error {
	err := identity.Remove(dir)
	for _, name := range []string{gridFile, peersFile, revokedFile} {
		err = errors.Join(err, durable.IgnoreMissing(dir.Remove(name)))
	}
	return err
}

// LoadAddresses returns where the peer with this state folder listens now.
func LoadAddresses(dir *os.Root) (Addresses, error) {
	var a Addresses
	err := durable.ReadJSON(dir, addressesFile, &a)
	if errors.Is(err, fs.ErrNotExist) {
		return a, jobs.Errorf(jobs.Unavailable, "%s has no %s: nothing runs there", dir.Name(), addressesFile)
	}
	if err != nil {
		return a, err
	}
	a.ID, err = jobs.ParseKeyID(a.IDText)
	return a, err
}

func saveJSON(dir *os.Root, name string, v any, perm fs.FileMode) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(dir, name, append(data, '\n'), perm)
}

// ClassOf returns the class in the certificate of a state folder, before a node is opened on it. If the caller may not
// read the folder, the error is of kind jobs.Denied.
func ClassOf(state string) (peer.Class, error) {
	id, err := WhoIs(state)
	if err != nil {
		return 0, err
	}
	if c := id.Caller(); c.Role != peer.Agent {
		return 0, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s is the state folder of a %s, not of an agent", state, c.Role),
			"each agent needs a state folder of its own: name it with --state")
	}
	return id.Caller().Class, nil
}

func withHint(err error, hint string) error {
	if err == nil {
		return nil
	}
	return jobs.WithHint(err, "%s", hint)
}

// notJoined adds what to do about a state folder in which no grid was joined.
func notJoined(err error) error {
	if errors.Is(err, fs.ErrNotExist) || jobs.KindOf(err) == jobs.NotFound {
		return jobs.WithHint(jobs.Errorf(jobs.NotFound, "this state folder has not joined a grid: %w", err),
			"run `gridagent join TOKEN` with a token from `gridcoordinator token`, or `gridcoordinator init` for a coordinator")
	}
	if jobs.HintOf(err) == "" {
		return withHint(err, "name the state folder, which must be this user's, with --state")
	}
	return err
}
