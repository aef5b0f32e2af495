package environment

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs"
)

// solve returns the packages for one platform in link order.
func (r *resolver) solve(ctx context.Context, platform string) ([]lockedPackage, error) {
	packages, err := r.runMicromamba(ctx, platform, r.specs)
	var unsolvable *SolveError
	portable, omitted := portableSpecs(r.specs)
	if !errors.As(err, &unsolvable) || portable == nil {
		return packages, err
	}
	r.logf("the exported builds are not available for %s: trying the same versions in any build, without the pins for %s",
		platform, strings.Join(omitted, ", "))
	packages, err = r.runMicromamba(ctx, platform, portable)
	if errors.As(err, &unsolvable) {
		unsolvable.Hint = "list only the packages that the job uses: conda env export --from-history"
	}
	return packages, err
}

// solverOutput is the part of micromamba's JSON output that the grid uses.
type solverOutput struct {
	Actions struct {
		Link []lockedPackage `json:"LINK"`
	} `json:"actions"`
	Problems []string `json:"solver_problems"`
	Log      []struct {
		Level   string `json:"level"`
		Message string `json:"message"`
	} `json:"log_history"`
}

func (r *resolver) runMicromamba(ctx context.Context, platform string, specs []string) ([]lockedPackage, error) {
	program, err := exec.LookPath("micromamba")
	if err != nil {
		return nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "micromamba is needed to choose package versions, but it is not on PATH"),
			"install it on this machine only, with conda install -c conda-forge micromamba, or as described at "+
				"https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html")
	}
	r.logf("solving packages for %s", platform)
	args := []string{
		"create", "--dry-run", "--json", "--yes", "--name=idlegrid", "--root-prefix=" + filepath.Join(r.Cache, "micromamba"),
		"--platform=" + platform, "--override-channels",
	}
	for _, channel := range r.channels {
		args = append(args, "--channel="+channel)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, append(args, specs...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), baselineVariables(platform)...), &stderr
	stdout, runErr := cmd.Output()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	var output solverOutput
	jsonErr := json.Unmarshal(stdout, &output)
	if runErr != nil {
		return nil, r.solverFailure(platform, output, stderr.String(), runErr)
	}
	packages := output.Actions.Link
	for i := range packages {
		packages[i].URL = redact(packages[i].URL)
	}
	if err := errors.Join(jsonErr, checkPackages(packages)); err != nil {
		return nil, fmt.Errorf("read the output of %s: %w", program, err)
	}
	return packages, nil
}

// solverFailure distinguishes requirements that cannot be met from other failures, such as an unreachable channel.
func (r *resolver) solverFailure(platform string, output solverOutput, stderr string, runErr error) error {
	text := stderr // Older versions log here instead of in the JSON output.
	for _, entry := range output.Log {
		if entry.Level == "error" || entry.Level == "critical" {
			text += "\n" + entry.Message
		}
	}
	text = strings.TrimSpace(strings.ReplaceAll(redact(text), "Could not solve for environment specs", ""))
	if text == "" {
		text = strings.Join(output.Problems, "\n")
	}
	if len(output.Problems) == 0 && !strings.Contains(text, "MatchSpec") {
		return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "micromamba failed (%w): %s", runErr, text),
			"check that this machine can reach %s; behind a proxy, set HTTPS_PROXY", redact(strings.Join(r.channels, ", ")))
	}
	e := &SolveError{Spec: blamedSpec(r.specs, text), Hint: "loosen the version constraints"}
	subject := "the packages"
	if e.Spec != "" {
		subject = redact(e.Spec)
		e.Hint = fmt.Sprintf("check the name and version with: micromamba search -c %s --platform %s %s",
			redact(strings.Join(r.channels, " -c ")), platform, specName(e.Spec))
	}
	e.Message = fmt.Sprintf("cannot install %s on %s: %s", subject, platform, text)
	return e
}

// blamedPackage captures a package name that the solver's explanation describes as the cause of a failure.
var blamedPackage = regexp.MustCompile(`(?:─ |MatchSpec "|nothing provides requested )(?:\S*::)?([\w.+-]+)(.*)`)

// blamedSpec returns the first requested spec that the explanation names without calling it installable.
func blamedSpec(specs []string, explanation string) string {
	for _, m := range blamedPackage.FindAllStringSubmatch(explanation, -1) {
		if strings.Contains(m[2], "is installable") || strings.Contains(m[2], "can be installed") || strings.Contains(m[2], "would require") {
			continue
		}
		if i := slices.IndexFunc(specs, func(spec string) bool { return specName(spec) == strings.ToLower(m[1]) }); i >= 0 {
			return specs[i]
		}
	}
	return ""
}
