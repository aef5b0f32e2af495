package main

import (
	"cmp"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	gridv1 "idlegrid/proto/grid/v1"
)

func shortID(id string) string { return id[:min(len(id), 8)] }

// roleName returns "" for an unknown role.
func roleName(role gridv1.Role) string {
	if peer.Role(role) == peer.Anonymous {
		return ""
	}
	return peer.Role(role).String()
}

// listSheet returns a table of the columns that the header names, with "-" in empty cells. noun labels an empty list.
func listSheet(noun string, header []string, rows [][]string) *program.Sheet {
	for i, row := range rows {
		rows[i] = row[:len(header)]
		for j, cell := range row {
			row[j] = cmp.Or(cell, "-")
		}
	}
	sheet := &program.Sheet{}
	if sheet.Table(header, rows); len(rows) == 0 {
		sheet.Line(noun, "none")
	}
	return sheet
}
