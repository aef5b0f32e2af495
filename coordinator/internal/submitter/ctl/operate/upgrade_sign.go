package operate

import (
	"context"
	"slices"
	"strings"

	"aead.dev/minisign"
	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/agent/release"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/releasedir"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

func newUpgradeKeygenCommand(con *console.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "keygen KEYFILE",
		Short: "Create a release key",
		Long: "keygen writes a minisign secret key to KEYFILE and its public key to KEYFILE.pub, and prints the public key. It\n" +
			"needs no login, and replaces no file.\n\n" +
			"It asks for a passphrase; without a terminal, that is the first line of standard input. An empty one leaves the key\n" +
			"unencrypted. Encryption needs 1 GiB of memory.\n\n" +
			"The key can sign software that runs as root on every PC. Keep it off the coordinator, and back it up.",
		Example:           "  gridctl upgrade keygen release.key",
		Args:              cmdline.Exactly("KEYFILE"),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
		RunE:              func(cmd *cobra.Command, args []string) error { return generateReleaseKey(cmd.Context(), con, args[0]) },
	}
}

func generateReleaseKey(ctx context.Context, con *console.Console, path string) error {
	var passphrase string
	public, err := releasedir.GenerateKey(path, func() (_ string, err error) {
		passphrase, err = con.AskNewPassphrase(ctx)
		return passphrase, err
	})
	if err != nil {
		return err
	}
	con.Infof("wrote release key %s to %s, and its public key to %[2]s%s", release.KeyID(public.ID()), path, releasedir.PublicSuffix)
	con.Infof("keep %s off the coordinator, and back it up; pin the public key on each PC:", path)
	con.Infof("  gridagent join --upgrade-key %s\n  or, for the MSI: UPGRADE_KEY=%[1]s", public)
	if passphrase == "" {
		con.Warn(path + " is not encrypted: anyone who can read it can sign software that runs as root on the PCs")
	}
	return console.ShowTable(con.Stdout, [][]string{{public.String()}}, 0)
}

func newUpgradeSignCommand(con *console.Console) *cobra.Command {
	var keyFiles, pins []string
	cmd := &cobra.Command{
		Use:   "sign FOLDER --key KEYFILE",
		Short: "Sign the agent's packages in a folder",
		Long: "sign lists the deb, rpm and MSI packages of gridagent in FOLDER/release.json, and signs that list. It replaces all\n" +
			"earlier signatures, and needs no login. The packages must have their original names. The signature expires after\n" +
			program.Count(releasedir.ValidDays, "day") + ".\n\n" +
			"The newest version is the release. Older packages are for rollbacks: a machine's first upgrade through the grid needs\n" +
			"the package of its installed version.\n\n" +
			"Without a terminal, standard input has one line with the passphrase of each encrypted key.",
		Example: "  gridctl upgrade sign packages --key release.key\n" +
			"  gridctl upgrade sign packages --key old.key --key new.key --pin RWQf6L...",
		Args:              cmdline.Exactly("FOLDER"),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs),
		RunE: func(cmd *cobra.Command, args []string) error {
			return signRelease(cmd.Context(), con, args[0], keyFiles, pins)
		},
	}
	cmd.Flags().StringArrayVar(&keyFiles, "key", nil, "the secret key's `KEYFILE`; repeatable: a machine needs to have pinned only one of the keys")
	cmd.Flags().StringArrayVar(&pins, "pin", nil, "a `PUBLICKEY` or its .pub file, which machines pin when they install this release, in place of all their keys; repeatable")
	return cmd
}

func signRelease(ctx context.Context, con *console.Console, dir string, keyFiles, pinTexts []string) error {
	if len(keyFiles) == 0 {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "upgrade sign: expected --key KEYFILE"), "gridctl upgrade keygen KEYFILE creates a key")
	} else if len(keyFiles) > release.MaxKeys {
		return jobs.Errorf(jobs.Invalid, "upgrade sign: %d keys; the limit is %d", len(keyFiles), release.MaxKeys)
	}
	pins, err := releasedir.ParsePins(pinTexts)
	if err != nil {
		return err
	}
	r, err := releasedir.Scan(dir, pins)
	if err != nil {
		return err
	}
	var keys []minisign.PrivateKey
	var signers release.Keys
	for _, path := range keyFiles {
		key, err := releasedir.ReadKey(path, func() (string, error) { return con.AskSecret(ctx, "Passphrase of "+path) })
		if err != nil {
			return err
		}
		if public := releasedir.PublicKey(key); !hasKey(signers, public) {
			keys, signers = append(keys, key), append(signers, public)
		}
	}
	removed, err := releasedir.Sign(dir, r, keys)
	if err != nil {
		return err
	}
	rows := [][]string{{"PLATFORM", "VERSION", "USE", "FILE", "SHA-256"}}
	for _, p := range r.Packages {
		use := "rollback"
		if p.Version == r.Version {
			use = "upgrade"
		}
		rows = append(rows, []string{p.Platform, p.Version, use, p.File, p.SHA256})
	}
	slices.SortStableFunc(rows[1:], func(x, y []string) int { return strings.Compare(x[0], y[0]) })
	if err := console.ShowTable(con.Stdout, rows, 0); err != nil {
		return err
	}
	for _, name := range removed {
		con.Infof("removed the earlier signature %s", name)
	}
	con.Infof("signed release %s with key %s; next: gridctl upgrade start %s", r.Version, strings.Join(signers.IDs(), " and key "), dir)
	con.Infof("the signature expires on %s; after that, sign and start again", wording.ZonedMinute(r.Expires))
	explainRelease(con, r, signers, pins)
	return nil
}

// explainRelease prints the keys that a release pins, and the machines that may refuse it.
func explainRelease(con *console.Console, r release.Release, signers, pins release.Keys) {
	withoutUpgrade, withoutRollback := releasedir.Gaps(r)
	if len(withoutRollback) > 0 {
		con.Infof("note: there is no older package for %s. A machine's first upgrade through the grid needs the package of its "+
			"installed version in the folder, for a rollback. After that, the machine keeps its last package.", strings.Join(withoutRollback, ", "))
	}
	if len(pins) > 0 {
		con.Infof("THIS RELEASE REPLACES THE PINNED KEYS. A machine that installs it then trusts only:")
		for _, key := range pins {
			con.Infof("  %s  %s", release.KeyID(key.ID()), key)
		}
		for _, key := range signers {
			if !hasKey(pins, key) {
				con.Warn("this release retires the signing key " + release.KeyID(key.ID()) + "; to keep it, sign again and add --pin " + key.String())
			}
		}
	}
	if len(withoutUpgrade) > 0 {
		con.Warn("there is no package of version " + r.Version + " for " + strings.Join(withoutUpgrade, ", ") + ": those machines will refuse the release")
	}
}

func hasKey(keys release.Keys, key minisign.PublicKey) bool {
	return slices.ContainsFunc(keys, func(k minisign.PublicKey) bool { return k.Equal(key) })
}
