package sheet

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
)

const (
	// MaxHeader bounds the header of a split file, and is how much of its start is inspected.
	MaxHeader = 1 << 20
	// maxBlocks bounds the blocks of a split file.
	maxBlocks = manifest.MaxFiles
)

// Splitter cuts a text into blocks at the ends of records. A record is a line, or several if a quoted CSV field has line breaks.
type Splitter struct {
	Header  int   // records at the start that belong to every block; negative: Split guesses
	Size    int64 // bounds a block of several records, unless Records is set
	Records int64 // in each block

	lineEnd byte
	quotes  bool // a line break inside a quoted field ends no record
	strict  bool // text after a closing quote is an error
}

// Blocks is a file that has been split.
type Blocks struct {
	Header []byte
	Ends   []int64 // the offset after each block
	// Notes describe the guesses that may be wrong, and Info the others.
	Notes, Info []string
}

// Split finds the blocks of a file with a base name. It cuts the file as CSV. Unless the name says that it is a table, that is a guess,
// which is noted where it matters. An error reads as the rest of a sentence about the file.
func (s Splitter) Split(name string, text *io.SectionReader) (b Blocks, err error) {
	head, err := io.ReadAll(io.NewSectionReader(text, 0, MaxHeader))
	if err != nil {
		return b, jobdir.Unreadable(err)
	}
	isGuess := s.Header < 0
	if err := s.adapt(name, head); err != nil {
		return b, err
	}
	c, err := s.cut(text)
	switch isMalformed := errors.As(err, &quoteError{}); {
	case isMalformed && s.strict:
		return b, jobs.Fault(err.Error(), `write a quote inside a quoted field as ""; if quotes have no meaning in this file, rename it to .txt`)
	case isMalformed:
		b.Notes = append(b.Notes, fmt.Sprintf("%s %v, so it is cut at any line break, even inside quotes", name, err))
		lines := s
		lines.quotes = false
		c, err = lines.cut(io.NewSectionReader(text, 0, text.Size()))
	case c.joined && !s.strict:
		b.Notes = append(b.Notes, name+" is read as CSV: lines within quotes stay in one record")
	}
	switch {
	case err != nil:
		return b, err
	case c.header > int64(len(head)):
		return b, jobs.Fault(fmt.Sprintf("has a header of more than %d MiB", MaxHeader>>20), "check the number in header")
	case len(c.blocks) == 0:
		return b, jobs.Fault("has no records", "")
	case isGuess:
		b.reportHeader(name, head, s)
	}
	b.Header, b.Ends = head[:c.header], c.blocks
	return b, nil
}

// cuts are offsets in a text: the end of its header, and the end of each block.
type cuts struct {
	header int64
	blocks []int64
	joined bool // a record has several lines
}

// quoteError means that a quoted field has no proper end, so the records after it are uncertain.
type quoteError struct{ line int64 }

func (e quoteError) Error() string {
	return fmt.Sprintf("has a quoted field that starts in line %d, and does not end before a separator or line break", e.line)
}

// cut reads a text once, and holds none of it in memory.
func (s Splitter) cut(r io.Reader) (c cuts, err error) {
	scanner := recordScanner{r: bufio.NewReaderSize(r, 256<<10), Splitter: s, line: 1}
	var start, last, inBlock int64 // the start of the open block, the end of its last record, and the number of its records
	for header := s.Header; len(c.blocks) <= maxBlocks; header-- {
		line := scanner.line
		end, err := scanner.next()
		c.joined = c.joined || scanner.line > line+1
		switch {
		case errors.Is(err, io.EOF) && last > start:
			c.blocks = append(c.blocks, last)
			return c, nil
		case errors.Is(err, io.EOF):
			return c, nil
		case err != nil:
			return c, err
		case header > 0:
			c.header, start, last = end, end, end
			continue
		}
		if isFull := s.Records == 0 && end-start > s.Size || s.Records > 0 && inBlock == s.Records; isFull && last > start {
			c.blocks, start, inBlock = append(c.blocks, last), last, 0
		}
		last, inBlock = end, inBlock+1
	}
	return c, jobs.Fault(fmt.Sprintf("gives more than %d blocks, which is the limit", maxBlocks), "use larger blocks")
}

// fieldState is where in a CSV field a recordScanner is.
type fieldState int

const (
	atFieldStart fieldState = iota
	inPlainField
	inQuotes
	afterQuote        // in a quoted field: the next byte tells whether it has ended
	afterEscapedQuote // the same, for a quote after a backslash
)

// fieldSeparators are accepted together. That is exact for every properly quoted table, whichever of them it uses.
const fieldSeparators = ",;\t|"

// recordScanner finds the ends of records.
type recordScanner struct {
	Splitter
	r *bufio.Reader

	offset, line, quoteLine int64
	state                   fieldState
	hasEscapes              bool // text has followed a backslash and quote in this field, so that pair never ends it
}

// next returns the offset after the next record, or io.EOF.
func (s *recordScanner) next() (int64, error) {
	for start := s.offset; ; {
		piece, err := s.r.ReadSlice(s.lineEnd)
		if s.quotes && !s.trackQuotes(piece) {
			return 0, quoteError{s.quoteLine}
		}
		switch s.offset += int64(len(piece)); {
		case errors.Is(err, bufio.ErrBufferFull):
		case errors.Is(err, io.EOF) && s.state == inQuotes:
			return 0, quoteError{s.quoteLine}
		case errors.Is(err, io.EOF) && s.offset > start:
			return s.offset, nil
		case err != nil:
			return 0, err
		default:
			if s.line++; s.state != inQuotes {
				return s.offset, nil
			}
		}
	}
}

// trackQuotes follows the fields of a part of a line, and reports whether they are valid.
func (s *recordScanner) trackQuotes(piece []byte) bool {
	for i, b := range piece {
		switch {
		case s.state == inQuotes && b != '"':
		case s.state == inQuotes && i > 0 && piece[i-1] == '\\' && !s.hasEscapes:
			s.state = afterEscapedQuote
		case s.state == inQuotes && s.hasEscapes && (i-len(bytes.TrimRight(piece[:i], `\`)))%2 == 1:
		case s.state == inQuotes:
			s.state = afterQuote
		case b == '\n' || b == '\r' || strings.IndexByte(fieldSeparators, b) >= 0:
			s.state = atFieldStart
		case b == '"' && s.state == atFieldStart:
			s.state, s.quoteLine, s.hasEscapes = inQuotes, s.line, false
		case b == '"' && s.state == afterQuote, s.state == afterEscapedQuote:
			s.state, s.hasEscapes = inQuotes, s.hasEscapes || b != '"'
		case s.state == atFieldStart && (b == ' ' || s.offset+int64(i) < 3 && b >= 0x80): // The second is a byte order mark.
		case s.state == afterQuote && s.strict && b != ' ':
			return false
		default:
			s.state = inPlainField
		}
	}
	return true
}
