// Package disk monitors the disk that holds the data directory. An unplugged USB
// drive or a card that rejects writes is reported at once, before messages are lost.
package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"outrider/node/home"
	"outrider/store"
	"outrider/store/keep"
)

const (
	look         = 10 * time.Second // between two looks whether the disk is there
	reserveAfter = time.Minute      // when the store sets space aside: a node that is only tried needs none
)

// Deps are what a Watch looks at.
type Deps struct {
	Present func() error // why the node's folder is not the one that was opened
	Store   *store.Store
	Floor   uint64 // bytes of the disk that stay free
	Shelf   *keep.Shelf
	Log     *slog.Logger
}

// A Watch says once what is wrong with the disk.
type Watch struct {
	d     Deps
	began time.Time

	mu   sync.Mutex
	said string // in the log
}

// New makes a Watch.
func New(d Deps) *Watch { return &Watch{d: d, began: time.Now()} }

// Failing says why the disk takes nothing any more, "" while all is well.
func (w *Watch) Failing() string {
	err := w.d.Present()
	if err == nil {
		err = w.d.Store.Failing()
	}
	if err == nil {
		return ""
	}
	return err.Error()
}

// Warnings are codes for operators and users.
func (w *Watch) Warnings() (codes []string) {
	if w.Failing() != "" {
		codes = append(codes, "disk_failing")
	} else if w.Missing() > 0 {
		codes = append(codes, "disk_full")
	}
	if len(w.d.Shelf.Notes()) > 0 {
		codes = append(codes, "files_repaired")
	}
	return codes
}

// Missing returns how many bytes must be freed before new mail is taken.
func (w *Watch) Missing() uint64 {
	if free, err := w.d.Store.Free(); err == nil && free < w.d.Floor {
		return w.d.Floor - free
	}
	return 0
}

// Run tells the log when the disk fails, and when it is back, until ctx ends. It fails
// when another folder was put where the node's is: what is said here from then on would
// be lost.
func (w *Watch) Run(ctx context.Context) error {
	tick := time.NewTicker(look)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := w.d.Present(); errors.Is(err, home.ErrReplaced) {
			return fmt.Errorf("%w; restart the node to use the one that is there now", err)
		}
		if w.tell() != "" || !w.resume() || time.Since(w.began) < reserveAfter {
			continue
		}
		if err := w.d.Store.KeepReserve(); err != nil {
			w.d.Log.Debug("no space is set aside for a full disk", "err", err)
		}
	}
}

// resume has a store that was opened on a full disk go on once there is room, and
// reports whether it writes.
func (w *Watch) resume() bool {
	if !w.d.Store.ReadOnly() {
		return true
	}
	if err := w.d.Store.Resume(); err != nil {
		w.d.Log.Debug("the disk is still full", "err", err)
		return false
	}
	w.d.Log.Info("the disk has free space again: messages are accepted")
	return true
}

// tell says in the log what has changed, and returns why the disk fails.
func (w *Watch) tell() (why string) {
	why = w.Failing()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case why == w.said:
	case why == "":
		w.d.Log.Info("the node's disk is there again")
	default:
		w.d.Log.Error("cannot write to the node's disk: check it, then restart the node", "err", why)
	}
	w.said = why
	return why
}

// TellRepairs has the log say what was put right among a node's files, now and from
// now on.
func TellRepairs(s *keep.Shelf, log *slog.Logger) {
	s.Tell(func(r keep.Note) {
		if r.Lost {
			log.Error("a damaged file was repaired as far as possible; check the disk", "file", r.File, "what", r.Done, "copy", r.Kept)
		} else {
			log.Warn("a damaged file was repaired; check the disk", "file", r.File, "what", r.Done, "copy", r.Kept)
		}
	})
}
