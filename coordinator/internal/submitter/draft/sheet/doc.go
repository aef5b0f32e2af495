// Package sheet reads tables and lists as spreadsheets, editors and programs save them. Cells stay text: numbers and dates are never
// reformatted. Every guess about a separator or a header is made here:
//
//   - ReadTable and FromRows read the table of a job's units. A person has written it, so titles and notes may precede the header.
//   - Splitter cuts a large file into blocks. It needs only the ends of records, and whether the first one is a header.
//   - ReadHeader and NewDataReader read the CSV output of a unit. A program has written it, so only its first line can be a header.
package sheet
