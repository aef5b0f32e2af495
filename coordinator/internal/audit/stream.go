package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"idlegrid/agent/peer/durable"
)

// Folder is where the log is, in the coordinator's state folder.
const Folder = "audit"

// streamName names a series of files that has its own share of the disk space.
type streamName string

const (
	access   streamName = "access"   // tokens, keys, machines and groups
	activity streamName = "activity" // jobs and the web UI
	excess   streamName = "excess"   // events of both, beyond a key's daily allowance
	refusals streamName = "refusals"
)

var streamNames = []streamName{access, activity, excess, refusals}

// share returns how many of the log's bytes a stream may take. Separate shares keep a flood of jobs or refusals from displacing
// access changes. The activity stream gets the most, because its events are frequent and list each PC that ran a job.
func (n streamName) share(total int64) int64 {
	if n == activity {
		return total / 8 * 5
	}
	return total / 8
}

const (
	// segmentsPerStream sets the size of a stream's files, and so how much of it is deleted at a time.
	segmentsPerStream = 16
	segmentSuffix     = ".jsonl"
	// maxUnwritten bounds the bytes that a stream keeps in memory while it cannot write.
	maxUnwritten = 4 << 20
)

// segment is a file of a stream.
type segment struct {
	stream   streamName
	number   uint64
	size     int64
	modified time.Time
}

func (s segment) path() string {
	return path.Join(Folder, fmt.Sprintf("%s-%06d%s", s.stream, s.number, segmentSuffix))
}

// listSegments returns a stream's files, oldest first. It ignores all other files.
func listSegments(state fs.FS, stream streamName) ([]segment, error) {
	files, err := fs.ReadDir(state, Folder)
	var list []segment
	for _, f := range files {
		digits := strings.TrimSuffix(strings.TrimPrefix(f.Name(), string(stream)+"-"), segmentSuffix)
		number, _ := strconv.ParseUint(digits, 10, 64) // After an error the path differs.
		s := segment{stream: stream, number: number}
		if s.path() != path.Join(Folder, f.Name()) {
			continue
		}
		info, err := f.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		s.size, s.modified = info.Size(), info.ModTime()
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b segment) int { return cmp.Compare(a.number, b.number) })
	return list, durable.IgnoreMissing(err)
}

// stream appends lines to its newest file. It keeps no file open, so an administrator may move or delete files at any time.
type stream struct {
	name  streamName
	state *os.Root
	limit int64 // bytes

	unwritten      [][]byte // lines with their ends
	unwrittenBytes int
	err            error // of the last flush
}

// add queues a line, and reports whether there was room for it.
func (s *stream) add(line []byte) bool {
	if s.unwrittenBytes >= maxUnwritten && s.err == nil {
		s.flush()
	}
	if s.unwrittenBytes >= maxUnwritten {
		return false
	}
	s.unwritten, s.unwrittenBytes = append(s.unwritten, line), s.unwrittenBytes+len(line)
	return true
}

// flush writes and syncs the queued lines. Those that it cannot write stay queued.
func (s *stream) flush() {
	for s.err = nil; len(s.unwritten) > 0 && s.err == nil; {
		s.err = s.writeSome()
	}
}

// writeSome writes as many queued lines as fit into one file, and at least one.
func (s *stream) writeSome() error {
	segments, err := listSegments(s.state.FS(), s.name)
	if err != nil {
		return err
	}
	segmentSize, data, lines := s.limit/segmentsPerStream, slices.Clone(s.unwritten[0]), 1
	last := segment{stream: s.name}
	if len(segments) > 0 {
		last = segments[len(segments)-1]
	}
	if len(segments) == 0 || last.size > 0 && last.size+int64(len(data)) > segmentSize {
		last = segment{stream: s.name, number: last.number + 1}
		segments = append(segments, last)
	}
	for ; lines < len(s.unwritten) && last.size+int64(len(data)+len(s.unwritten[lines])) <= segmentSize; lines++ {
		data = append(data, s.unwritten[lines]...)
	}
	if err := s.deleteOldest(segments, int64(len(data))); err != nil {
		return err
	}
	if err := s.append(last, data); err != nil {
		return err
	}
	s.unwritten, s.unwrittenBytes = slices.Delete(s.unwritten, 0, lines), s.unwrittenBytes-len(data)
	return nil
}

// deleteOldest makes room for more bytes in the last segment.
func (s *stream) deleteOldest(segments []segment, more int64) error {
	used := more
	for _, seg := range segments {
		used += seg.size
	}
	for _, seg := range segments[:len(segments)-1] {
		if used <= s.limit {
			break
		}
		if err := durable.IgnoreMissing(s.state.Remove(seg.path())); err != nil {
			return err
		}
		used -= seg.size
	}
	return nil
}

func (s *stream) append(to segment, data []byte) error {
	if err := s.state.MkdirAll(Folder, 0o700); err != nil {
		return err
	}
	f, err := s.state.OpenFile(to.path(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if to.size == 0 {
		err = errors.Join(durable.SyncFolder(s.state, Folder), durable.SyncFolder(s.state, "."))
	}
	if err == nil {
		err = appendLines(f, to.size, data)
	}
	return errors.Join(err, f.Close())
}

// appendLines adds all of data to a file of the given size, or none of it. It first ends a line that a crash has cut short.
func appendLines(f *os.File, size int64, data []byte) error {
	if size > 0 {
		var last [1]byte
		if _, err := f.ReadAt(last[:], size-1); err != nil {
			return err
		}
		if last[0] != '\n' {
			data = append([]byte{'\n'}, data...)
		}
	}
	_, err := f.WriteAt(data, size)
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return errors.Join(err, f.Truncate(size))
	}
	return nil
}
