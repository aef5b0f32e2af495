package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"idlegrid/agent/internal/doctor"
	"idlegrid/agent/internal/updater"
	"idlegrid/agent/release"
	"idlegrid/agent/service"
	"idlegrid/jobs"
	"idlegrid/jobs/textfile"
)

const (
	upgradeKeyFlag = "upgrade-key"
	noUpgradeKey   = "none"
	// maxKeyFileBytes is enough for a key file with a long comment, in UTF-16.
	maxKeyFileBytes = 8 << 10
	upgradeKeyHint  = "give the public key that `gridctl upgrade keygen` printed (56 characters, starting with RW), the path of its .pub file, or none"
)

// upgradeKeyFlags is --upgrade-key of join and install. If it is not given, the pinned keys stay.
type upgradeKeyFlags struct {
	values []string
	keys   []string // set by check; empty for none
}

func (f *upgradeKeyFlags) register(flags *pflag.FlagSet) {
	flags.StringArrayVar(&f.values, upgradeKeyFlag, nil,
		"install upgrades that `KEY` has signed: a public release key or its .pub file; repeatable; none turns upgrades off")
}

func (f *upgradeKeyFlags) given() bool { return len(f.values) > 0 }

// check reads the keys, and returns why apply would fail, so that a command can refuse before it uses the token.
func (f *upgradeKeyFlags) check(isService bool) (err error) {
	if !f.given() {
		return nil
	}
	if f.keys, err = readUpgradeKeys(f.values); err != nil {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--%s: %w", upgradeKeyFlag, err), "%s", upgradeKeyHint)
	}
	if err := service.CheckUpdater(); err != nil {
		return fmt.Errorf("--%s: %w", upgradeKeyFlag, err)
	}
	if !isService {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--%s: only the installed service can be upgraded through the grid", upgradeKeyFlag), "leave --state out")
	}
	return nil
}

func (f *upgradeKeyFlags) apply(ctx context.Context, to io.Writer) error {
	if !f.given() {
		return nil
	}
	keys, err := release.ParseKeys(f.keys)
	if err == nil {
		err = service.PinReleaseKeys(ctx, f.keys)
	}
	if err != nil {
		return fmt.Errorf("--%s: %w", upgradeKeyFlag, err)
	}
	fmt.Fprintf(to, "upgrades through the grid are %s\n", describeUpgradeKeys(keys))
	return nil
}

func describeUpgradeKeys(keys release.Keys) string {
	if len(keys) == 0 {
		return "off: no release key is pinned"
	}
	return "on, for releases signed by " + strings.Join(keys.IDs(), " or ")
}

// upgradeFinding is doctor's line about the pinned keys.
func upgradeFinding(folder updater.Folder) *doctor.Finding {
	keys, err := folder.Keys()
	if err != nil {
		return &doctor.Finding{Check: "upgrades", Result: doctor.Warning, Detail: err.Error(), Remedy: "pin the keys again: gridagent join --upgrade-key KEY"}
	}
	return &doctor.Finding{Check: "upgrades", Result: doctor.OK, Detail: describeUpgradeKeys(keys)}
}

// readUpgradeKeys returns the distinct public keys in the flag's values.
func readUpgradeKeys(values []string) (keys []string, err error) {
	var items []string
	for _, value := range values {
		if _, err := os.Stat(value); err == nil { // A path may contain a comma.
			items = append(items, value)
		} else {
			items = append(items, strings.Split(value, ",")...)
		}
	}
	for i, item := range items {
		if item = strings.TrimSpace(item); strings.EqualFold(item, noUpgradeKey) {
			if len(items) > 1 {
				return nil, errors.New("none cannot be combined with keys")
			}
			return nil, nil
		}
		key, err := readUpgradeKey(item)
		if err != nil {
			return nil, fmt.Errorf("key %d: %w", i+1, err)
		}
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	_, err = release.ParseKeys(keys)
	return keys, err
}

// readUpgradeKey returns a key that is given as text or as a file. Its errors quote neither the text nor the file's content,
// because that may be the secret key.
func readUpgradeKey(item string) (string, error) {
	if key, found := release.PublicKeyIn(item); found {
		return key, nil
	}
	file, err := os.Open(item)
	if errors.Is(err, fs.ErrPermission) {
		return "", errors.New("no permission to read the file")
	} else if err != nil {
		return "", errors.New("neither a public key nor an existing file")
	}
	defer file.Close()
	text, err := io.ReadAll(textfile.NewReader(io.LimitReader(file, maxKeyFileBytes)))
	if err != nil {
		return "", err
	}
	if key, found := release.PublicKeyIn(string(text)); found {
		return key, nil
	}
	if strings.Contains(string(text), "secret key") {
		return "", fmt.Errorf("%s is a secret key, which must not be on the grid's machines", item)
	}
	return "", fmt.Errorf("%s does not hold exactly one minisign public key", item)
}
