package offer

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs/lists"
)

// project is a job together with its folder.
type project struct {
	*Job
	root     *os.Root
	fsys     fs.FS
	resolved string // the folder's absolute path without links

	sent        map[string][]string // the names of the sent files by their folder with its final slash, both as lookupKey
	sentFolders map[string]bool     // by lookupKey
	byContent   map[string]reason   // the files that have been read
	linkTargets map[string]string   // of the links to files
}

func openProject(j *Job) (*project, error) {
	root, err := os.OpenRoot(j.Dir)
	if err != nil {
		return nil, fmt.Errorf("open the job's folder: %w", err)
	}
	p := &project{
		Job: j, root: root, fsys: os.DirFS(j.Dir), resolved: provenance.Resolved(j.Dir),
		sent: map[string][]string{}, byContent: map[string]reason{}, linkTargets: map[string]string{},
	}
	for _, name := range j.Sent {
		dir, base := path.Split(lookupKey(name))
		p.sent[dir] = append(p.sent[dir], base)
	}
	p.sentFolders = folders.ParentsOf(maps.Keys(p.sent))
	folders.AddWithParents(p.sentFolders, lookupKey(j.Start))
	return p, nil
}

// close has no error to return: nothing was written.
func (p *project) close() { _ = p.root.Close() }

// lookupKey lets a job name a file in another letter case on the systems that allow it, without getting it twice.
func lookupKey(name string) string {
	if runtime.GOOS == "linux" {
		return name
	}
	return strings.ToLower(name)
}

// sentIn returns the set of the sent files with a prefix such as data/. Small sets are much faster than one of a million paths.
func (p *project) sentIn(prefix string) map[string]bool {
	names := p.sent[lookupKey(prefix)]
	return lists.Set(names)
}

func (p *project) hasSentFiles(dir string) bool { return p.sentFolders[lookupKey(dir)] }
func (p *project) local(name string) string     { return filepath.Join(p.Dir, filepath.FromSlash(name)) }

func (p *project) exists(name string) bool {
	_, err := p.root.Lstat(name)
	return err == nil
}

// isHome reports whether a resolved path is the home folder of any user, or contains this user's.
func isHome(dir string) bool {
	parent := filepath.Dir(dir)
	isAtTop := filepath.Dir(parent) == filepath.Dir(filepath.Dir(parent))
	if parent == dir || isAtTop && slices.Contains([]string{"home", "users"}, strings.ToLower(filepath.Base(parent))) {
		return true
	}
	var homes []string
	if home, err := os.UserHomeDir(); err == nil { // A service may have none.
		homes = append(homes, home)
	}
	if runtime.GOOS != "windows" { // There, the lookup may wait for a domain controller.
		if account, err := user.Current(); err == nil && account.HomeDir != "" { // The variable may name another folder.
			homes = append(homes, account.HomeDir)
		}
	}
	return slices.ContainsFunc(homes, func(home string) bool {
		below, err := filepath.Rel(lookupKey(dir), lookupKey(provenance.Resolved(home)))
		return err == nil && filepath.IsLocal(below)
	})
}
