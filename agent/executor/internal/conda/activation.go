package conda

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

const (
	metadataFolder   = "conda-meta"
	activationFolder = "etc/conda/activate.d"
	shellOutputFile  = metadataFolder + "/activate.out"
	// variablesFile holds the activated environment's variables, separated by NULs.
	variablesFile = metadataFolder + "/activated-variables"
	maxVariables  = 128 << 10
)

// saveActivation activates the environment once and saves the variables, because R's scripts alone take a second.
func (in *installer) saveActivation(ctx context.Context) error {
	variables, err := in.activate(ctx)
	if err != nil {
		return err
	}
	if err := in.root.WriteFile(variablesFile, []byte(strings.Join(slices.DeleteFunc(variables, isInherited), "\x00")), 0o600); err != nil {
		return err
	}
	_, err = Variables(in.prefix)
	return err
}

// activate returns the variables of the activated environment. It starts a shell only if a script has no equivalent in Go.
func (in *installer) activate(ctx context.Context) ([]string, error) {
	declared, err := in.declaredVariables()
	if err != nil {
		return nil, err
	}
	scripts, err := in.scriptsIn(activationFolder)
	if err != nil {
		return nil, err
	}
	variables := variableList(nil).with(in.baseVariables()...).with(declared...)
	for _, script := range scripts {
		apply := in.equivalentOf(script)
		if apply == nil {
			if err := in.requireShell(ctx, script); err != nil {
				return nil, err
			}
			return in.runActivationScripts(ctx, "activate the environment", activationFolder, declared)
		}
		variables = apply(variables)
	}
	return variables, nil
}

// scriptsIn returns the scripts in a folder of the environment, sorted by name.
func (in *installer) scriptsIn(folder string) ([]string, error) {
	return fs.Glob(in.root.FS(), folder+"/*"+scriptExtension)
}

// readShellOutput reads and deletes the file in which the shell has listed its variables.
func (in *installer) readShellOutput() ([]byte, error) {
	text, err := readSmallFile(in.root, shellOutputFile)
	if errors.Is(err, fs.ErrNotExist) { // This is no fault of this machine.
		return nil, errors.New("a script exited the shell before the activation variables were saved")
	} else if err != nil {
		return nil, fmt.Errorf("read the activation variables: %w", err)
	}
	return text, in.root.Remove(shellOutputFile)
}

// declaredVariables returns the variables that packages set through JSON files instead of scripts.
func (in *installer) declaredVariables() ([]string, error) {
	files, err := fs.Glob(in.root.FS(), "etc/conda/env_vars.d/*.json")
	if err != nil {
		return nil, err
	}
	var variables []string
	for _, file := range files {
		var values map[string]string
		text, err := readSmallFile(in.root, file)
		if err == nil {
			err = json.Unmarshal(text, &values)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		for name, value := range values {
			variables = append(variables, name+"="+value)
		}
	}
	return variables, nil
}

// Variables returns the sorted NAME=value pairs that activate the environment installed in dir, including PATH and
// CONDA_PREFIX. It is safe to call outside the sandbox, but the values are untrusted: pass them only to units.
func Variables(dir string) ([]string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	text, err := readSmallFile(root, variablesFile)
	if err != nil {
		return nil, fmt.Errorf("read the environment's activation variables: %w", err)
	}
	variables := slices.DeleteFunc(strings.Split(string(text), "\x00"), func(variable string) bool {
		name, _, ok := strings.Cut(variable, "=")
		// These describe the activating shell, or are only needed for deactivation.
		return !ok || strings.HasPrefix(name, "CONDA_BACKUP_") || slices.Contains([]string{"_", "HOME", "LANG", "OLDPWD", "PWD", "SHLVL"}, name)
	})
	slices.Sort(variables)
	return variables, nil
}

func readSmallFile(root *os.Root, name string) ([]byte, error) {
	info, err := root.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxVariables {
		return nil, fmt.Errorf("%s is not a regular file of at most %d bytes", name, maxVariables)
	}
	return root.ReadFile(name)
}
