// Package companions finds the files that programs look for beside a file, such as the world file of an image or the write-ahead log of a
// database. Many programs give another answer without them, and no error.
package companions

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/jobs/manifest"
)

// rule lists the files that programs look for beside a file, without being told their names.
type rule struct {
	extensions []string // of that file, in lower case; none: any
	afterStem  []string // endings that replace its extension
	afterName  []string // endings that follow its whole name
}

// allRules leaves out large indexes, such as those of sequence aligners: their programs fail clearly without them.
func allRules() []rule {
	words := strings.Fields
	return []rule{
		{nil, nil, words("-wal -journal .wal .aux.xml")}, // SQLite, DuckDB and GDAL
		{words(".png .jpg .jpeg .tif .tiff .gif .bmp .jp2"), words(".wld .prj .tab .aux .rpb _rpc.txt .imd"), words("w .ovr .msk")},
		{words(".png"), words(".pgw"), nil},
		{words(".jpg .jpeg"), words(".jgw"), nil},
		{words(".tif .tiff"), words(".tfw"), nil},
		{words(".gif"), words(".gfw"), nil},
		{words(".bmp"), words(".bpw"), nil},
		{words(".jp2"), words(".j2w"), nil},
		{words(".asc .bil .bip .bsq .dat .flt .img .raw"), words(".hdr .prj .stx .blw .ige"), words(".hdr")},
		{words(".hdr"), words(".img"), nil},
		{words(".mhd"), words(".raw .zraw"), nil},
		{words(".shp"), words(".shx .dbf .prj .cpg .qix .sbn .sbx"), nil},
		{words(".dbf"), words(".cpg .dbt .fpt"), nil},
		{words(".tab"), words(".dat .map .id .ind"), nil},
		{words(".mif"), words(".mid"), nil},
		{words(".gml"), words(".gfs .xsd"), nil},
		{words(".csv"), words(".csvt .prj"), nil},
		{words(".bam"), words(".bai"), words(".bai .csi")},
		{words(".cram"), words(".crai"), words(".crai")},
		{words(".gz .bgz .bcf .vcf"), nil, words(".tbi .csi .gzi .fai .idx")},
		{words(".fa .fasta .fna"), words(".dict"), words(".fai")},
		{words(".bed"), words(".bim .fam"), nil},
		{words(".pgen"), words(".pvar .psam"), nil},
		{words(".sas7bdat"), words(".sas7bcat .sas7bndx"), nil},
		{words(".obj"), words(".mtl"), nil},
	}
}

// Find returns the companions that exist beside each of the given files. Hidden files have none.
func Find(fsys fs.FS, files []string) map[string][]string {
	f := finder{fsys: fsys, rules: map[string][]rule{}, endings: map[string]bool{}, folders: map[string]map[string][]string{}}
	for _, r := range allRules() {
		f.add(r)
	}
	const fewFiles = 32
	if len(files) <= fewFiles {
		for _, file := range files {
			f.stems = append(f.stems, strings.ToLower(manifest.WithoutExtension(path.Base(file))))
		}
	}
	found := map[string][]string{}
	for _, file := range files {
		if companions := f.find(file); len(companions) > 0 {
			found[file] = companions
		}
	}
	return found
}

type finder struct {
	fsys    fs.FS
	rules   map[string][]rule // by extension; "*" has those for any
	endings map[string]bool   // the results of lastEnding for all possible companions
	// stems has the starts of all possible companions, if there are few. They spare a small job the work on a large folder.
	stems []string
	// folders has each folder's possible companions, by their lower-case names.
	folders map[string]map[string][]string
}

func (f *finder) add(r rule) {
	if r.extensions == nil {
		f.rules["*"] = append(f.rules["*"], r)
	}
	for _, extension := range r.extensions {
		f.rules[extension] = append(f.rules[extension], r)
		for _, ending := range r.afterName {
			f.endings[lastEnding(extension+ending)] = true
		}
	}
	for _, endings := range [][]string{r.afterStem, r.afterName} {
		for _, ending := range endings {
			f.endings[lastEnding(ending)] = true
		}
	}
}

// lastEnding returns a name from its last dot or hyphen on.
func lastEnding(name string) string { return name[max(0, strings.LastIndexAny(name, ".-")):] }

func (f *finder) find(file string) (companions []string) {
	candidates, name := f.candidatesIn(path.Dir(file)), path.Base(file)
	if len(candidates) == 0 || strings.HasPrefix(name, ".") {
		return nil
	}
	look := func(start string, endings []string) {
		for _, ending := range endings {
			if spellings := candidates[strings.ToLower(start)+ending]; len(spellings) > 0 {
				exact := slices.IndexFunc(spellings, func(spelling string) bool { return strings.HasPrefix(spelling, start) })
				companions = append(companions, path.Join(path.Dir(file), spellings[max(exact, 0)]))
			}
		}
	}
	for _, extension := range []string{"*", strings.ToLower(path.Ext(name))} {
		for _, r := range f.rules[extension] {
			look(manifest.WithoutExtension(name), r.afterStem)
			look(name, r.afterName)
		}
	}
	return companions
}

func (f *finder) candidatesIn(dir string) map[string][]string {
	candidates, known := f.folders[dir]
	if known {
		return candidates
	}
	isCandidate := func(name string) bool {
		name = strings.ToLower(name)
		return (f.stems == nil || slices.ContainsFunc(f.stems, func(stem string) bool { return strings.HasPrefix(name, stem) })) && f.endings[lastEnding(name)]
	}
	entries := slices.DeleteFunc(folders.List(f.fsys, dir, 0), func(e fs.DirEntry) bool { return e.IsDir() || !isCandidate(e.Name()) })
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	for _, e := range entries {
		if candidates == nil {
			candidates = map[string][]string{}
		}
		name := strings.ToLower(e.Name())
		candidates[name] = append(candidates[name], e.Name())
	}
	f.folders[dir] = candidates
	return candidates
}
