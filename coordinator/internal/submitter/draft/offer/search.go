package offer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/jobs/jobdir"
)

// The limits of an offer, and of the search for it.
const (
	maxFiles = 1000
	maxBytes = 64 << 20

	maxLargeFiles = 10
	minLargeBytes = 4 << 20

	maxFolders  = 10_000
	maxExcluded = 50_000
	// listingBatch is the number of a folder's entries that are read at a time.
	listingBatch = 512
)

// file is a file that can be sent.
type file struct {
	path  string
	bytes int64
}

// exclusion is a file or folder that cannot be sent.
type exclusion struct {
	path   string // ends with a slash for a folder
	reason reason
}

func (e exclusion) String() string { return fmt.Sprintf("%s (%s)", printable(e.path), e.reason) }

// mayBeNeeded reports whether the file is probably a job's data or settings.
func (e exclusion) mayBeNeeded() bool { return e.reason == tooLarge || e.reason == hasPassword }

// survey is the result of a search. Its lists are sorted by path.
type survey struct {
	files    []file
	folders  []string // all visible ones
	excluded []exclusion
	listed   []string // the folders on whose entries the result depends
	// refusal is set if there is no offer. The lists are then empty. It reads as the rest of a sentence about the job's folder.
	refusal error
}

// search is the state of one walk through the job's folder.
type search struct {
	*project
	survey
	wanted        map[string][]string // if it is not nil, the only names to examine in each folder
	unsentFolders int
}

// searchAll finds all files that the job does not send.
func (p *project) searchAll() survey { return (&search{project: p}).run() }

// searchAmong is searchAll for some paths. Its cost does not depend on the other files.
func (p *project) searchAmong(paths []string) survey {
	s, all := &search{project: p, wanted: map[string][]string{}}, map[string]bool{}
	for _, name := range paths {
		folders.AddWithParents(all, name)
	}
	for name := range all {
		s.wanted[path.Dir(name)] = append(s.wanted[path.Dir(name)], path.Base(name))
	}
	return s.run()
}

func (s *search) run() survey {
	if isHome(s.resolved) {
		return survey{refusal: errors.New("is a home folder, or contains one")}
	}
	if s.visit(".", false); s.refusal == nil {
		s.excludeLargeFiles()
	}
	if s.refusal != nil {
		return survey{refusal: s.refusal}
	}
	slices.SortFunc(s.files, func(a, b file) int { return strings.Compare(a.path, b.path) })
	slices.Sort(s.folders)
	s.sortExcluded()
	return s.survey
}

func (s *survey) sortExcluded() {
	slices.SortFunc(s.excluded, func(a, b exclusion) int { return strings.Compare(a.path, b.path) })
}

// visit examines a folder and its entries.
func (s *search) visit(dir string, isBehindLink bool) {
	isFirst, prefix := true, strings.TrimPrefix(dir+"/", "./")
	isSent := s.sentIn(prefix)
	err := s.eachBatch(dir, func(entries []fs.DirEntry) bool {
		if isFirst && !s.enter(dir, entries) {
			return false
		}
		isFirst = false
		for _, e := range entries {
			if isSent[lookupKey(e.Name())] {
				continue
			}
			if s.examine(prefix+e.Name(), e, isBehindLink); s.refusal != nil {
				return false
			}
		}
		return true
	})
	if err != nil {
		s.exclude(dir+"/", unreadable)
	}
}

// eachBatch passes a folder's entries to use until that returns false. It calls use at least once, unless there is an error.
func (s *search) eachBatch(dir string, use func([]fs.DirEntry) bool) error {
	if s.wanted != nil {
		var entries []fs.DirEntry
		for _, name := range s.wanted[dir] {
			if info, err := os.Lstat(s.local(path.Join(dir, name))); err == nil {
				entries = append(entries, fs.FileInfoToDirEntry(info))
			} else if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		use(entries)
		return nil
	}
	f, err := os.Open(s.local(dir) + string(filepath.Separator) + ".") // The dot keeps a named pipe from blocking.
	if err != nil {
		return err
	}
	defer f.Close() // It is only read.
	for {
		entries, err := f.ReadDir(listingBatch)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if !use(entries) || err != nil {
			return nil
		}
	}
}

// enter records a folder, and reports whether its entries may be offered. first has the start of its listing.
func (s *search) enter(dir string, first []fs.DirEntry) bool {
	if !s.isTop(dir) {
		if s.wanted != nil || len(first) == listingBatch || slices.ContainsFunc(first, isMarker) { // This saves system calls.
			if why := s.reasonByMarker(dir); why != "" {
				s.excludeFolder(dir, why)
				return false
			}
		}
		if !s.hasSentFiles(dir) || s.reasonByName(dir) == "" { // The search enters any folder that has a file of the job.
			s.folders = append(s.folders, dir)
		}
	}
	if s.listed = append(s.listed, dir); !s.hasSentFiles(dir) {
		if s.unsentFolders++; s.unsentFolders > maxFolders {
			s.refusal = fmt.Errorf("has more than %d other folders, such as %s", maxFolders, dir)
		}
	}
	return s.refusal == nil
}

func (s *search) examine(name string, e fs.DirEntry, isBehindLink bool) {
	switch {
	case e.IsDir() && s.hasSentFiles(name):
		s.visit(name, isBehindLink)
	case e.IsDir():
		if why := s.reasonForFolder(name); why != "" {
			s.excludeFolder(name, why)
		} else {
			s.visit(name, isBehindLink)
		}
	case jobdir.MayBeLink(e):
		s.examineLink(name, isBehindLink)
	default:
		s.examineFile(name)
	}
}

func (s *search) examineLink(name string, isBehindLink bool) {
	target, why := s.resolveLink(name)
	switch {
	case why != "":
		s.exclude(name, cmp.Or(s.reasonByName(name), why))
	case !target.IsDir():
		s.examineFile(name)
	case isBehindLink: // Links may form a cycle.
		s.exclude(name+"/", nestedLink)
	default:
		s.examine(name, fs.FileInfoToDirEntry(target), true)
	}
}

// examineFile also takes a link that is known to lead inside.
func (s *search) examineFile(name string) {
	info, err := os.Stat(s.local(name)) // On Windows, a listing may have an old size, and may not identify the file.
	if errors.Is(err, fs.ErrNotExist) { // Another program has just deleted it.
		return
	} else if err != nil {
		s.exclude(name, unreadable)
	} else if why := s.reasonForFile(name, info); why != "" {
		s.exclude(name, why)
	} else if s.files = append(s.files, file{name, info.Size()}); len(s.files) > maxFiles+maxLargeFiles {
		s.refuseCount()
	}
}

func (s *search) refuseCount() {
	s.refuse(fmt.Sprint(maxFiles, " other files"), func(file) int64 { return 1 })
}

// refuse sets the refusal for a limit. It names the subfolder whose files have the most weight, unless those at the top have more.
func (s *search) refuse(limit string, weightOf func(file) int64) {
	weights, largest := map[string]int64{}, ""
	for _, f := range s.files {
		top := f.path[:strings.IndexByte(f.path, '/')+1]
		if weights[top] += weightOf(f); weights[top] > weights[largest] {
			largest = top
		}
	}
	if s.refusal = fmt.Errorf("has more than %s", limit); largest != "" {
		s.refusal = fmt.Errorf("%w, many of them in %s", s.refusal, largest)
	}
}

// excludeFolder keeps the name of a cache, so that a script can fill it again.
func (s *search) excludeFolder(dir string, why reason) {
	if why == cache {
		if s.folders, s.listed = append(s.folders, dir), append(s.listed, dir); folders.IsEmpty(s.fsys, dir) {
			return
		}
	}
	s.exclude(dir+"/", why)
}

func (s *search) exclude(name string, why reason) {
	if s.excluded = append(s.excluded, exclusion{name, why}); len(s.excluded) > maxExcluded {
		s.refusal = fmt.Errorf("has more than %d files that are never sent, such as %s", maxExcluded, name)
	}
}

// excludeLargeFiles applies the limits of an offer.
func (s *search) excludeLargeFiles() {
	slices.SortFunc(s.files, func(a, b file) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), strings.Compare(a.path, b.path)) })
	total := sizeOf(s.files)
	for large := 0; total > maxBytes; large++ {
		largest := s.files[0]
		if large == maxLargeFiles || largest.bytes <= minLargeBytes {
			s.refuse(fmt.Sprint(maxBytes>>20, " MiB of other files"), func(f file) int64 { return f.bytes })
			return
		}
		s.exclude(largest.path, tooLarge)
		s.files, total = s.files[1:], total-largest.bytes
	}
	if len(s.files) > maxFiles {
		s.refuseCount()
	}
}

func sizeOf(files []file) (bytes int64) {
	for _, f := range files {
		bytes += f.bytes
	}
	return bytes
}

func pathsOf(files []file) []string {
	paths := make([]string, len(files))
	for i, f := range files {
		paths[i] = f.path
	}
	return paths
}
