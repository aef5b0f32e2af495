package conda

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"strings"
	"time"
)

// maxOutput is how much of a failed command's output appears in the error.
const maxOutput = 2 << 10

func (in *installer) runPostLink(ctx context.Context, m *metadata) error {
	script := "bin/." + m.Name + "-post-link.sh"
	if _, err := in.root.Stat(script); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return in.run(ctx, "run the post-link script of "+m.source.Name, []string{in.shell(), path.Join(in.prefix, script)},
		"PREFIX="+in.prefix, "PKG_NAME="+m.Name, "PKG_VERSION="+m.Version, fmt.Sprint("PKG_BUILDNUM=", m.BuildNumber))
}

// shell prefers bash, which most packages' scripts assume.
func (in *installer) shell() string {
	for _, candidate := range []string{in.prefix + "/bin/bash", "/bin/bash"} {
		if _, err := os.Stat(candidate); err == nil {
			return candidate
		}
	}
	return "/bin/sh"
}

// run runs a command with the environment on PATH. action describes the command in errors.
func (in *installer) run(ctx context.Context, action string, args []string, variables ...string) error {
	env := []string{"PATH=" + in.prefix + "/bin:/usr/local/bin:/usr/bin:/bin", "CONDA_PREFIX=" + in.prefix, "HOME=/tmp", "LANG=C.UTF-8"}
	output, err := in.Run(ctx, args, append(env, variables...))
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", action, err, strings.ToValidUTF8(strings.TrimSpace(string(tail(output))), ""))
	}
	return nil
}

func runDirectly(ctx context.Context, args, env []string) ([]byte, error) {
	var output tailWriter
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, &output, &output
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // The command succeeded, but left a background process that holds its output open.
	}
	return output, err
}

func tail(output []byte) []byte { return output[max(0, len(output)-maxOutput):] }

// tailWriter keeps the last maxOutput bytes.
type tailWriter []byte

func (w *tailWriter) Write(p []byte) (int, error) {
	*w = tail(append(*w, p...))
	return len(p), nil
}
