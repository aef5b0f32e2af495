package folders

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// treeOf returns a tree with some files, and with the empty folders whose names end in a slash.
func treeOf(names string) fstest.MapFS {
	tree := fstest.MapFS{}
	for name := range strings.SplitSeq(names, "|") {
		if dir, isFolder := strings.CutSuffix(name, "/"); isFolder {
			tree[dir] = &fstest.MapFile{Mode: fs.ModeDir}
		} else {
			tree[name] = &fstest.MapFile{}
		}
	}
	return tree
}

func scriptsOf(code string) []Code {
	if code == "" {
		return nil
	}
	return []Code{{Text: code}}
}

func TestSelect(t *testing.T) {
	const project = "figures/a.svg|empty/|res/a/1.txt|res/b/|hr/smith/cv.txt|src/main.py|src/lib/x.py|my plots/old/1.png|.cache/deep/x|" +
		"__pycache__/x.pyc|.git/objects/aa/|venv/pyvenv.cfg|venv/lib/|fit-results/job.json|fit-results/units/0/|parallel-results-x/|1/2/x"
	for name, c := range map[string]struct {
		shell, code, values, created, filled string
		addsEmpty                            bool
		atHome                               bool
		want                                 string
	}{
		"nothing mentioned":         {code: "print(1)"},
		"a folder with files":       {code: `Path("figures", name)`, want: "figures"},
		"a variable":                {code: `hr = figures = 1`},
		"a variable in a path":      {shell: "echo $hr/x ${res}", code: `f"{figures}/x"`},
		"a number":                  {shell: "mkdir 1/$2; exit 2", want: "1"},
		"a default":                 {shell: "OUT=${2:-res}", want: "res/a|res/b"},
		"a comment":                 {shell: "true # see hr and figures/"},
		"a part of a word":          {shell: "thread figures2 my"},
		"a nested folder":           {shell: "echo >res/a/$1.txt", want: "res/a"},
		"computed subfolders":       {shell: "echo >res/$1/x.txt", want: "res/a|res/b"},
		"the start of a subfolder":  {code: `"res/run" + n`, want: "res/a|res/b"},
		"the path of a file":        {shell: "python src/main.py >res/log.txt", want: "res"},
		"a command in a string":     {code: `os.system(f"wc {p} >figures/a.txt")`, want: "figures"},
		"a long string":             {code: "run('''\nwc >figures/a\n''')", want: "figures"},
		"backslashes":               {code: `open("res\\a\\x.txt")`, want: "res/a"},
		"a name with a space":       {code: `open("my plots/" + x)`, want: "my plots/old"},
		"a value":                   {code: "1", values: "res/a|my plots", want: "my plots/old|res/a"},
		"a value that is a command": {values: "wc x >figures/x", want: "figures"},
		"a value without a script":  {shell: "echo", values: "hr", want: "hr"},
		"text for a program":        {shell: `grep hr a; echo "hr is done"`, want: "hr"},
		"an argument":               {shell: "tool --out=hr; D=res", want: "hr/smith|res/a|res/b"},
		"a word of a string":        {code: `print("loading hr")`, want: "hr"},
		"inline code":               {shell: `python -c 'os.chdir("hr")'`, want: "hr/smith"},
		"a hidden folder":           {shell: "cd .cache", want: ".cache"},
		"folders of tools":          {shell: "ls .git venv __pycache__ parallel-results-x"},
		"a results folder":          {shell: "cd fit-results", want: "fit-results"},
		"empty ones":                {addsEmpty: true, shell: "cat res/x.txt", want: "empty|res/b"},
		"one that was empty":        {addsEmpty: true, filled: "figures", want: "empty|figures"},

		"created":                         {shell: "mkdir -p figures 'my plots'; cd figures"},
		"created in Python":               {code: `Path("figures").mkdir(); os.mkdir("./hr/")`},
		"created in R":                    {code: `dir.create("figures", showWarnings = FALSE)`},
		"mkdir of another folder":         {shell: "mkdir -p logs; echo >res/$1/x", want: "res/a|res/b"},
		"the same in Python":              {code: `os.makedirs("logs"); open(f"res/{x}/y")`, want: "res/a|res/b"},
		"mkdir of a subfolder":            {shell: "mkdir figures/$1 hr/$1", want: "figures|hr"},
		"the same with parts":             {code: `Path("hr", name).mkdir()`, want: "hr"},
		"the same with a slash":           {code: `(Path("hr") / name).mkdir()`, want: "hr"},
		"a computed mkdir":                {code: "out = Path('res', name)\nout.mkdir()", want: "res/b"},
		"the same, beside a named folder": {code: "out: Path = Path('hr')\nout.parent.mkdir()\nsave('figures/a')", want: "figures"},
		"a mkdir of an argument":          {code: "os.mkdir(argv[1]); open(f'res/{x}/y')", want: "res/b"},
		"a mkdir in a loop":               {shell: "for k in a; do mkdir res/$k; done", want: "res/b"},
		"mkdir -p of the parent":          {shell: "mkdir -p res res/logs; echo >res/$1/x", want: "res/a|res/b"},
		"the same with exist_ok":          {code: `os.makedirs("res", exist_ok=True); run(f"echo >'res/{n}/x y/o'")`, want: "res/a|res/b"},
		"a computed mkdir of a value":     {shell: "mkdir $1/x", values: "hr/smith/cv.txt|res", created: "res"},
		"a mkdir that was removed":        {shell: "echo >figures/$1", created: "figures", want: "figures"},
		"created in another way":          {shell: "cp -r x res/$1", created: "res/a", want: "res/b"},
		"mkdir in a value":                {values: "mkdir figures && touch figures/x"},
		"mkdir that may run at home":      {code: `os.mkdir("figures")`, atHome: true, want: "figures"},
		"an empty one that is created":    {addsEmpty: true, shell: "mkdir empty"},
		"mkdir after a # in a string":     {code: `print(' #'); os.mkdir('figures')`},
		"mkdir in a comment":              {shell: "cd figures # mkdir figures", want: "figures"},
		"mkdir of similar names":          {shell: "mkdir figures2 myfigures; cd figures", want: "figures"},
		"a subfolder that was filled":     {shell: "mkdir $TMPDIR/x; cd res/$1", filled: "res/a", want: "res/a|res/b"},
		"a value that a statement uses":   {shell: "mkdir $1", values: "figures"},
	} {
		got := Select(Job{
			FS: treeOf(project), Command: Code{c.shell, c.shell}, Scripts: scriptsOf(c.code), Values: [][]string{strings.Split(c.values, "|")},
			AddsEmptyOnes: c.addsEmpty, RunsPartlyAtHome: c.atHome, HasInputs: map[string]bool{"src": true}, Room: MaxBytes,
			DeliveryOf: func(name string) Delivery {
				if slices.Contains(strings.Split(c.created, "|"), name) {
					return Created
				} else if name == c.filled {
					return Filled
				}
				return Untouched
			},
		})
		if text := strings.Join(got.Folders, "|"); text != c.want || got.Omitted != "" {
			t.Errorf("%s: got %q, omitted %q, want %q", name, text, got.Omitted, c.want)
		}
	}
}

// A unit's own folder exists because of its files. Listing it would make a new sample run all units again.
func TestFoldersOfUnitsAreNotListed(t *testing.T) {
	j := Job{FS: treeOf("subjects/s1/a.nii|subjects/s1/out/|subjects/s2/a.nii|subjects/other/x"), Room: MaxBytes}
	j.Values = [][]string{{"subjects/s1", "subjects/s2"}}
	j.HasInputs = map[string]bool{"subjects": true, "subjects/s1": true, "subjects/s2": true}
	if got := Select(j).Folders; !slices.Equal(got, []string{"subjects/s1/out"}) {
		t.Errorf("got %q", got)
	}
}

func TestLimit(t *testing.T) {
	tree := treeOf("figures/old/|top/")
	for i := range 1000 {
		tree[fmt.Sprintf("big/s%040d", i)] = &fstest.MapFile{Mode: fs.ModeDir}
	}
	got := Select(Job{FS: tree, Command: Code{"cd big figures", "cd big figures"}, AddsEmptyOnes: true, Room: MaxBytes})
	paths, bytes := got.Folders, 0
	for _, name := range paths {
		bytes += Size(name)
	}
	if bytes > MaxBytes || bytes < MaxBytes-50 || !slices.Contains(paths, "figures") || !slices.Contains(paths, "top") {
		t.Errorf("got %d bytes, and %q", bytes, paths[len(paths)-3:])
	}
	if path.Dir(got.Omitted) != "big" || slices.Contains(paths, got.Omitted) {
		t.Errorf("omitted %q", got.Omitted)
	}
}

func FuzzSelect(f *testing.F) {
	f.Add(`Path("a", b).mkdir() # c`, "a/b c")
	f.Add("mkdir -p 'c d'/$1\xff", "\xff/")
	tree := treeOf("a/b/x|c d/|.e/")
	f.Fuzz(func(t *testing.T, code, value string) {
		for _, name := range Select(Job{FS: tree, Command: Code{code, code}, Scripts: scriptsOf(code), Values: [][]string{{value}}, Room: MaxBytes}).Folders {
			if !isFolder(tree, name) || name == "." {
				t.Errorf("selected %q", name)
			}
		}
	})
}

func TestOthersExistEvenIfTheJobCreatesThem(t *testing.T) {
	job := Job{FS: treeOf("res/a/1.txt|x/y/z/"), Scripts: scriptsOf(`os.makedirs("res/a")`), Others: []string{"res", "res/a", "x", "x/y", "x/y/z"}, Room: 100}
	if got := Select(job); strings.Join(got.Folders, " ") != "res/a x/y/z" || got.Omitted != "" {
		t.Errorf("got %+v", got)
	}
	job.Room = Size("res/a") + Size("x/y")
	if got := Select(job); strings.Join(got.Folders, " ") != "res/a x/y" || got.Omitted != "x/y/z" {
		t.Errorf("with little room: %+v", got)
	}
}
