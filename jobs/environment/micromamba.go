package environment

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/notice"
)

const installHint = "install it on this machine only, with conda install -c conda-forge micromamba, or as described at " +
	"https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html"

var (
	// oldVersion matches the versions that ignore CONDA_OVERRIDE_ARCHSPEC, and so choose builds for the submitter's processor.
	oldVersion = lazy.Regexp(`^[01]\.\S+`)
	// logNoise matches what micromamba's log says besides the reason for a failure.
	logNoise = lazy.Regexp(`(?m)^(critical|error) +libmamba *|Could not solve for environment specs|^ *(If you|Please try running|https://github\.com/mamba-org/).*`)
	// loginRefused matches micromamba's reports of the HTTP statuses 401 and 403.
	loginRefused = lazy.Regexp(`(?i)(response|status|code|error)\W{1,3}40[13]\b`)
)

// findMicromamba returns the path of a micromamba that is recent enough.
func findMicromamba(ctx context.Context) (string, error) {
	program, err := exec.LookPath("micromamba")
	if err != nil {
		return "", jobs.WithHint(jobs.Errorf(jobs.NotFound, "micromamba is needed to choose package versions, but it is not on PATH"), installHint)
	}
	version, err := exec.CommandContext(ctx, program, "--version").Output()
	if err != nil {
		return "", jobs.WithHint(jobs.Errorf(jobs.Unavailable, "run %s --version: %w", program, err), installHint)
	}
	if old := oldVersion().Find(version); old != nil {
		return "", jobs.WithHint(
			jobs.Errorf(jobs.Unsupported, "%s is version %s, which may choose packages that older PCs cannot run; version 2 is needed", program, old),
			"run micromamba self-update, or %s", installHint)
	}
	return program, nil
}

// solverOutput is the part of micromamba's JSON output that the grid uses.
type solverOutput struct {
	Actions struct {
		Link []solvedPackage `json:"LINK"`
	} `json:"actions"`
	Problems []string `json:"solver_problems"`
	Log      []struct {
		Level   string `json:"level"`
		Message string `json:"message"`
	} `json:"log_history"`
}

func (r *resolver) runSolverWithRetry(ctx context.Context, platform string, specs []string) ([]solvedPackage, error) {
	if r.solving != platform {
		r.solving = platform
		r.notify(notice.Progressf("solving packages for %s", platform))
	}
	packages, err := r.runSolverOnce(ctx, platform, specs)
	if jobs.KindOf(err) == jobs.Corrupt { // Another micromamba may have been writing to the cache.
		return r.runSolverOnce(ctx, platform, specs)
	}
	return packages, err
}

func (r *resolver) runSolverOnce(ctx context.Context, platform string, specs []string) ([]solvedPackage, error) {
	arguments := append([]string{"create", "--dry-run", "--name=idlegrid"}, specs...)
	stdout, err := r.runMicromamba(ctx, platform, nil, append(arguments, "--json"))
	if c, ok := errors.AsType[*conflict](err); ok && len(c.mentioned) == 0 {
		// Earlier 2.x versions explain a conflict only without --json.
		_, plainErr := r.runMicromamba(ctx, platform, nil, arguments)
		err = cmp.Or(plainErr, err)
	}
	if err != nil {
		return nil, err
	}
	var output solverOutput
	jsonErr := json.Unmarshal(stdout, &output)
	packages := output.Actions.Link
	locked := make([]lockedPackage, len(packages))
	for i := range packages {
		packages[i].URL = redact(packages[i].URL)
		locked[i] = packages[i].lockedPackage
	}
	if err := errors.Join(jsonErr, checkPackages(locked)); err != nil {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Corrupt, "read the output of micromamba: %w", err),
			"try again when no other gridctl is solving; if that fails too, delete %s, and check that the channel lists SHA-256 hashes",
			filepath.Join(r.Cache, "micromamba"))
	}
	return packages, nil
}

// runMicromamba runs a subcommand with the request's channels and the user's settings for mirrors, logins and proxies.
func (r *resolver) runMicromamba(ctx context.Context, platform string, variables, arguments []string) ([]byte, error) {
	program, err := findMicromamba(ctx)
	if err != nil {
		return nil, err
	}
	// micromamba's cache of channel indexes holds their URLs, with the login.
	root := filepath.Join(r.Cache, "micromamba")
	if err := os.MkdirAll(root, 0o700); err != nil {
		return nil, err
	}
	args := slices.Concat(arguments, []string{"--yes", "--root-prefix=" + root, "--platform=" + platform, "--override-channels"})
	for _, channel := range r.channels {
		args = append(args, "--channel="+channel)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stderr = append(append(os.Environ(), baselineVariables(platform)...), variables...), &stderr
	stdout, err := cmd.Output()
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, r.micromambaFailure(stdout, stderr.String(), err)
	}
	return stdout, nil
}

// micromambaFailure distinguishes requirements that cannot be met from other failures, such as an unreachable channel.
func (r *resolver) micromambaFailure(stdout []byte, stderr string, runErr error) error {
	text := stderr // Older versions log here instead of in the JSON output.
	var output solverOutput
	if err := json.Unmarshal(stdout, &output); err != nil && strings.TrimSpace(stderr) == "" {
		text = string(stdout)
	}
	for _, entry := range output.Log {
		if entry.Level == "error" || entry.Level == "critical" {
			text += "\n" + entry.Message
		}
	}
	isConflict := len(output.Problems) > 0 || strings.Contains(text, "Could not solve") || strings.Contains(text, "MatchSpec")
	if text = strings.TrimSpace(logNoise().ReplaceAllString(text, "")); text == "" {
		text = strings.Join(output.Problems, "\n")
	}
	switch text = redact(text); {
	case loginRefused().MatchString(text):
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "micromamba failed (%w): %s", runErr, text), loginHint)
	case isConflict:
		return parseConflict(text)
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "micromamba failed (%w): %s", runErr, text),
		"check that this machine can reach %s; behind a proxy, set HTTPS_PROXY", redact(strings.Join(r.channels, ", ")))
}
