package segment

import (
	"encoding/binary"
	"slices"
)

// A Run is a sequence of frames that follow each other in one segment.
type Run struct {
	Place  // of the first frame
	Frames []byte
}

func (r Run) end() Place { return Place{r.Segment, r.Offset + uint32(len(r.Frames))} }

// Runs encodes items for their places.
func Runs(items []Item, places []Place) (runs []Run) {
	size := 0
	for _, it := range items {
		size += int(it.Size())
	}
	buf, start := make([]byte, 0, size), 0
	for i, it := range items {
		if i == 0 || runs[len(runs)-1].end() != places[i] {
			runs, start = append(runs, Run{Place: places[i]}), len(buf)
		}
		buf = append(buf, it.ID[:]...)
		buf = binary.BigEndian.AppendUint32(buf, uint32(len(it.Payload)))
		buf = append(buf, it.Payload...)
		runs[len(runs)-1].Frames = buf[start:]
	}
	return runs
}

// Stage keeps runs in memory, where reads find them, until Flush. It may be called during a Flush.
func (l *Log) Stage(runs []Run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.staged = append(l.staged, runs...)
}

// Flush makes the staged runs durable. After an error they stay staged.
func (l *Log) Flush() error {
	l.mu.RLock()
	runs := l.staged
	l.mu.RUnlock()
	if err := l.write(runs); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.staged = slices.Concat(l.staged[len(runs):]) // a copy, which frees the written runs
	return nil
}

// readStaged fills buf from a staged run, and reports whether there is one. The caller holds mu.
func (l *Log) readStaged(n uint32, buf []byte, off int64) bool {
	for _, r := range slices.Backward(l.staged) {
		if from := off - int64(r.Offset); r.Segment == n && from >= 0 && from+int64(len(buf)) <= int64(len(r.Frames)) {
			copy(buf, r.Frames[from:])
			return true
		}
	}
	return false
}

// stagedUpTo reports whether a staged run ends at the given place.
func (l *Log) stagedUpTo(end Place) bool {
	return slices.ContainsFunc(l.staged, func(r Run) bool { return r.end() == end })
}
