// Package workbook reads the cells of an .xlsx file as the text that a program expects.
package workbook

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/xuri/excelize/v2"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// maxCells bounds the cells of a sheet, including the empty ones to the left of a value.
const maxCells = 4_000_000

// Read returns the cells of a sheet, with row 1 first, and notes for the submitter. The default sheet is the first visible one.
// Formulas are not evaluated: a cell has the value that was saved with it, and is marked with sheet.Uncalculated if that cannot be
// trusted. The error is a jobs.Fault.
func Read(data []byte, sheet string) (rows [][]string, notes []string, err error) {
	if err := checkArchive(data); err != nil {
		return nil, nil, err
	}
	defer func() { // The library trusts some of a file's indexes.
		if cause := recover(); cause != nil {
			rows, notes, err = nil, nil, damaged(fmt.Errorf("%v", cause))
		}
	}()
	// Equal limits keep the library from unpacking into temporary files.
	f, err := excelize.OpenReader(bytes.NewReader(data), excelize.Options{UnzipSizeLimit: maxUnpacked, UnzipXMLSizeLimit: maxUnpacked})
	if err != nil {
		return nil, nil, damaged(err)
	}
	defer f.Close()
	if sheet, notes, err = chooseSheet(f, sheet); err != nil {
		return nil, nil, err
	}
	formats := takeFormats(f)
	rows, hidden, err := readSheet(f, sheet)
	if err != nil {
		return nil, nil, err
	}
	if err := refineCells(f, sheet, rows, formats); err != nil {
		return nil, nil, damaged(err)
	}
	if hidden > 0 {
		notes = append(notes, fmt.Sprintf("row %d is hidden or filtered out, and is read like all others; delete the rows that should not run", hidden))
	}
	return rows, notes, nil
}

func chooseSheet(f *excelize.File, wanted string) (sheet string, notes []string, err error) {
	var visible []string
	for _, name := range f.GetSheetList() {
		if wanted != "" && strings.EqualFold(name, wanted) {
			return name, nil, nil
		}
		isVisible, err := f.GetSheetVisible(name)
		if err != nil {
			return "", nil, damaged(err)
		}
		if isVisible {
			visible = append(visible, name)
		}
	}
	switch {
	case len(visible) == 0:
		return "", nil, jobs.Fault("has no visible sheet", saveHint)
	case wanted != "":
		return "", nil, jobs.Fault(fmt.Sprintf("has no sheet %q", yamlfile.Clip(wanted)), "its sheets are "+yamlfile.OneLine(strings.Join(visible, ", ")))
	case len(visible) > 1:
		notes = []string{fmt.Sprintf("only the first sheet, %q, is read; for another, add sheet: %q to units", visible[0], visible[1])}
	}
	return visible[0], notes, nil
}

// readSheet returns a sheet's rows, and the number of the first hidden row that has a value, or 0.
func readSheet(f *excelize.File, sheet string) (rows [][]string, hidden int, err error) {
	stream, err := f.Rows(sheet)
	if err != nil {
		return nil, 0, damaged(err)
	}
	defer stream.Close()
	cells, size := 0, 0
	for stream.Next() {
		isHidden := stream.GetRowOpts().Hidden
		row, err := stream.Columns()
		if err != nil {
			return nil, 0, damaged(err)
		}
		for _, cell := range row {
			size += len(cell)
		}
		if cells += len(row); cells > maxCells || size > manifest.MaxTable {
			return nil, 0, tooLarge(fmt.Sprintf("%d cells or %d MiB of text in a sheet", maxCells, manifest.MaxTable>>20))
		}
		rows = append(rows, row)
		if hidden == 0 && isHidden && slices.ContainsFunc(row, func(cell string) bool { return cell != "" }) {
			hidden = len(rows)
		}
	}
	if err := stream.Error(); err != nil {
		return nil, 0, damaged(err)
	}
	return rows, hidden, nil
}

const saveHint = `open it in a spreadsheet program, and save it as .xlsx without a password, or as "CSV UTF-8"`

func damaged(cause error) error { return jobs.Fault("is a damaged workbook: "+cause.Error(), saveHint) }

func tooLarge(limit string) error {
	return jobs.Fault("has more than "+limit+", which is the limit", `copy the table into a workbook of its own, or save it as "CSV UTF-8"`)
}
