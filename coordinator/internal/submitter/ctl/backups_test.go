package ctl

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/folders"
)

// backupsOf returns the folder that a command has named for the old versions of files.
func (d *desk) backupsOf(r transcript) fs.FS {
	d.t.Helper()
	const text = "are kept for a week in "
	d.expectMessage(r, text)
	_, rest, _ := strings.Cut(r.stderr, text)
	dir, _, _ := strings.Cut(rest, "\n")
	return os.DirFS(dir)
}

func TestOneLineKeepsTheFilesThatItReplaces(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.writeJob(2)
		for command, names := range map[string][]string{
			oneLine("--replace --table t.csv --joblog log"): {"r1002.txt", "t.csv", "log"},
			oneLine("--replace --save saved.yaml"):          {"saved.yaml"},
		} {
			for _, name := range names {
				d.write(name, "planted")
				d.must(os.Chmod(name, 0o600))
			}
			backups := d.backupsOf(d.expect(exitDone, command))
			for _, name := range names {
				info, err := os.Stat(name)
				d.must(errors.Join(err, checkFile(backups, name, "planted")))
				if info.Size() == int64(len("planted")) || runtime.GOOS != "windows" && info.Mode() != 0o600 {
					d.t.Errorf("%s has %d bytes and the mode %v", name, info.Size(), info.Mode())
				}
			}
		}
	})
}

func TestOneLineKeepsNotesInItsTemporaryFolder(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.writeJob(2)
		d.interrupt(oneLine(""))
		d.write("r1002.txt", "mine")
		d.expect(exitError, "gridctl resume")
		folders, err := filepath.Glob(folders.TemporaryResultsPrefix + "*")
		if err != nil || len(folders) != 1 {
			d.t.Fatalf("the results folders are %q: %v", folders, err)
		}
		planted := []string{folders[0] + "/notes.txt", folders[0] + "/units/notes.txt", folders[0] + "/units/000001/notes.txt"}
		for _, name := range planted {
			d.write(name, "planted")
		}
		backups := d.backupsOf(d.expect(exitDone, "gridctl resume --replace"))
		for _, name := range planted {
			d.must(checkFile(backups, name, "planted"))
		}
		for _, gone := range []fs.FS{os.DirFS("."), backups} {
			if _, err := fs.Stat(gone, folders[0]+"/units/000000"); !errors.Is(err, fs.ErrNotExist) {
				d.t.Errorf("an intact result is left in %v: %v", gone, err)
			}
		}
	})
}

func TestResultsLosesNoFile(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.writeJob(2)
		d.expect(exitDone, "gridctl submit job.yaml --wait --seal=false -d out")
		d.write("t.csv", "mine")
		d.expectMessage(d.expect(exitError, "gridctl results study --table t.csv"), "pass --replace")
		d.must(checkFile(d.backupsOf(d.expect(exitDone, "gridctl results study --table t.csv --replace")), "t.csv", "mine"))
		d.expect(exitDone, "gridctl results study --table t.csv")

		planted := []string{"out/units/000000/out/r1002.txt", "out/units/000000/notes.txt"}
		for _, name := range planted {
			d.write(name, "planted")
		}
		backups := d.backupsOf(d.expect(exitDone, "gridctl results study -d out"))
		d.must(errors.Join(checkFile(backups, planted[0], "planted"), checkFile(backups, planted[1], "planted"), d.checkFolder("out")))
	})
}
