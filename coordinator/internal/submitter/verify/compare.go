package verify

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"sync"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// maxWord bounds the text of a number, in bytes.
const maxWord = 400

// Comparer gives equal answers to the outcomes of a unit that have the same exit code, standard output and files.
type Comparer struct {
	// Tolerance, if not 0, is the relative difference up to which decimal numbers in those texts are equal.
	Tolerance float64
	// Dir is a temporary folder for such numbers. The caller deletes it.
	Dir string
	// InputAt returns the job's input file at a path, or zero. A result that equals its input is left out, because the stored
	// results of releases before 0.0.1267 lack it. It is optional.
	InputAt func(path string) (jobs.Blob, error)

	mu    sync.Mutex
	known map[shape][]string // for each distinct answer, the file with its numbers
}

// shape is an outcome of a unit without its numbers.
type shape struct {
	unit uint64
	text jobs.Digest
}

// Answer returns an outcome's answer. It may be called concurrently for different units.
func (c *Comparer) Answer(unit uint64, o *record.OutcomeStream) (jobs.Digest, error) {
	o, err := c.withoutInputs(o)
	if err != nil {
		return jobs.Digest{}, err
	}
	if c.Tolerance == 0 {
		return digestOf(o, func(to io.Writer, from io.Reader) error {
			_, err := io.Copy(to, from)
			return err
		})
	}
	file, err := os.CreateTemp(c.Dir, "numbers-")
	if err != nil {
		return jobs.Digest{}, err
	}
	numbers := bufio.NewWriter(file)
	text, err := digestOf(o, func(to io.Writer, from io.Reader) error { return splitNumbers(to, numbers, from) })
	if err := cmp.Or(err, numbers.Flush(), file.Close()); err != nil {
		return jobs.Digest{}, err
	}
	variant, err := c.variant(shape{unit, text}, file.Name())
	return jobs.DigestOf(fmt.Appendf(text[:], "%d", variant)), err
}

func (c *Comparer) withoutInputs(o *record.OutcomeStream) (_ *record.OutcomeStream, err error) {
	if c.InputAt == nil {
		return o, nil
	}
	changed := *o
	changed.Files = slices.DeleteFunc(slices.Clone(o.Files), func(f record.StreamFile) bool {
		input, listErr := c.InputAt(f.Path)
		if err = cmp.Or(err, listErr); input.IsZero() || input.Size != f.Content.Size {
			return false
		}
		blob, readErr := f.Content.Blob()
		err = cmp.Or(err, readErr)
		return blob == input
	})
	return &changed, err
}

// variant returns the index of the first known answer of that shape whose numbers are close, and adds one if there is none.
func (c *Comparer) variant(s shape, numbers string) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, known := range c.known[s] {
		if same, err := c.areClose(known, numbers); same || err != nil {
			return i, errors.Join(err, os.Remove(numbers))
		}
	}
	if c.known == nil {
		c.known = map[shape][]string{}
	}
	c.known[s] = append(c.known[s], numbers)
	return len(c.known[s]) - 1, nil
}

// areClose compares two files with equally many numbers.
func (c *Comparer) areClose(pathA, pathB string) (bool, error) {
	var readers [2]*bufio.Reader
	for i, path := range []string{pathA, pathB} {
		f, err := os.Open(path)
		if err != nil {
			return false, err
		}
		defer f.Close() // Nothing is written.
		readers[i] = bufio.NewReader(f)
	}
	for {
		var a, b float64
		if err := cmp.Or(binary.Read(readers[0], binary.BigEndian, &a), binary.Read(readers[1], binary.BigEndian, &b)); errors.Is(err, io.EOF) {
			return true, nil
		} else if err != nil || math.Abs(a-b) > c.Tolerance*max(math.Abs(a), math.Abs(b)) {
			return false, err
		}
	}
}

// digestOf hashes the exit code, the names of the files, and the part of each content that filter passes on.
func digestOf(o *record.OutcomeStream, filter func(to io.Writer, from io.Reader) error) (jobs.Digest, error) {
	summary := fmt.Appendf(nil, "%d", o.ExitCode)
	for _, f := range slices.Concat([]record.StreamFile{{Content: o.Stdout}}, o.Files) {
		hash, r := sha256.New(), f.Content.Reader()
		if err := errors.Join(filter(hash, r), r.Close()); err != nil {
			return jobs.Digest{}, err
		}
		summary = fmt.Appendf(summary, " %q %x", f.Path, hash.Sum(nil))
	}
	return jobs.DigestOf(summary), nil
}

// splitNumbers writes the words that are decimal numbers to numbers, and everything else to text. A 0 takes their place there,
// which no other word can be.
func splitNumbers(text, numbers io.Writer, from io.Reader) error {
	words := bufio.NewScanner(from)
	words.Split(scanWords)
	for words.Scan() {
		word := words.Bytes()
		if value, ok := parseDecimal(word); ok {
			if err := binary.Write(numbers, binary.BigEndian, value); err != nil {
				return err
			}
			word = []byte("0")
		}
		if _, err := text.Write(word); err != nil {
			return err
		}
	}
	return words.Err()
}

func parseDecimal(word []byte) (float64, bool) {
	if len(bytes.Trim(word, "0123456789+-.eE")) > 0 || len(word) == maxWord {
		return 0, false
	}
	value, err := strconv.ParseFloat(string(word), 64)
	return value, err == nil
}

// scanWords is a bufio.SplitFunc that returns runs of letters, digits, signs and points, and each other byte by itself.
func scanWords(data []byte, atEOF bool) (advance int, token []byte, err error) {
	n := 0
	for n < min(len(data), maxWord) && isWordByte(data[n]) {
		n++
	}
	if len(data) == 0 || n == len(data) && n < maxWord && !atEOF {
		return 0, nil, nil
	}
	n = max(n, 1)
	return n, data[:n], nil
}

func isWordByte(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' || c == '+' || c == '-' || c == '.'
}
