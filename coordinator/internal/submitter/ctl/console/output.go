package console

import (
	"encoding/csv"
	"fmt"
	"io"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/wording"
)

// The formats of data, by the name that -o takes.
const (
	FormatTable = "table"
	FormatWide  = "wide"
	FormatJSON  = "json"
	FormatYAML  = "yaml"
	FormatName  = "name"
	FormatCSV   = "csv" // of few commands
)

// IsDocument reports whether standard output is one document for a program, to which nothing may be added.
func (con *Console) IsDocument() bool { return con.Format != FormatTable && con.Format != FormatWide }

// Data is the output of a command, in all of its formats.
type Data struct {
	Value  any        // of json and yaml; both use the names in its json tags
	Rows   [][]string // of wide; of table the first columns
	Narrow int        // how many columns a table has; 0: all
	Names  []string   // of name: IDs, or other words that a command takes as arguments
	CSV    [][]string // of csv, if the command has it

	Sections []Section // of table and wide, in place of rows
}

// Section is a table with a title.
type Section struct {
	Title string
	Rows  [][]string
}

// Show writes data in the format that was asked for.
func (con *Console) Show(d Data) error {
	switch con.Format {
	case FormatJSON, FormatYAML:
		return program.Show(con.Wrap(con.Stdout), con.Format, d.Value, nil)
	case FormatCSV:
		return csv.NewWriter(con.Stdout).WriteAll(d.CSV)
	case FormatName:
		for _, name := range d.Names {
			if _, err := fmt.Fprintln(con.Wrap(con.Stdout), Clean(name)); err != nil {
				return err
			}
		}
		return nil
	}
	if len(d.Sections) > 0 {
		return showSections(con.Wrap(con.Stdout), d.Sections)
	}
	if con.Format == FormatWide {
		d.Narrow = 0
	}
	return ShowTable(con.Wrap(con.Stdout), d.Rows, d.Narrow)
}

// showSections writes tables one after the other, indented below their titles.
func showSections(to io.Writer, sections []Section) error {
	for i, s := range sections {
		title := s.Title
		if i > 0 {
			title = "\n" + title
		}
		if _, err := fmt.Fprintln(to, title); err != nil {
			return err
		}
		rows := make([][]string, len(s.Rows))
		for i, row := range s.Rows {
			rows[i] = append([]string{"  " + row[0]}, row[1:]...)
		}
		if err := ShowTable(to, rows, 0); err != nil {
			return err
		}
	}
	return nil
}

// ShowTable aligns the columns; only the first few if narrow is not 0.
func ShowTable(to io.Writer, rows [][]string, narrow int) error {
	return program.WriteTable(to, rows, narrow, Clean)
}

// MaxListed bounds the failed units and files that a message lists.
const MaxListed = 10

// The widths of a command in tables and messages, in characters.
const (
	ShortCommandWidth = 48
	LongCommandWidth  = 120
)

// Clean makes a text that may come from a program or a peer harmless for a terminal. Line breaks stay.
func Clean(s string) string { return program.CleanExcept(s, "\n") }

// CleanLines is Clean for a program's output. It also keeps tabs, and accepts the line endings of Windows.
func CleanLines(s string) string {
	return program.CleanExcept(strings.ReplaceAll(s, "\r\n", "\n"), "\n\t")
}

// Brief returns the cleaned first line of a text, shortened if needed.
func Brief(s string) string {
	const limit = 200
	line, rest, _ := strings.Cut(strings.TrimSpace(Clean(s)), "\n")
	if runes := []rune(line); len(runes) > limit {
		return string(runes[:limit]) + "…"
	}
	if rest != "" {
		line += " …"
	}
	return line
}

// Clip shortens the user's input for an error message.
func Clip(s string) string { return fmt.Sprintf("%.40s", s) }

// Until formats the end of a period in the local time zone: the day, or the minute if it is within two days.
func Until(t time.Time) string {
	if time.Until(t).Abs() < 48*time.Hour {
		return wording.Minute(t)
	}
	return t.Local().Format(time.DateOnly)
}

// Bytes formats a size, such as 1.5 KiB.
func Bytes[N int64 | uint64](n N) string { return program.Bytes(uint64(n)) }

// ShortCommand returns the start of a command on one line.
func ShortCommand(command string, width int) string {
	return Cut(strings.Join(strings.Fields(command), " "), width)
}

// Cut shortens a line to at most so many runes.
func Cut(s string, width int) string {
	if runes := []rune(s); len(runes) > width {
		return string(runes[:max(width-1, 0)]) + "…"
	}
	return s
}
