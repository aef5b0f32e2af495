package jobfile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
)

const outsideHint = "name it through a link in the job's folder (ln -s DIR data; on Windows, mklink /J data DIR) and pass --allow DIR, " +
	"or move job.yaml to the files"

// linkedProject returns a folder that contains job, whose links lead into the folders beside it.
func linkedProject(t *testing.T) string {
	t.Helper()
	top := t.TempDir()
	for _, name := range []string{"job/own.csv", "drive/set/a.csv", "drive/set/sub/b.csv", "drive2/c.csv", "private/key"} {
		write(t, filepath.Join(top, name), name)
	}
	for link, target := range map[string]string{
		"job/data": filepath.Join(top, "drive", "set"), "job/relative": "../drive/set", "job/second": "../drive2",
		"job/self": filepath.Join(top, "job"), "job/aliased": filepath.Join(top, "alias", "set"), "alias": "drive",
		"drive/onward": "../private", "job/onward": "../drive/onward", "drive/deep": "set/sub", "job/up": "../drive/deep/../a.csv",
		"job/loop": "../drive/loop", "drive/loop": "../job/loop",
	} {
		if err := os.Symlink(target, filepath.Join(top, link)); err != nil {
			t.Skip("no symbolic links here: ", err)
		}
	}
	return top
}

func loadAllowing(top, yaml string, allow ...string) (*jobfile.Spec, error) {
	for i, dir := range allow {
		allow[i] = filepath.Join(top, dir)
	}
	return jobfiletest.Read("name: far\ncommand: wc\n"+yaml, filepath.Join(top, "job"), allow...)
}

func TestLinksLeadOnlyIntoAllowedFolders(t *testing.T) {
	top := linkedProject(t)
	for _, test := range []struct{ input, allow, want string }{
		{"data/*.csv", "drive", "[data/a.csv]"},
		{"data", "drive/set", "[data/a.csv data/sub/b.csv]"},
		{"relative/**/b.csv", "drive", "[relative/sub/b.csv]"},
		{"data/a.csv", "job/data", "[data/a.csv]"},
		{"data/a.csv", "alias", "[data/a.csv]"},
		{"aliased/a.csv", "alias", "[aliased/a.csv]"},
		{"up", "drive", "[up]"},
		{"self/own.csv", "", "[self/own.csv]"},
		{"onward/key", "drive private", "[onward/key]"},
		{"data/*.csv", "", "needs the link data, which leaves"},
		{"data/**", "drive/set/sub", "needs the link data, which leaves"},
		{"second/c.csv", "drive", "needs the link second, which leaves"},
		{"onward/key", "drive", "needs the link onward, which leaves"},
		{"../drive/set/a.csv", "drive", "leaves the job's folder"},
		{"loop", "drive", "too many levels of links"},
		{"data/none.csv", "drive", "does not exist"},
		{"own.csv", "nowhere", "cannot allow the folder"},
		{"own.csv", "private/key", "it is not a folder"},
	} {
		spec, err := loadAllowing(top, "units: 1\ninputs: '"+test.input+"'", strings.Fields(test.allow)...)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(spec.Inputs)
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s with %q allowed: got %s, want %s", test.input, test.allow, got, test.want)
		}
	}
	if _, err := jobfiletest.Read(minimal, folder(t, nil), ""); err == nil {
		t.Error("an empty name allows the current folder")
	}
}

func TestEveryUnitSourceNamesAnOutsideLink(t *testing.T) {
	top := linkedProject(t)
	for _, units := range []string{
		"units: {files: data/*.csv}", "units: {folders: data/*}", "units: {lines: data/a.csv}", "units: {files: 'data/{id}.csv'}",
		"units: {parameters: {id: [a]}}\ninputs: 'data/${id}.csv'",
	} {
		units += "\nenv: {N: '${unit}'}"
		if _, err := loadAllowing(top, units); !strings.Contains(fmt.Sprint(err), "needs the link data") {
			t.Errorf("%s: got %v", units, err)
		}
		if _, err := loadAllowing(top, units, "drive"); err != nil {
			t.Errorf("%s: %v", units, err)
		}
	}
}

func TestGlobNotesLinksThatAreNotAllowed(t *testing.T) {
	spec, err := loadAllowing(linkedProject(t), "units: 1\ninputs: 's*/*.csv'")
	if want := "inputs skips second; a link that leaves the job's folder needs --allow"; err != nil || !slices.Contains(spec.Notes, want) {
		t.Fatalf("got %+v, %v", spec, err)
	}
}

func TestBuildReadsOnlyAllowedFolders(t *testing.T) {
	top := linkedProject(t)
	spec, err := loadAllowing(top, "units: 1\ninputs: data/a.csv", "drive")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := spec.MinSize(); err != nil {
		t.Fatal(err)
	}
	build, err := spec.Build(jobs.KeyID(jobs.DigestOf(nil)), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	const content = "drive/set/a.csv"
	if data, err := build.ReadBlob(build.Inputs[0].Blob); err != nil || string(data) != content {
		t.Fatalf("got %q, %v", data, err)
	}
	write(t, filepath.Join(top, "private", "a.csv"), content)
	link := filepath.Join(top, "job", "data")
	if err := os.Remove(link); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../private", link); err != nil {
		t.Fatal(err)
	}
	if _, err := build.ReadBlob(build.Inputs[0].Blob); !strings.Contains(fmt.Sprint(err), "needs the link data") {
		t.Errorf("after the link was changed: got %v", err)
	}
}
