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

// This file handles disk failures while the database is open. Badger does not: an unreadable
// mapped page raises a signal, and a failed table write is retried every second for ever, while
// Close waits for it.

// logRepeatInterval is how long repeats of a Badger warning or error are suppressed.
const logRepeatInterval = time.Hour

// closeGrace is how long Close waits for badger once the disk has failed.
// Everything that was acknowledged is in the log by then.
const closeGrace = 3 * time.Second

// A watcher forwards Badger's log to slog, suppresses repeats, and detects failed flushes.
// Badger's debug lines may contain keys and are dropped.
type watcher struct {
	log    *slog.Logger
	failed func(error) // called when Badger cannot write

	mu   sync.Mutex
	said map[string]time.Time // when each format string was last logged
}

func (w *watcher) logf(level slog.Level, format string, args []any) {
	w.mu.Lock()
	again := level >= slog.LevelWarn && time.Since(w.said[format]) < logRepeatInterval
	if !again {
		w.said[format] = time.Now()
	}
	w.mu.Unlock()
	if !again && w.log.Enabled(context.Background(), level) {
		w.log.Log(context.Background(), level, "kv: "+strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}

func (w *watcher) Errorf(f string, a ...any) {
	w.logf(slog.LevelError, f, a)
	if strings.Contains(f, "flush") {
		w.failed(errors.New(strings.TrimSpace(fmt.Sprintf(f, a...))))
	}
}
func (w *watcher) Warningf(f string, a ...any) { w.logf(slog.LevelWarn, f, a) }
func (w *watcher) Infof(f string, a ...any)    { w.logf(slog.LevelDebug, f, a) }
func (w *watcher) Debugf(string, ...any)       {}

// Failing returns the read and write failures that the disk has shown, or nil if there are none.
func (d *DB) Failing() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return errors.Join(d.broken, d.unreadable)
}

// guard converts a memory fault on an unreadable page, or a panic of Badger's over data that
// was corrupted since Open, into an error. Use: defer d.guard(&err)().
func (d *DB) guard(err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if r := recover(); r != nil {
			*err = d.markUnreadable()
		}
	}
}

// markUnreadable records for Failing that part of the index is unreadable, and returns that error.
func (d *DB) markUnreadable() error {
	err := fmt.Errorf("kv: a part of the index cannot be read; start the node again, and it saves the rest: %w", ErrCorrupt)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unreadable = err
	return err
}

// closeBadger closes Badger. Once the disk has failed, it waits only for closeGrace and then
// abandons Badger.
func (d *DB) closeBadger() error {
	done := make(chan error, 1)
	go func() {
		d.compaction.close()
		done <- d.db.Close()
	}()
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
