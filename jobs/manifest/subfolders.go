package manifest

import (
	"io/fs"
	"path"
	"strings"

	"idlegrid/jobs/yamlfile"
)

// globFolders returns the folders that match a pattern, and the folders of results that it skipped. As in a shell, names
// that begin with a dot need a pattern that does.
func (d *folder) globFolders(pattern string) (folders, results []string, err error) {
	if d.isFolder(pattern) {
		return []string{pattern}, nil, nil
	}
	if strings.Contains(pattern, "**") {
		return nil, nil, fault("has **, which would match folders inside each other", "write one * for each level, as in subjects/*/*")
	}
	folders = []string{"."}
	for segment := range strings.SplitSeq(pattern, "/") {
		parents := folders
		folders = nil
		for _, parent := range parents {
			children, err := d.matchFolders(parent, segment)
			if err != nil {
				return nil, nil, err
			}
			for _, name := range children {
				if isGlob(segment) && holdsResults(d.root.FS(), name) {
					results = append(results, name)
				} else {
					folders = append(folders, name)
				}
			}
			if len(folders) > MaxFiles {
				return nil, nil, fault("matches more folders than a job may have files", "split the job")
			}
		}
	}
	return folders, results, nil
}

// matchFolders returns the folders in parent whose name matches. A link that is broken or leaves the job's folder is an error,
// because it may stand for a folder.
func (d *folder) matchFolders(parent, pattern string) (folders []string, err error) {
	entries, err := fs.ReadDir(d.root.FS(), parent)
	if err != nil {
		return nil, unreadable(err)
	}
	for _, e := range entries {
		name := path.Join(parent, e.Name())
		switch matches, err := path.Match(pattern, e.Name()); {
		case err != nil:
			return nil, fault("is no glob: "+err.Error(), "")
		case !matches, strings.HasPrefix(e.Name(), ".") && !strings.HasPrefix(pattern, "."):
		case d.isFolder(name):
			folders = append(folders, name)
		case mayBeLink(e):
			if _, err := d.root.Stat(name); isOutsideLink(err) {
				return nil, unreadable(err)
			} else if err != nil {
				return nil, fault("matches "+yamlfile.Clip(name)+", a broken link", "repair or remove it")
			}
		}
	}
	return folders, nil
}
