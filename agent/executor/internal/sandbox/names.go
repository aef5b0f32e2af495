package sandbox

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// The names of the folders above a unit's files are short. By default Windows limits a path to 259 characters, and joblib needs
// 158 of them below the temporary folder.
const (
	parentNameLength = 4
	stageNameLength  = 6
)

// ParentPrefix starts the name of a folder from NewParent.
const ParentPrefix = "idlegrid-units-"

// NewParent creates a folder for stages in dir.
func NewParent(dir string) (string, error) {
	return makeRandomFolder(dir, ParentPrefix, parentNameLength)
}

// makeRandomFolder is os.MkdirTemp with a given number of random characters.
func makeRandomFolder(parent, prefix string, length int) (dir string, err error) {
	const attempts = 100
	for range attempts {
		dir = filepath.Join(parent, prefix+strings.ToLower(rand.Text()[:length]))
		if err = os.Mkdir(dir, 0o700); !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return dir, err
}

// uniqueName identifies the sandbox of a folder among those of all pools and accounts on this machine.
func uniqueName(dir string) string {
	sum := sha256.Sum256([]byte(filepath.Base(filepath.Dir(dir)) + filepath.Base(dir)))
	return fmt.Sprintf("idlegrid.%x", sum[:8])
}

// profileName returns the name of a sandbox's AppContainer, which becomes part of TEMP. Windows refuses to create a second profile
// with the same name, so two sandboxes of an account never share one.
func profileName(dir string) string {
	if name := filepath.Base(dir); len(name) == stageNameLength {
		return "idlegrid." + name
	}
	return uniqueName(dir) // A release with longer folder names has abandoned this one.
}

// tempFolder returns a unit's TMPDIR and LOCALAPPDATA on Windows.
func tempFolder(dir string) string { return filepath.Join(dir, writablePart, "tmp") }

// containerTempFolder returns the folder below LOCALAPPDATA to which Windows redirects an AppContainer's TEMP.
func containerTempFolder(dir string) string {
	return filepath.Join(tempFolder(dir), "Packages", profileName(dir), "AC", "Temp")
}
