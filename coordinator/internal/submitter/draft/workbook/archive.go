package workbook

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"idlegrid/jobs"
)

const (
	// maxUnpacked bounds the unpacked size of a workbook, in bytes.
	maxUnpacked = 32 << 20
	// maxElements bounds the XML elements of a workbook. The library keeps hundreds of bytes for an element of five.
	maxElements = 2_000_000
	// maxRowText bounds the text that one row could expand to, in bytes: each of its cells may repeat the longest shared string.
	maxRowText = 256 << 20
)

// checkArchive refuses a file that is no .xlsx workbook, or that would take the library too much memory. It also refuses broken
// XML, which the library would take for the end of a sheet.
func checkArchive(data []byte) error {
	if !bytes.HasPrefix(data, []byte("PK")) {
		return jobs.Fault("is an .xls workbook or has a password", saveHint)
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return damaged(err)
	}
	var size uint64
	for _, part := range archive.File { // Package zip fails on a part that is longer than it declares.
		if size += min(part.UncompressedSize64, maxUnpacked+1); size > maxUnpacked {
			return tooLarge(fmt.Sprintf("%d MiB when unpacked", maxUnpacked>>20))
		}
	}
	if !slices.ContainsFunc(archive.File, func(part *zip.File) bool { return strings.HasSuffix(strings.ToLower(part.Name), "workbook.xml") }) {
		return jobs.Fault("is not an .xlsx workbook, but another zip file such as .ods, .xlsb or .numbers", saveHint)
	}
	var c census
	for _, part := range archive.File {
		// customXml holds the data of add-ins, often in UTF-16; the library does not read it.
		if name := strings.ToLower(part.Name); (strings.HasSuffix(name, ".xml") || strings.HasSuffix(name, ".rels")) && !strings.HasPrefix(name, "customxml") {
			if err := c.addPart(part); err != nil {
				return err
			}
		}
	}
	if c.widestRow*c.longestString > maxRowText {
		return tooLarge(fmt.Sprintf("%d MiB in its longest text times its widest row", maxRowText>>20))
	}
	return nil
}

// census measures the XML of a workbook.
type census struct {
	elements, widestRow, longestString int64
}

func (c *census) addPart(part *zip.File) error {
	r, err := part.Open()
	if err != nil {
		return damaged(err)
	}
	defer r.Close()
	decoder := newDecoder(r)
	var cells, stringStart int64
	inRow := false // The list of formulas has c elements too.
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return damaged(fmt.Errorf("%s: %w", part.Name, err))
		}
		switch element := token.(type) {
		case xml.StartElement:
			if c.elements++; c.elements > maxElements {
				return tooLarge(fmt.Sprintf("%d XML elements", maxElements))
			}
			switch element.Name.Local {
			case "row":
				cells, inRow = 0, true
			case "c":
				if cells++; inRow {
					c.widestRow = max(c.widestRow, cells)
				}
			case "si":
				stringStart = decoder.InputOffset()
			}
		case xml.EndElement:
			if element.Name.Local == "si" {
				c.longestString = max(c.longestString, decoder.InputOffset()-stringStart)
			}
		}
	}
}
