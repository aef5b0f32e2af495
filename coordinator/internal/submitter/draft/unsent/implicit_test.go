package unsent

import (
	"slices"
	"strings"
	"testing"
)

func TestImplicitDependencies(t *testing.T) {
	dir := t.TempDir()
	const english, german = "LANG=en_US.UTF-8", "LANG=de_DE.UTF-8"
	for _, c := range []struct{ env, name, text, want string }{
		{english, "", "sort a", "LC_COLLATE=en_US.UTF-8"},
		{english, "", "grep a b | wc -w; printf %.2f 1; date; seq 3", ""},
		{english + " LC_COLLATE=C", "", "sort a", ""},
		{english + " LC_ALL=C", "", "sort a | wc -l", ""},
		{english + " LC_ALL=C", "", "wc -m a", "LC_CTYPE=C"},
		{"LANG=C.UTF-8", "", "sort a | grep b; date; echo $LANG", ""},
		{english, "", "LANG=C sort a", ""},
		{english, "", "nice sort a", "LC_COLLATE=en_US.UTF-8"},
		{english, "", "env LC_ALL=C nice sort a", ""},
		{"PYTHONPATH=src", "", "/usr/bin/time python3 a", "PYTHONPATH"},
		{english, "", "date +%x", "LC_TIME=en_US.UTF-8"},
		{english, "", `printf "%'d" 1000`, "LC_NUMERIC=en_US.UTF-8"},
		{"LC_CTYPE=UTF-8", "", "grep a b", ""},
		{german, "", "printf %.2f 1", "LC_NUMERIC=de_DE.UTF-8"},
		{german, "", "printf %s 1", ""},
		{german, "", "LC_TIME=C date", ""},
		{english + " LC_TIME=de_DE.UTF-8", "", "date +%b", "LC_TIME=de_DE.UTF-8"},
		{english, "a.R", "x <- sort(names)", "LC_COLLATE=en_US.UTF-8"},
		{english, "a.py", "names.sort()", ""},
		{english, "", `cat "$1"/*.txt`, "LC_COLLATE=en_US.UTF-8"},
		{english, "", `for f in "$1"/*; do :; done`, "LC_COLLATE=en_US.UTF-8"},
		{english, "", "grep -c '^[a-z]' a", "LC_COLLATE=en_US.UTF-8"},
		{english, "", "grep -c '^[0-9]' a; cat '*'", ""},
		{german, "a.R", `as.Date(text, "%d %B %Y")`, "LC_TIME=de_DE.UTF-8"},
		{german, "a.R", `format(day, "%Y-%m-%d")`, ""},
		{german, "a.py", `locale.setlocale(locale.LC_ALL, "")`, "LC_COLLATE=de_DE.UTF-8 LC_NUMERIC=de_DE.UTF-8 LC_TIME=de_DE.UTF-8"},
		{english, "", "echo $LANG", "LANG"},
		{"GDAL_PAM_ENABLED=NO GDAL_NUM_THREADS=4 GDAL_DATA=" + dir, "", "gdal_translate a b", "GDAL_PAM_ENABLED"},
		{"GDAL_PAM_ENABLED=NO", "a.py", "import rasterio", "GDAL_PAM_ENABLED"},
		{"GDAL_PAM_ENABLED=NO GZIP=-9", "", "cat a", ""},
		{english, "", "LANG=C grep . a | sort", "LC_COLLATE=en_US.UTF-8"},
		{english, "", "sort -n a", "LC_COLLATE=en_US.UTF-8"},
		{german, "", "sort a", "LC_COLLATE=de_DE.UTF-8 LC_NUMERIC=de_DE.UTF-8"},
		{english, "", "sort a; LANG=C sort b", "LANG"},
		{"TZ=Asia/Tokyo LC_ALL=C.UTF-8", "", "date -d @0; echo $TZ $LC_ALL", ""},
		{"LC_ALL=en_US.UTF-8", "", "LANG=C sort a", "LC_COLLATE=en_US.UTF-8"},
		{"", "", "stat a", fileTimes},
		{"", "", "stat -c %Y a", fileTimes},
		{"", "", "stat -c %s a; ls a; find a -name b; tar xf a; cp a b; touch a; chmod +x a; chmod 755 a; chmod u+x a", ""},
		{"", "", "[ a -nt b ]", fileTimes},
		{"", "", "[[ a -ot b ]]", fileTimes},
		{"", "", "find a -mtime -1", fileTimes},
		{"", "", "ls -t", fileTimes},
		{"", "", "make", fileTimes},
		{"", "", "make -CBuild --assume-old=a", fileTimes},
		{"", "", "make -s --quiet REGION=B all", fileTimes},
		{"", "", "cp -u a b", fileTimes},
		{"", "", "tar czf a b; zip a b; cp -p a b; rsync -a a b; make -sB all; make x --always-make; ls -l a", ""},
		{"", "", "touch -r a b", fileTimes},
		{"", "", "chmod 600 a", filePermissions},
		{"", "", "chmod -x a", filePermissions},
		{"", "", "chmod -R go+r a", filePermissions},
		{"", "", "find a -perm 600", filePermissions},
		{"", "a.py", "max(files, key=os.path.getmtime)", fileTimes},
		{"", "a.py", "path.chmod(0o600)", filePermissions},
		{"", "a.py", "path.chmod(0o755); path.stat().st_size; basicConfig(filemode='w')", ""},
	} {
		if got := findWithLocale(Job{Dir: dir, Scripts: []Script{{c.name, c.text}}}, parseEnvironment(strings.Fields(c.env))); got != c.want {
			t.Errorf("%s with %s: got %q, want %q", c.text, c.env, got, c.want)
		}
	}
}

// findWithLocale also returns the locale that the job needs.
func findWithLocale(j Job, env Environment) string {
	var needed []string
	j.OnLocale = func(category, locale string) { needed = append(needed, category+"="+locale) }
	missing := find(j, env)
	slices.Sort(needed)
	return missing + strings.Join(needed, " ")
}

func TestJobChoosesItsLocale(t *testing.T) {
	for name, want := range map[string]string{"LC_ALL": "", "LANG": "", "LC_NUMERIC": "LC_COLLATE=de_DE.UTF-8"} {
		j := Job{Dir: t.TempDir(), Variables: Environment{name: "C"}, Scripts: []Script{{Text: "sort a | grep b"}}}
		if got := findWithLocale(j, Environment{"LANG": "de_DE.UTF-8"}); got != want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
