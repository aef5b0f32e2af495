package workbook

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/sheet"

	"github.com/xuri/excelize/v2"
	"golang.org/x/net/html/charset"
)

// cellXML is the part of a cell that the library does not pass on when it streams a sheet.
type cellXML struct {
	Name    string `xml:"r,attr"`
	Style   int    `xml:"s,attr"`
	Type    string `xml:"t,attr"`
	Formula *struct {
		Type  string `xml:"t,attr"`
		Range string `xml:"ref,attr"`
	} `xml:"f"`
}

// refineCells applies the formats to the numbers in a sheet's rows, and marks the formulas that were not calculated.
func refineCells(f *excelize.File, sheetName string, rows [][]string, formats []format) error {
	part, err := sheetXML(f, sheetName)
	if err != nil {
		return err
	}
	from1904 := f.WorkBook.WorkbookPr != nil && f.WorkBook.WorkbookPr.Date1904
	// Libraries that write formulas without calculating them set this flag. They save 0, an old value or none.
	stale := f.WorkBook.CalcPr != nil && f.WorkBook.CalcPr.FullCalcOnLoad != nil && *f.WorkBook.CalcPr.FullCalcOnLoad
	return eachCell(part, func(column, row int, c cellXML) {
		if row < 1 || row > len(rows) || column > len(rows[row-1]) {
			return // The cell is empty.
		}
		cells := rows[row-1][column-1:]
		if isNumber := c.Type == "" || c.Type == "n" || c.Type == "d"; isNumber && c.Style >= 0 && c.Style < len(formats) {
			cells[0] = formats[c.Style].spell(cells[0], from1904)
		}
		if c.Formula != nil && (stale || cells[0] == "" && c.Type != "str") {
			for i := range min(len(cells), c.formulaWidth(column)) {
				cells[i] = sheet.Uncalculated(cells[i])
			}
		}
	})
}

// formulaWidth returns the number of columns that a cell's formula fills. Only the first cell of an array has the formula.
func (c cellXML) formulaWidth(column int) int {
	_, corner, _ := strings.Cut(c.Formula.Range, ":")
	if last, _, err := excelize.CellNameToCoordinates(corner); err == nil && c.Formula.Type == "array" {
		return max(1, last-column+1)
	}
	return 1
}

// eachCell visits the cells of a worksheet. Columns and rows count from 1.
func eachCell(part []byte, visit func(column, row int, c cellXML)) error {
	decoder, column, row := newDecoder(bytes.NewReader(part)), 0, 0
	for {
		token, err := decoder.Token()
		if end, ok := token.(xml.EndElement); ok && end.Name.Local == "sheetData" || errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch element, _ := token.(xml.StartElement); element.Name.Local {
		case "row":
			column, row = 0, row+1
			for _, attribute := range element.Attr {
				if number, err := strconv.Atoi(attribute.Value); attribute.Name.Local == "r" && err == nil && number != 0 {
					row = number
				}
			}
		case "c":
			var c cellXML
			if err := decoder.DecodeElement(&c, &element); err != nil {
				return err
			}
			if column++; c.Name != "" {
				if column, _, err = excelize.CellNameToCoordinates(c.Name); err != nil {
					return err
				}
			}
			visit(column, row, c)
		}
	}
}

// sheetXML returns the part of the archive that has a sheet's cells.
func sheetXML(f *excelize.File, sheetName string) ([]byte, error) {
	parts, list := map[string][]byte{}, ""
	f.Pkg.Range(func(key, value any) bool {
		name := strings.ToLower(fmt.Sprint(key))
		if parts[name], _ = value.([]byte); strings.HasSuffix(name, "workbook.xml.rels") {
			list = name
		}
		return true
	})
	var relationships struct {
		All []struct {
			ID     string `xml:"Id,attr"`
			Target string `xml:"Target,attr"`
		} `xml:"Relationship"`
	}
	if err := newDecoder(bytes.NewReader(parts[list])).Decode(&relationships); err != nil {
		return nil, fmt.Errorf("read the list of sheets: %w", err)
	}
	for _, s := range f.WorkBook.Sheets.Sheet {
		for _, r := range relationships.All {
			if s.Name != sheetName || r.ID != s.ID {
				continue
			}
			name, isAbsolute := strings.CutPrefix(strings.ToLower(strings.ReplaceAll(r.Target, `\`, "/")), "/")
			if !isAbsolute {
				name = path.Join(path.Dir(list), "..", name)
			}
			if part, found := parts[name]; found {
				return part, nil
			}
		}
	}
	return nil, fmt.Errorf("the sheet %q has no content", sheetName)
}

func newDecoder(r io.Reader) *xml.Decoder {
	decoder := xml.NewDecoder(r)
	decoder.CharsetReader = charset.NewReaderLabel
	return decoder
}
