package unsent

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs"
)

// programKinds are the files that lie beside a job's script for other reasons than being its data.
var programKinds = strings.Fields(".py .r .rmd .sh .awk .c .h .md .yaml .yml")

// compare returns what an observed unit lacked of the job's folder. The reasons are whole sentences about the subject. isFinal
// is set if Written has the files of all units.
func (r *Review) compare(subject string, o jobs.Observation, isFinal bool) (found []Missing) {
	shown := map[string]string{} // the paths that are here
	for _, name := range o.Missing {
		if !r.mayExamine(name) || name == "." || strings.HasSuffix(name, "-shm") { // SQLite rebuilds its -shm file.
			continue
		}
		if isBlock, _ := path.Match(r.StdinBlocks, name); isBlock { // The pattern is valid.
			reason := subject + " looked for its block as a file, but the block is only its standard input"
			found = append(found, Missing{Kind: Block, Name: r.StdinBlocks, Reason: reason})
		} else if info, err := fs.Stat(os.DirFS(r.Dir), name); err == nil && info.IsDir() {
			shown[name] = name + "/"
		} else if err == nil {
			shown[name] = name
		}
	}
	unwritable := r.unwritableFolders(subject, o.Unwritable)
	for _, name := range o.Missing {
		hasInner := slices.ContainsFunc(o.Missing, func(other string) bool { return shown[other] != "" && strings.HasPrefix(other, name+"/") })
		isWrittenTo := slices.ContainsFunc(unwritable, func(m Missing) bool { return strings.HasPrefix(m.Name+"/", name+"/") })
		if shown[name] != "" && !hasInner && !isWrittenTo {
			found = append(found, r.observedFile(name, fmt.Sprintf("%s looked for %s, which is here but was not sent", subject, shown[name])))
		}
	}
	found = slices.Concat(found, unwritable, r.observedBackslash(subject, o.Missing))
	for _, listing := range o.Listed {
		if r.mayExamine(listing.Folder) {
			found = append(found, r.compareListing(subject, listing, isFinal)...)
		}
	}
	return found
}

// unwritableFolders returns the folders of failed writes that are here. A hidden one is not Private, because the remedy sends no file.
func (r *Review) unwritableFolders(subject string, names []string) (found []Missing) {
	for _, name := range names {
		if !r.mayExamine(name) || name == "." {
			continue
		}
		if info, err := fs.Stat(os.DirFS(r.Dir), name); err == nil && info.IsDir() {
			reason := fmt.Sprintf("%s could not write into %s/, which is here but not in the unit", subject, name)
			found = append(found, Missing{Kind: Folder, Name: name, Reason: reason})
		}
	}
	return found
}

// observedFile describes a file, folder or glob. It is private if it covers any visible file that looks so.
func (r *Review) observedFile(name, reason string) Missing {
	m, p := Missing{Kind: File, Name: name, Reason: reason}, newProject(&Job{Dir: r.Dir})
	m.CoversPassword = p.coversPassword(name)
	if sent.LooksPrivate(name) || m.CoversPassword && p.lacksFile(name) {
		m.Kind = Private
	}
	for _, pattern := range []string{name, path.Join(escape(name), "**")} {
		_ = doublestar.GlobWalk(p.files, pattern, func(match string, _ fs.DirEntry) error { // An invalid pattern covers no file.
			if !strings.Contains("/"+match, "/.") && sent.LooksPrivate(match) {
				m.Kind = Private
			}
			return nil
		}, doublestar.WithNoFollow())
	}
	return m
}

// mayExamine reports whether a path from a PC is inside the job's folder, and may matter.
func (r *Review) mayExamine(name string) bool {
	_, err := filepath.Localize(name)
	return err == nil && !isIgnored(r.Ignored, name)
}

// compareListing returns the kinds of entries of which a unit saw too few. The pattern that the unit was looking for is not known. So
// a kind of which it saw none does not count in the job's top folder, nor if it is the units' output or a single note or subfolder.
func (r *Review) compareListing(subject string, l jobs.Listing, isFinal bool) (found []Missing) {
	entries, _ := fs.ReadDir(os.DirFS(r.Dir), l.Folder) // See project.
	here, written := map[string]int{}, map[string]int{}
	for _, e := range entries {
		name := path.Join(l.Folder, e.Name())
		if kind, visible := jobs.EntryKind(e); visible && !isIgnored(r.Ignored, name) && !slices.Contains(r.Described, name) {
			here[kind]++
			if r.Written[name] {
				written[kind]++
			}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(here)) {
		seen, isTop := max(l.Seen[kind], 0), l.Folder == "."
		isNamed := kind != "" && kind != jobs.FolderKind
		isData := isNamed && !slices.Contains(programKinds, strings.ToLower(kind))
		isOutput := written[kind] == here[kind] || written[kind] > 0 && !isFinal
		isAside := here[kind] == 1 && len(l.Seen) > 0 && (!isData || kind == ".txt")
		if seen >= here[kind] || isTop && !isData || seen == 0 && (isTop || isOutput || isAside) {
			continue
		}
		name, noun := l.Folder, "file"
		if isNamed {
			name = patternOf(path.Join(l.Folder, kind))
		}
		if kind == jobs.FolderKind {
			noun = "folder"
		} else if isNamed && len(here) > 1 {
			noun = kind + " file"
		}
		reason := fmt.Sprintf("%s listed %s/, and saw %d of its %s", subject, l.Folder, seen, program.Count(here[kind], noun))
		found = append(found, r.observedFile(name, reason))
	}
	return found
}

// patternOf returns the glob for the files with the same folder and extension as a path.
func patternOf(name string) string {
	return path.Join(escape(path.Dir(name)), "*"+escape(path.Ext(name)))
}

// PatternsOf returns the value for Review.SentPatterns.
func PatternsOf(files []string) map[string]bool {
	patterns := map[string]bool{}
	var last [2]string
	for _, name := range files {
		if kind := [2]string{path.Dir(name), path.Ext(name)}; kind != last { // Most files are like the one before.
			patterns[patternOf(name)], last = true, kind
		}
	}
	return patterns
}

// FilesOfOtherUnits returns the globs under which several lookups have failed, and of which files are here but none is sent or written.
// The units that were not observed probably look for those.
func (r *Review) FilesOfOtherUnits() (found []Missing) {
	if r.SentPatterns == nil {
		return nil
	}
	names := map[string][]string{} // by pattern
	for _, encoded := range r.Observations {
		o, _ := jobs.DecodeObservation(encoded) // An invalid one is empty.
		for _, name := range o.Missing {
			if pattern := patternOf(name); r.mayExamine(name) && path.Ext(name) != "" && !slices.Contains(names[pattern], name) {
				names[pattern] = append(names[pattern], name)
			}
		}
	}
	p, written := newProject(&Job{Dir: r.Dir, Ignored: slices.Concat(r.Ignored, r.Described)}), PatternsOf(slices.Collect(maps.Keys(r.Written)))
	for _, pattern := range slices.Sorted(maps.Keys(names)) {
		if len(names[pattern]) < 2 || r.SentPatterns[pattern] || written[pattern] {
			continue
		}
		first, last := slices.Min(names[pattern]), slices.Max(names[pattern])
		start := first // The words with which all names start, such as data/override_, narrow the glob.
		for !strings.HasPrefix(last, start) {
			start = start[:strings.LastIndexAny(start[:len(start)-1], "/_- ")+1]
		}
		glob := escape(start) + "*" + escape(path.Ext(first))
		if lacks, _ := p.lacksMatch(glob); lacks {
			found = append(found, r.observedFile(glob, "observed units looked for files such as "+first))
		}
	}
	return found
}
