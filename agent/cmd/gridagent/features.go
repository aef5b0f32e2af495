package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/agent/service"
	"idlegrid/jobs"
)

const (
	nativeFlag    = "native"
	keepAwakeFlag = "keep-awake"
	wakeFlag      = "wake"
)

// featureFlags are --native, --keep-awake and --wake of join and install. A flag that is not given keeps its stored value.
type featureFlags struct {
	flags  *pflag.FlagSet
	values policy.Features
}

func (f *featureFlags) register(flags *pflag.FlagSet) {
	f.flags = flags
	flags.BoolVar(&f.values.Native, nativeFlag, false, "allow native jobs, such as Python, in a sandbox; =false undoes it")
	flags.BoolVar(&f.values.KeepAwake, keepAwakeFlag, false, "keep this PC from sleeping while it works (on when an office PC joins); =false undoes it")
	flags.BoolVar(&f.values.Wake, wakeFlag, false, "let the grid wake this PC for work, and keep it awake; =false undoes it")
}

func (f *featureFlags) given() bool {
	return len(f.givenKeys()) > 0
}

// givenKeys returns the policy keys of the flags that were given.
func (f *featureFlags) givenKeys() []string {
	return policy.Features{Native: f.flags.Changed(nativeFlag), KeepAwake: f.flags.Changed(keepAwakeFlag), Wake: f.flags.Changed(wakeFlag)}.Keys()
}

// needsRestart reports whether a running agent misses the change. A PC's policy applies at once, but a systemd drop-in does not.
func (f *featureFlags) needsRestart(class peer.Class, isSystemdService bool) bool {
	return f.flags.Changed(nativeFlag) && (class == peer.AlwaysOn || isSystemdService && f.values.Native)
}

// resolve applies the flags to the features that are stored in a state folder.
func (f *featureFlags) resolve(state string) (policy.Features, error) {
	if f.values.Native && runtime.GOOS != "linux" && runtime.GOOS != "windows" {
		return policy.Features{}, jobs.WithHint(jobs.Errorf(jobs.Unsupported, "--native: only Linux and Windows have a sandbox for native jobs"),
			"leave the flag out; this machine can still run WebAssembly jobs")
	}
	if err := policy.CheckWake(runtime.GOOS); err != nil && f.values.Wake {
		return policy.Features{}, jobs.WithHint(fmt.Errorf("--wake: %w", err), "use --keep-awake, which prevents sleep while this PC works")
	}
	features, err := policy.LoadFeatures(state)
	if f.flags.Changed(nativeFlag) {
		features.Native = f.values.Native
	}
	if f.flags.Changed(keepAwakeFlag) {
		features.KeepAwake = f.values.KeepAwake
	}
	if f.flags.Changed(wakeFlag) {
		features.Wake = f.values.Wake
	}
	return features, err
}

// check returns why apply would fail, so that join can refuse before it uses the token.
func (f *featureFlags) check(i program.Installation) error {
	if i.IsService && f.flags.Changed(nativeFlag) {
		if err := service.CheckNative(); err != nil {
			return err
		}
	}
	_, err := f.resolve(i.Service.State)
	return err
}

// applyDefaults sets keep_awake for a machine that has just joined, unless the flag is given. It is on for an office PC, which might
// otherwise never finish a long unit. It is off for other classes, even if the machine was an office PC before it left.
//
// It must run before any other step that can fail, because a repeated command finds the machine joined.
func (f *featureFlags) applyDefaults(to io.Writer, i program.Installation, class peer.Class) error {
	if f.flags.Changed(keepAwakeFlag) {
		return nil
	}
	state, on := i.Service.State, class == peer.Office
	features, err := policy.LoadFeatures(state)
	wasOn := features.KeepAwake
	if features.KeepAwake = on; err == nil && on != wasOn {
		err = saveFeatures(io.Discard, state, features)
	}
	if err != nil {
		return jobs.WithHint(err, "this machine has joined; correct the fault and run: %s", i.Command("join", fmt.Sprintf("--keep-awake=%t", on)))
	}
	if !on {
		if wasOn {
			fmt.Fprintf(to, "turned off keep_awake, because this machine is not an office PC\nto undo: %s\n", i.Command("join", "--keep-awake"))
			printWarnings(to, overriddenFeatures(features, []string{"keep_awake"}, policy.DefaultPaths(state), class))
		}
		return nil
	}
	decline := []string{"--keep-awake=false"}
	if f.values.Wake || features.Wake {
		decline = append(decline, "--wake=false")
	}
	fmt.Fprintf(to, "turned on keep_awake: this PC does not sleep while it works\nto decline: %s\n", i.Command("join", decline...))
	printWarnings(to, overriddenFeatures(features, []string{"keep_awake"}, policy.DefaultPaths(state), class))
	return nil
}

// uninstallFeatures turns off the features that the next installation must request again. keep_awake stays with the machine's
// identity, because only joining turns it on by default. A reinstallation, or a second attempt after a rollback, would lose it.
func uninstallFeatures(to io.Writer, state string) error {
	features, err := policy.LoadFeatures(state)
	if err != nil { // The package must stay removable.
		fmt.Fprintf(to, "warning: cannot keep the setting keep_awake: %v\n", err)
	}
	return saveFeatures(to, state, policy.Features{KeepAwake: features.KeepAwake})
}

// apply prepares the service, if there is one, and stores the features.
func (f *featureFlags) apply(ctx context.Context, to io.Writer, i program.Installation, class peer.Class) error {
	if i.IsService && f.flags.Changed(nativeFlag) {
		i.Service.Native = f.values.Native
		if err := i.Service.ApplyNative(ctx, to); err != nil {
			return jobs.WithHint(err, "this machine has joined; correct the fault and run: %s", i.Command("join", fmt.Sprintf("--native=%t", f.values.Native)))
		}
	}
	return f.save(to, i, class)
}

// save stores the features, and reports their effect and how to undo them.
func (f *featureFlags) save(to io.Writer, i program.Installation, class peer.Class) error {
	state := i.Service.State
	features, err := f.resolve(state)
	if err != nil {
		return err
	}
	if err := saveFeatures(to, state, features); err != nil {
		return err
	}
	var undo []string
	for _, key := range f.givenKeys() {
		if slices.Contains(features.Keys(), key) {
			undo = append(undo, "--"+strings.ReplaceAll(key, "_", "-")+"=false")
		} else {
			fmt.Fprintf(to, "turned off %s\n", key)
		}
	}
	if i.IsService && f.values.Native {
		undo = append(undo, "--start")
	}
	if len(undo) > 0 {
		fmt.Fprintf(to, "to undo: %s\n", i.Command("join", undo...))
	}
	if f.values.Native { // Only the running agent can test its sandbox.
		fmt.Fprintf(to, "to check the sandbox once the agent runs: %s\n", i.Command("doctor"))
	}
	if f.values.Wake && class == peer.Office {
		fmt.Fprintf(to, "to check the adapter and the wake timer once the agent runs: %s\n", i.Command("doctor"))
	}
	printWarnings(to, overriddenFeatures(features, f.givenKeys(), policy.DefaultPaths(state), class))
	return nil
}

func printWarnings(to io.Writer, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintf(to, "warning: %s\n", warning)
	}
}

func saveFeatures(to io.Writer, state string, features policy.Features) error {
	path := filepath.Join(state, policy.SetupFile)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && features == (policy.Features{}) {
		return nil
	}
	dir, err := os.OpenRoot(state)
	if err != nil {
		return err
	}
	if err := errors.Join(features.Save(dir), service.KeepOwner(dir), dir.Close()); err != nil {
		return err
	}
	if keys := features.Keys(); len(keys) > 0 {
		fmt.Fprintf(to, "wrote %s, which turns on %s\n", path, strings.Join(keys, " and "))
	} else {
		fmt.Fprintf(to, "removed %s\n", path)
	}
	return nil
}

// overriddenFeatures explains each of the keys whose value in features has no effect.
func overriddenFeatures(features policy.Features, keys []string, paths policy.Paths, class peer.Class) (warnings []string) {
	if class == peer.AlwaysOn {
		for _, key := range features.Keys() {
			if key != "native" && slices.Contains(keys, key) {
				warnings = append(warnings, key+" has no effect on an always-on agent; turn off sleep in the system's settings")
			}
		}
		if native, err := nativeInConfig(filepath.Dir(paths.Setup), features.Native); err != nil {
			warnings = append(warnings, err.Error())
		} else if native != features.Native {
			warnings = append(warnings, fmt.Sprintf("native stays %t, because flags.yaml sets it", native))
		}
		return warnings
	}
	if class == peer.Laptop && features.Wake && slices.Contains(keys, "wake") {
		warnings = append(warnings, "the grid never wakes a laptop; here, wake has only the effect of keep_awake")
	}
	p, err := policy.Load(paths)
	if err != nil {
		return append(warnings, "the policy has errors: "+err.Error())
	}
	if p.Wake && !p.KeepAwake && slices.Contains(keys, "keep_awake") {
		warnings = append(warnings, "this PC still stays awake while it works, because wake is on and implies keep_awake")
	}
	for _, key := range keys {
		switch s, _ := p.Setting(key); {
		case s.Value == strconv.FormatBool(slices.Contains(features.Keys(), key)):
		case s.Lock != "":
			warnings = append(warnings, fmt.Sprintf("%s stays %s, because %s locks it", key, s.Value, s.Lock))
		default:
			warnings = append(warnings, fmt.Sprintf("%s stays %s, because %s sets it", key, s.Value, policy.Position(s.File, s.Line)))
		}
	}
	return warnings
}

// nativeInConfig returns the value of native in the state folder's flags.yaml, or else fallback.
func nativeInConfig(state string, fallback bool) (bool, error) {
	run := newRun()
	program.AcceptQuantities(run)
	if err := errors.Join(run.Flags().Set("state", state), run.PreRunE(run, nil)); err != nil {
		return false, err
	}
	if !run.Flags().Changed(nativeFlag) {
		return fallback, nil
	}
	return run.Flags().GetBool(nativeFlag)
}
