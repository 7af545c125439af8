package kv

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// What a disk does to badger while the map is open: a mapped page that cannot
// be read is a signal, a table that cannot be written is tried again each
// second for ever, and Close waits for it.

// quietFor is how long a line of badger's is not logged again.
const quietFor = time.Hour

// closeGrace is how long Close waits for badger once the disk has failed.
// Everything that was acknowledged is in the log by then.
const closeGrace = 3 * time.Second

// A watcher hears badger's log, and passes on what is new in it. Badger's debug
// lines may contain keys and are dropped.
type watcher struct {
	log    *slog.Logger
	failed func(error) // badger cannot write

	mu   sync.Mutex
	said map[string]time.Time // by format
}

func (w *watcher) say(level slog.Level, format string, args []any) {
	w.mu.Lock()
	again := level >= slog.LevelWarn && time.Since(w.said[format]) < quietFor
	if !again {
		w.said[format] = time.Now()
	}
	w.mu.Unlock()
	if !again && w.log.Enabled(context.Background(), level) {
		w.log.Log(context.Background(), level, "kv: "+strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}

func (w *watcher) Errorf(f string, a ...any) {
	w.say(slog.LevelError, f, a)
	if strings.Contains(f, "flush") {
		w.failed(errors.New(strings.TrimSpace(fmt.Sprintf(f, a...))))
	}
}
func (w *watcher) Warningf(f string, a ...any) { w.say(slog.LevelWarn, f, a) }
func (w *watcher) Infof(f string, a ...any)    { w.say(slog.LevelDebug, f, a) }
func (w *watcher) Debugf(string, ...any)       {}

// Failing returns what the disk does not do any more, nil while all is well.
func (d *DB) Failing() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return errors.Join(d.broken, d.unreadable)
}

// guard turns a page that cannot be read, and what badger makes of one that was
// changed since Open, into an error. Use: defer d.guard(&err)().
func (d *DB) guard(err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if r := recover(); r != nil {
			*err = d.fault()
		}
	}
}

func (d *DB) fault() error {
	err := fmt.Errorf("kv: a part of the index cannot be read; start the node again, and it saves the rest: %w", ErrCorrupt)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unreadable = err
	return err
}

// closeBadger closes badger, or leaves it behind when the disk fails it.
func (d *DB) closeBadger() error {
	done := make(chan error, 1)
	go func() { done <- d.db.Close() }()
	select {
	case err := <-done:
		return err
	case <-d.dead:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(closeGrace):
		return fmt.Errorf("the disk no longer accepts writes: %w", d.state())
	}
}
