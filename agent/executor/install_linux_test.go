package executor_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

func programWithScript(t *testing.T, postLink string) *executor.Program {
	return programWithPackage(t, map[string]string{"bin/.tool-post-link.sh": postLink})
}

// prepareInBackground returns the result of Prepare, once its install script has created the file "started".
func prepareInBackground(ctx context.Context, t *testing.T, p *executor.Pool, environments, script string) <-chan error {
	prog, result := programWithScript(t, "touch $PREFIX/started; "+script), make(chan error, 1)
	go func() { result <- p.Prepare(ctx, prog) }()
	for {
		started, err := filepath.Glob(environments + "/*/*/started")
		if must(t, err); len(started) > 0 {
			return result
		}
		select {
		case err := <-result:
			t.Fatalf("Prepare returned before its script started: %v", err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func TestHangingInstallationDoesNotBlockOthers(t *testing.T) {
	p, environments := newNativePool(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	hanging := prepareInBackground(ctx, t, p, environments, "sleep 600")
	must(t, p.Prepare(ctx, programWithScript(t, "true")))
	cancel()
	if err := <-hanging; !errors.Is(err, context.Canceled) {
		t.Errorf("the hanging installation ended with %v", err)
	}
}

func TestHangingInstallScriptTimesOut(t *testing.T) {
	for file, want := range map[string]string{
		"bin/.tool-post-link.sh":       "run the post-link script of tool-1-0.conda: timed out after 3s",
		"etc/conda/activate.d/tool.sh": "activate the environment: timed out after 3s",
	} {
		p, _ := newNativePool(t)
		p.SetScriptTimeout(3 * time.Second) // The check of the shell must end in time.
		err := p.Prepare(t.Context(), programWithPackage(t, map[string]string{file: "sleep 60"}))
		if _, unusable := errors.AsType[*executor.UnusableError](err); !unusable || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v", file, err)
		}
	}
}

func TestFrozenInstallScriptDoesNotTimeOut(t *testing.T) {
	const timeout = 3 * time.Second
	p, environments := newNativePool(t)
	p.SetScriptTimeout(timeout)
	result := prepareInBackground(t.Context(), t, p, environments, "sleep 1")
	must(t, p.Allow(0))
	time.Sleep(timeout)
	must(t, p.Allow(2))
	must(t, <-result)
}

func TestInstallationFaultsAreAttributed(t *testing.T) {
	p, _ := newNativePool(t)
	for script, want := range map[string]struct {
		unusable bool
		kind     jobs.ErrorKind
	}{
		"echo broken; exit 1":           {unusable: true},
		"no-such-system-tool":           {},
		"/bin/echo data >/dev/full":     {kind: jobs.Exhausted},
		"cat /proc/self/mem >/dev/null": {}, // an I/O error

		"mkdir -p $PREFIX/etc/conda/env_vars.d; umask 777; : >$PREFIX/etc/conda/env_vars.d/unreadable.json": {},
	} {
		err := p.Prepare(t.Context(), programWithScript(t, script))
		if _, unusable := errors.AsType[*executor.UnusableError](err); err == nil || unusable != want.unusable || jobs.KindOf(err) != want.kind {
			t.Errorf("%s: error %v, want %+v", script, err, want)
		}
	}
}
