package draft

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/notice"
)

const (
	// maxSearchedText is the number of bytes of each file that are searched for the job's absolute path.
	maxSearchedText = 1 << 20
	// parallelSearches hides the delay of opening many small files.
	parallelSearches = 4
	// nestedWorkDir is a working directory from which a few ../ lead only to empty, read-only folders. Windows PCs ignore it.
	nestedWorkDir = "/job/1/2/3/work"
)

// sandboxNeighbour matches a path that would lead from /work to a writable folder of the sandbox, also as in join("..", "out").
var sandboxNeighbour = regexp.MustCompile(`\.\.(/|["'], *)["']?(out|checkpoint)($|[^\w.-])`)

// provideOwnPath lets the units use the absolute path of the job's folder, if their command or files have it.
func (d *Draft) provideOwnPath(o *Options) error {
	s := d.Spec
	if o.AbsolutePath != "" && !s.MountAt(o.AbsolutePath) {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "the job's PCs cannot provide the path %s", o.AbsolutePath), "use relative paths, or Linux PCs")
	}
	if o.SkipUnsent || len(s.Job.Platforms) == 0 { // A WebAssembly program has no platform, and no such path.
		return nil
	}
	dir, err := jobdir.Open(s.Dir, s.Allowed)
	if err != nil {
		return err
	}
	defer dir.Close()
	texts, files := commandAndValues(s), slices.Concat(s.Scripts, s.Inputs, []string{s.Stdin}, s.UnitInputs)
	for _, v := range s.Job.Env {
		texts = append(texts, v.Value)
	}
	if s.Split != nil {
		files = append(files, s.Split.Name)
	}
	for _, n := range JudgeOwnPath(s.OwnPath, dir, "the command", texts, files, s.MountAt) {
		o.Notify(n)
	}
	if s.Job.AbsolutePath != "" {
		return nil
	}
	return nestIfNeeded(s, texts)
}

// nestIfNeeded gives a job the nestedWorkDir if a sandboxNeighbour exists here, or the texts or its scripts mention one. From /work, the
// files that a unit writes there would return into the job's folder, or be lost.
func nestIfNeeded(s *jobfile.Spec, texts []string) error {
	j, err := unsentJobOf(s)
	if err != nil {
		return err
	}
	for _, script := range j.Scripts {
		texts = append(texts, script.Text)
	}
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(provenance.Resolved(s.Dir), "..", name))
		return err == nil
	}
	if exists("out") || exists("checkpoint") || slices.ContainsFunc(texts, sandboxNeighbour.MatchString) {
		s.Job.AbsolutePath = nestedWorkDir
	}
	return nil
}

// JudgeOwnPath searches some texts and files for the absolute path of a job's folder, and returns the notices about it. subject describes
// the texts. mount gets the first spelling that is found, and reports whether the units can have it.
func JudgeOwnPath(own jobfile.OwnPath, dir *jobdir.Dir, subject string, texts, files []string, mount func(string) bool) (notices []notice.Notice) {
	places, isMounted := searchFiles(own, dir, files), false
	for _, name := range own.In([]byte(strings.Join(texts, "\n"))) {
		places[name] = cmp.Or(places[name], subject)
	}
	for _, name := range own.Spellings {
		switch place := places[name]; {
		case place == "":
		case !isMounted && mount(name):
			notices, isMounted = append(notices, notice.Infof("this job runs only on Linux PCs, because %s has the path %s", place, name)), true
		default:
			notices = append(notices, notice.MissingFile.About(name).Newf("%s has the path %s, which the PCs cannot provide", place, name).
				WithHint("use relative paths instead"))
		}
	}
	return notices
}

// searchFiles returns the first text file that has each spelling.
func searchFiles(own jobfile.OwnPath, dir *jobdir.Dir, files []string) map[string]string {
	found, places := make([][]string, len(files)), map[string]string{}
	var searches sync.WaitGroup
	for first := range parallelSearches {
		searches.Go(func() {
			for i := first; i < len(files); i += parallelSearches {
				text, _ := dir.Head(files[i], maxSearchedText) // Building the job reports a file that cannot be read.
				if calls.IsNotebook(files[i]) {
					text = []byte(calls.NotebookCode(string(text)))
				}
				if !bytes.Contains(text, []byte{0}) && !strings.HasSuffix(files[i], "/bin/activate") { // Units do not need the folder that it names.
					found[i] = own.In(text)
				}
			}
		})
	}
	searches.Wait()
	for i, spellings := range found {
		for _, name := range spellings {
			places[name] = cmp.Or(places[name], files[i])
		}
	}
	return places
}
