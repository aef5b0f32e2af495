package jobfile

import (
	"io/fs"
	"path"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// globFolders returns the folders that match a pattern, and the folders of results that it skipped. As in a shell, names
// that begin with a dot need a pattern that does.
func globFolders(d *jobdir.Dir, pattern string) (folders, results []string, err error) {
	if d.IsFolder(pattern) {
		return []string{pattern}, nil, nil
	}
	if strings.Contains(pattern, "**") {
		return nil, nil, jobs.Fault("has **, which would match folders inside each other", "write one * for each level, as in subjects/*/*")
	}
	folders = []string{"."}
	for segment := range strings.SplitSeq(pattern, "/") {
		parents := folders
		folders = nil
		for _, parent := range parents {
			children, err := matchFolders(d, parent, segment)
			if err != nil {
				return nil, nil, err
			}
			for _, name := range children {
				if isGlob(segment) && holdsResults(d.FS(), name) {
					results = append(results, name)
				} else {
					folders = append(folders, name)
				}
			}
			if len(folders) > manifest.MaxFiles {
				return nil, nil, jobs.Fault("matches more folders than a job may have files", "split the job")
			}
		}
	}
	return folders, results, nil
}

// matchFolders returns the folders in parent whose name matches. A link that is broken or leaves the job's folder is an error,
// because it may stand for a folder.
func matchFolders(d *jobdir.Dir, parent, pattern string) (folders []string, err error) {
	entries, err := fs.ReadDir(d.FS(), parent)
	if err != nil {
		return nil, jobdir.Unreadable(err)
	}
	for _, e := range entries {
		name := path.Join(parent, e.Name())
		switch matches, err := path.Match(pattern, e.Name()); {
		case err != nil:
			return nil, jobs.Fault("is no glob: "+err.Error(), "")
		case !matches, strings.HasPrefix(e.Name(), ".") && !strings.HasPrefix(pattern, "."):
		case d.IsFolder(name):
			folders = append(folders, name)
		case jobdir.MayBeLink(e):
			if _, err := d.Stat(name); jobdir.IsOutsideLink(err) {
				return nil, jobdir.Unreadable(err)
			} else if err != nil {
				return nil, jobs.Fault("matches "+yamlfile.Clip(name)+", a broken link", "repair or remove it")
			}
		}
	}
	return folders, nil
}
