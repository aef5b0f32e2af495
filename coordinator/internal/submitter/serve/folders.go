package serve

import (
	"os"

	"idlegrid/coordinator/internal/submitter/draft/folders"
)

// selectFolders finds the folders that a client's units get without their files.
func selectFolders(start header, path string) (foldersEvent, error) {
	w, err := readWork(path)
	if err != nil {
		return foldersEvent{}, err
	}
	job := folders.Job{FS: os.DirFS(w.Dir), Start: w.Start, Values: [][]string{w.Values}, RunsPartlyAtHome: true, Room: folders.MaxBytes}
	for _, script := range w.Scripts {
		job.Scripts = append(job.Scripts, folders.Code{Text: script.Text})
	}
	selection := folders.Select(job)
	e := foldersEvent{header: start, Folders: append([]string{}, selection.Folders...), Listed: selection.Listed}
	if selection.Omitted != "" {
		e.Warning = folders.LimitWarning(selection.Omitted)
	}
	return e, nil
}
