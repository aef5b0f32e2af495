package results

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// CollectTree copies the files below the folder from into dir, under the rules of Collect. dir counts as a project's folder, whose
// hidden names are protected, wherever it is. scratch is an empty folder for a temporary copy.
func CollectTree(from, dir, scratch string, o CollectOptions) (c Collected, err error) {
	folder, err := Open(scratch, Job{Name: "tree", Units: 1, Local: true})
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	if err := folder.putTree(from); err != nil {
		return c, fmt.Errorf("read the files in %s: %w", from, err)
	}
	withheld, err := folder.protectedInProject(dir)
	if err != nil {
		return c, fmt.Errorf("collect the results into %s: %w", dir, err)
	}
	for _, file := range withheld {
		o.Except = append(o.Except, file.Path)
	}
	c, err = folder.Collect(dir, o)
	c.Withheld = append(c.Withheld, withheld...)
	slices.SortFunc(c.Withheld, func(a, b Withheld) int { return strings.Compare(a.Path, b.Path) })
	return c, err
}

// putTree stores the files below a folder as the result of unit 0.
func (f *Folder) putTree(from string) error {
	root, err := os.OpenRoot(from)
	if err != nil {
		return err
	}
	defer root.Close() // It is only read.
	found, err := list(root, ".")
	if err != nil {
		return err
	}
	outcome := (&record.Outcome{}).Stream()
	for _, file := range found {
		open := func() (io.ReadCloser, error) { return root.Open(file.path) }
		outcome.Files = append(outcome.Files, record.StreamFile{Path: file.path, Content: record.Content{Size: file.size, Open: open}})
	}
	err = f.Put(0, &Result{Status: ledger.Accepted, Stream: outcome})
	for _, file := range found {
		if err == nil && file.executable {
			err = f.root.Chmod(path.Join(unitFolder(0), outFolder, file.path), filePermissions(true))
		}
	}
	return err
}

// protectedInProject returns the files that could reach the hidden names at the top of dir, or that are blocked there.
func (f *Folder) protectedInProject(dir string) (withheld []Withheld, err error) {
	files, err := f.listUnitFiles(nil)
	if err != nil {
		return nil, err
	}
	project, err := openTarget(dir, f, "")
	if err != nil {
		return nil, err
	}
	defer project.root.Close() // It is only read.
	project.holdsSettings = true
	for _, file := range files {
		reason := project.protection(file.path)
		if reason == "" {
			_, blocked, err := project.inspect(file.path)
			if err != nil {
				return nil, err
			}
			if blocked == nil {
				continue
			}
			reason = blocked.reason
		}
		withheld = append(withheld, Withheld{Path: file.path, Reason: reason})
	}
	return withheld, nil
}
