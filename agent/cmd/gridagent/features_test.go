package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/peer"
	"idlegrid/agent/program"
)

func TestOverriddenFeatures(t *testing.T) {
	for _, c := range []struct {
		class            peer.Class
		file, text, want string
	}{
		{peer.AlwaysOn, "flags.yaml", "disk-gib: 1TB", "keep_awake has no effect on an always-on agent; turn off sleep in the system's settings"},
		{peer.Office, "machine.yaml", "idle: 1m", ""},
		{peer.Office, "machine.yaml", "native: false", "native stays false, because machine.yaml:1 sets it"},
		{
			peer.Office, "machine.yaml", "wake: true\nkeep_awake: false",
			"this PC still stays awake while it works, because wake is on and implies keep_awake\nkeep_awake stays false, because machine.yaml:2 sets it",
		},
		{peer.Laptop, "machine.yaml", "locked: [keep_awake]", "keep_awake stays false, because machine.yaml:1 locks it"},
	} {
		state, features := t.TempDir(), policy.Features{Native: true, KeepAwake: true}
		var out strings.Builder
		if err := saveFeatures(&out, state, features); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(state, c.file), []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		paths := policy.Paths{Setup: filepath.Join(state, policy.SetupFile), Machine: []string{filepath.Join(state, "machine.yaml")}}
		got := strings.Join(overriddenFeatures(features, features.Keys(), paths, c.class), "\n")
		if got = strings.ReplaceAll(got, state+string(filepath.Separator), ""); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.class, c.text, got, c.want)
		}
	}
}

func TestWarningsOfWake(t *testing.T) {
	for class, want := range map[peer.Class]string{
		peer.Office:   "",
		peer.Laptop:   "the grid never wakes a laptop; here, wake has only the effect of keep_awake",
		peer.AlwaysOn: "wake has no effect on an always-on agent; turn off sleep in the system's settings",
	} {
		state, features := t.TempDir(), policy.Features{Wake: true}
		if err := saveFeatures(io.Discard, state, features); err != nil {
			t.Fatal(err)
		}
		paths := policy.Paths{Setup: filepath.Join(state, policy.SetupFile)}
		if got := strings.Join(overriddenFeatures(features, features.Keys(), paths, class), "\n"); got != want {
			t.Errorf("%s: got %q, want %q", class, got, want)
		}
	}
}

func TestNeedsRestart(t *testing.T) {
	for _, c := range []struct {
		flag          string
		class         peer.Class
		systemd, want bool
	}{
		{"--native=false", peer.AlwaysOn, false, true},
		{"--native=false", peer.Office, true, false},
		{"--native", peer.Office, true, true},
		{"--native", peer.Office, false, false},
		{"--keep-awake", peer.AlwaysOn, true, false},
	} {
		var f featureFlags
		f.register(pflag.NewFlagSet("", pflag.ContinueOnError))
		if err := f.flags.Parse([]string{c.flag}); err != nil || f.needsRestart(c.class, c.systemd) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestDefaultsOfANewMachine(t *testing.T) {
	for name, c := range map[string]struct {
		class         peer.Class
		flags, policy string
		before, want  bool
		wantSuffix    string
	}{
		"a desktop":        {class: peer.Office, want: true, wantSuffix: " --keep-awake=false\n"},
		"with wake":        {class: peer.Office, flags: "--wake", want: true, wantSuffix: " --keep-awake=false --wake=false\n"},
		"declined":         {class: peer.Office, flags: "--keep-awake=false"},
		"by the MSI":       {class: peer.Office, flags: "--keep-awake=0"},
		"overridden":       {class: peer.Office, policy: "keep_awake: false", want: true, wantSuffix: "policy.yaml:1 sets it\n"},
		"a laptop":         {class: peer.Laptop},
		"a former desktop": {class: peer.Laptop, before: true, wantSuffix: " --keep-awake\n"},
		"a server":         {class: peer.AlwaysOn},
	} {
		var f featureFlags
		var out strings.Builder
		f.register(pflag.NewFlagSet("", pflag.ContinueOnError))
		state := t.TempDir()
		err := errors.Join(
			f.flags.Parse(strings.Fields(c.flags)),
			os.WriteFile(filepath.Join(state, policy.LocalFile), []byte(c.policy), 0o600),
			saveFeatures(io.Discard, state, policy.Features{Native: true, KeepAwake: c.before}), // gridagent leave keeps this.
			f.applyDefaults(&out, program.InstallationOf("gridagent", state), c.class),
		)
		if err != nil || !strings.HasSuffix(out.String(), c.wantSuffix) || (out.Len() == 0) != (c.wantSuffix == "") {
			t.Errorf("%s: printed %q, %v", name, &out, err)
		}
		if got, err := policy.LoadFeatures(state); err != nil || got != (policy.Features{Native: true, KeepAwake: c.want}) {
			t.Errorf("%s: stored %+v, %v", name, got, err)
		}
	}
}

func TestUninstallKeepsOnlyKeepAwake(t *testing.T) {
	for text, want := range map[string]bool{"native: true\nkeep_awake: true\nwake: true": true, "native: true": false, "keep_awake: [": false} {
		state := t.TempDir()
		if err := errors.Join(os.WriteFile(filepath.Join(state, policy.SetupFile), []byte(text), 0o600), uninstallFeatures(io.Discard, state)); err != nil {
			t.Fatal(err)
		}
		if got, err := policy.LoadFeatures(state); err != nil || got != (policy.Features{KeepAwake: want}) {
			t.Errorf("%q: kept %+v, %v", text, got, err)
		}
	}
}

func TestFormerDesktopIsWarnedThatWakeKeepsItAwake(t *testing.T) {
	f, state := featureFlags{flags: pflag.NewFlagSet("", pflag.ContinueOnError)}, t.TempDir()
	var out strings.Builder
	err := errors.Join(
		saveFeatures(io.Discard, state, policy.Features{KeepAwake: true, Wake: true}),
		f.applyDefaults(&out, program.InstallationOf("gridagent", state), peer.Laptop),
	)
	if err != nil || !strings.Contains(out.String(), "warning: this PC still stays awake") {
		t.Errorf("printed %q, %v", &out, err)
	}
}
