package activity

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"outrider/node/api/wire"
	"outrider/store/keep"
)

// The levels, each of which includes those before it.
const (
	levelOff = iota
	levelActivity
	levelAddresses
	levelMessaging
)

var levels = []string{"off", "activity", "addresses", "messaging"}

// maxEventFile is the size at which the newer of the two files replaces the older.
const maxEventFile = 1 << 20

// Events is the event log. It is not synced, so a power cut can take its last entries.
type Events struct {
	d            Deps
	level        int
	userIDs      bool
	older, newer string

	mu      sync.Mutex
	failing bool
}

// OpenEvents removes from the log what the settings no longer allow, and damaged lines.
func OpenEvents(d Deps, level string, userIDs bool) *Events {
	path := filepath.Join(d.Dir, "events")
	l := &Events{d: d, level: max(levelOff, slices.Index(levels, level)), userIDs: userIDs, older: path + ".old", newer: path}
	l.report(errors.Join(l.reduce(l.older), l.reduce(l.newer)))
	return l
}

func (l *Events) reduce(path string) error {
	before, err := os.ReadFile(path)
	if err != nil {
		return ignoreMissing(err)
	}
	var after []byte
	for _, e := range parseEvents(before) {
		after = append(after, l.line(e)...)
	}
	switch {
	case len(after) == 0:
		return os.Remove(path)
	case bytes.Equal(before, after):
		return nil
	}
	return keep.Replace(path, after)
}

// line encodes what the settings allow of an event, which may be nothing.
func (l *Events) line(e wire.LoggedEvent) []byte {
	if l.level < levelActivity || e.Messaging && l.level < levelMessaging {
		return nil
	}
	if l.level < levelMessaging {
		e.Client = ""
		e.Platform = ""
		e.Recipients = nil
	}
	if l.level < levelAddresses {
		e.Address = ""
	}
	if !l.userIDs {
		e.User = ""
	}
	line, err := json.Marshal(e)
	if err != nil {
		return nil
	}
	return append(line, '\n')
}

func parseEvents(data []byte) (out []wire.LoggedEvent) {
	for line := range bytes.Lines(data) {
		var e wire.LoggedEvent
		if json.Unmarshal(line, &e) == nil && e.Action != "" {
			out = append(out, e)
		}
	}
	return out
}

// Add logs an event. A failure is reported in the ordinary log and stops nothing.
func (l *Events) Add(e wire.LoggedEvent) {
	e.At = wire.At(l.d.Now())
	if line := l.line(e); line != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.report(l.append(line))
	}
}

func (l *Events) report(err error) {
	if err != nil && !l.failing {
		l.d.Log.Warn("cannot write the event log", "err", err)
	}
	l.failing = err != nil
}

func (l *Events) append(line []byte) error {
	if err := l.d.prepare(len(line)); err != nil {
		return err
	}
	if st, err := os.Stat(l.newer); err == nil && st.Size()+int64(len(line)) > maxEventFile {
		if err := os.Rename(l.newer, l.older); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(l.newer, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(line)
	return errors.Join(err, f.Close())
}

// Read returns the whole log.
func (l *Events) Read() (wire.EventLog, error) {
	l.mu.Lock()
	older, olderErr := os.ReadFile(l.older)
	newer, newerErr := os.ReadFile(l.newer)
	l.mu.Unlock()
	out := wire.EventLog{Level: levels[l.level], Events: append([]wire.LoggedEvent{}, parseEvents(append(older, newer...))...)}
	return out, errors.Join(ignoreMissing(olderErr), ignoreMissing(newerErr))
}
