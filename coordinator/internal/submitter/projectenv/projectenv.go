// Package projectenv finds the installed environment that a command such as uv run or conda activate chooses on this computer. It asks
// the tool, and installs nothing. Only a command that the user has typed may get here, because these tools run code of the project.
package projectenv

import (
	"cmp"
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

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/condaenv"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs"
)

// ErrMissing is wrapped in the error of Find for an environment that its tool would first create or update.
var ErrMissing = errors.New("the environment is missing or out of date")

// Find returns the absolute path of an environment. dir is the command's working directory.
func Find(ctx context.Context, e calls.Environment, dir string) (prefix string, err error) {
	create := "python -m venv " + e.Name
	switch e.Tool {
	case "":
		prefix = e.Name
	case "uv":
		prefix, create, err = findUV(ctx, e, dir)
	case "pixi":
		prefix, create, err = findPixi(ctx, e, dir)
	default:
		prefix, create, err = findConda(ctx, e, dir)
	}
	if err != nil {
		return "", jobs.WithHint(fmt.Errorf("%s: %w", e, err), "%s", cmp.Or(jobs.HintOf(err), "check that `"+create+"` works, or list the packages with -p or --environment"))
	}
	if rest, isInHome := strings.CutPrefix(prefix, "~/"); isInHome {
		prefix = filepath.Join(os.Getenv("HOME"), rest)
	} else if prefix != "" && !filepath.IsAbs(prefix) {
		prefix = filepath.Join(dir, prefix)
	}
	if prefix == "" || pythonenv.DirOf(filepath.Join(prefix, "python")) != prefix {
		return "", jobs.WithHint(fmt.Errorf("%s: %w", e, ErrMissing), "run `%s`, or list the packages with -p or --environment", create)
	}
	hasVariables, err := hasOwnVariables(prefix)
	if hasVariables && prefix != os.Getenv("CONDA_PREFIX") {
		return "", jobs.WithHint(fmt.Errorf("%s: the PCs do not set the variables of %s", e, prefix), "activate it before you run gridctl, and %s", passVariables)
	}
	return prefix, err
}

// hasOwnVariables reports whether the user has attached variables to a conda environment, or an activation script that no package has.
func hasOwnVariables(prefix string) (bool, error) {
	state, err := os.ReadFile(filepath.Join(prefix, "conda-meta", "state")) //nolint:gosec // The user's own command names it.
	scripts, listErr := os.ReadDir(filepath.Join(prefix, "etc", "conda", "activate.d"))
	if err = errors.Join(durable.IgnoreMissing(err), durable.IgnoreMissing(listErr)); err != nil || len(scripts) == 0 {
		return condaVariables.Match(state), err
	}
	e, err := condaenv.Open(prefix)
	for i := 0; i < len(scripts) && err == nil; i++ {
		var owner string
		if owner, err = e.Owner(filepath.Join(prefix, "etc", "conda", "activate.d", scripts[i].Name())); owner == "" && err == nil {
			return true, nil
		}
	}
	return condaVariables.Match(state), err
}

const passVariables = "pass the variables that the job needs with --env NAME"

// These match the variables that a user has attached to an environment. Package unsent notices them only if they are set.
var (
	condaVariables = regexp.MustCompile(`"env_vars":\s*\{\s*"`)
	pixiActivation = regexp.MustCompile(`(?m)^(\[[^#\n]*\bactivation[.\]]|activation *[.=])`)
)

// ask runs a tool, and decodes its output into answer unless that is nil.
func ask(ctx context.Context, dir string, answer any, words ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, words[0], words[1:]...) //nolint:gosec // The user's own command names the tool.
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err == nil && answer != nil {
		err = json.Unmarshal(out, answer)
	}
	if err != nil {
		return "", fmt.Errorf("cannot ask %s for its environment: %w %.400s", words[0], err, strings.Join(strings.Fields(stderr.String()), " "))
	}
	return strings.TrimSpace(string(out)), nil
}

// change is a step of uv sync.
type change struct{ Action, Version string }

// addsRelease is false for the project itself, which uv installs again whenever the time of pyproject.toml changes.
func (c change) addsRelease() bool { return c.Action == "installed" && c.Version != "" }

func findUV(ctx context.Context, e calls.Environment, dir string) (prefix, create string, err error) {
	if file := os.Getenv("UV_ENV_FILE"); file != "" {
		return "", "", jobs.WithHint(fmt.Errorf("the PCs do not read %s, which UV_ENV_FILE names", file), "unset UV_ENV_FILE, and %s", passVariables)
	}
	options := strings.Split(e.Options, "\n")
	sync := slices.DeleteFunc(append([]string{"uv", "sync"}, options...), func(option string) bool {
		return slices.Contains([]string{"", "-m", "--module", "-s", "--script", "--no-sync"}, option)
	})
	if e.Subject != "" {
		sync = append(sync, "--script", e.Subject)
	} else if !strings.Contains(e.Options, "=") && findUpwards(dir, "uv.lock") == "" { // uv has installed no project, but may use a venv.
		if project := findUpwards(dir, "pyproject.toml"); project != "" {
			return filepath.Join(filepath.Dir(project), ".venv"), "uv sync", nil
		}
		python, err := ask(ctx, dir, nil, "uv", "python", "find", "--offline")
		return pythonenv.DirOf(python), "uv venv", err
	}
	var answer struct {
		Sync struct {
			Environment struct{ Path string }
			Action      string
			Changes     []change
		}
	}
	_, err = ask(ctx, dir, &answer, append(sync, "--dry-run", "--inexact", "--offline", "--output-format=json")...)
	if slices.Contains(options, "--no-sync") || answer.Sync.Action == "check" && !slices.ContainsFunc(answer.Sync.Changes, change.addsRelease) {
		prefix = answer.Sync.Environment.Path
	}
	return prefix, strings.Join(sync, " "), err
}

func findPixi(ctx context.Context, e calls.Environment, dir string) (prefix, create string, err error) {
	var answer struct {
		Project struct {
			Manifest string `json:"manifest_path"`
		} `json:"project_info"`
		Environments []struct {
			Name, Prefix string
			Tasks        []string
		} `json:"environments_info"`
	}
	name := cmp.Or(e.Name, os.Getenv("PIXI_ENVIRONMENT_NAME"), "default")
	manifest := slices.DeleteFunc(strings.Split(e.Options, "\n"), func(option string) bool { return !strings.Contains(option, "=") })
	create = strings.Join(append([]string{"pixi install -e " + name}, manifest...), " ")
	if _, err := ask(ctx, dir, &answer, append([]string{"pixi", "info", "--json"}, manifest...)...); err != nil || answer.Project.Manifest == "" {
		return "", create, err
	}
	for _, found := range answer.Environments {
		if slices.Contains(found.Tasks, e.Subject) {
			return "", "", jobs.WithHint(fmt.Errorf("the PCs cannot run the task %s", e.Subject), "write the task's command after pixi run; `pixi run --dry-run %s` shows it", e.Subject)
		} else if found.Name == name {
			prefix = found.Prefix
		}
	}
	text, err := os.ReadFile(answer.Project.Manifest)
	if pixiActivation.Match(text) && prefix != os.Getenv("CONDA_PREFIX") {
		err = jobs.WithHint(fmt.Errorf("the PCs do not apply the activation table of %s", answer.Project.Manifest), "start gridctl with pixi run, and %s", passVariables)
	}
	return prefix, create, err
}

func findConda(ctx context.Context, e calls.Environment, dir string) (prefix, create string, err error) {
	if create = e.Tool + " env create -n " + e.Name; strings.ContainsAny(e.Name, `/\`) {
		return e.Name, e.Tool + " env create -p " + e.Name, nil
	} else if e.Name == "" || e.Name == os.Getenv("CONDA_DEFAULT_ENV") {
		return os.Getenv("CONDA_PREFIX"), e.Tool + " activate " + cmp.Or(e.Name, "NAME"), nil
	}
	var answer struct{ Envs []string }
	program := cmp.Or(os.Getenv(strings.ToUpper(strings.TrimPrefix(e.Tool, "micro"))+"_EXE"), e.Tool) // The tool is often a shell function.
	_, err = ask(ctx, dir, &answer, program, "env", "list", "--json")
	matches := slices.DeleteFunc(answer.Envs, func(found string) bool {
		return filepath.Base(found) != e.Name && (e.Name != "base" || !isBase(found))
	})
	if len(matches) > 1 {
		err = jobs.WithHint(fmt.Errorf("that name may mean %s", strings.Join(matches, " or ")), "activate the environment before you run gridctl")
	}
	return strings.Join(matches, ""), create, err
}
