// Package disk monitors the disk that holds the data directory. An unplugged USB drive or a
// card that rejects writes is reported at once, before messages are lost. When the disk works
// again after an error that has stopped the store, the node is restarted. Create a Watch with
// New, and call its Run method.
package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/store"
	"outrider/store/keep"
)

const (
	checkInterval = 10 * time.Second // between two checks of the disk
	reserveAfter  = time.Minute      // uptime before the store reserves space; a brief trial run needs none
)

// Deps are the dependencies of a Watch.
type Deps struct {
	Present func() error // fails if the data directory is gone or was replaced
	Store   *store.Store
	Floor   uint64      // bytes of the disk that must stay free
	Shelf   *keep.Shelf // the node's redundant small files, with notes of their repairs
	Log     *slog.Logger

	Restart  func()         // stops the node and starts it again; nil leaves that to the operator
	Restarts *keep.Restarts // limits Restart
}

// A Watch monitors the disk, and logs each failure and recovery once.
type Watch struct {
	d     Deps
	began time.Time

	mu     sync.Mutex
	logged string // the failure that was logged last, or ""
}

// New makes a Watch.
func New(d Deps) *Watch { return &Watch{d: d, began: time.Now()} }

// Failing returns why the disk rejects writes, or "" if it works.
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

// Warnings returns the codes of the current disk problems, to show to operators and users.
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

// Missing returns how many bytes must be freed before the node accepts new messages.
func (w *Watch) Missing() uint64 {
	if free, err := w.d.Store.Free(); err == nil && free < w.d.Floor {
		return w.d.Floor - free
	}
	return 0
}

// Run checks the disk until ctx ends. It logs failures and recoveries, restarts the node after a
// passing failure, resumes a read-only store when there is space again, and maintains the space
// that the store sets aside for a full disk. It returns an error if the data directory was
// replaced, because anything written to the old one would be lost.
func (w *Watch) Run(ctx context.Context) error {
	tick := time.NewTimer(sleep.Aligned(checkInterval))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			tick.Reset(sleep.Aligned(checkInterval))
		}
		if err := w.d.Present(); errors.Is(err, home.ErrReplaced) {
			return fmt.Errorf("%w; restart the node to use the one that is there now", err)
		}
		if w.logChange() != "" {
			w.restartIfDue()
			continue
		}
		if !w.resumeStore() || time.Since(w.began) < reserveAfter {
			continue
		}
		if err := w.d.Store.KeepReserve(); err != nil {
			w.d.Log.Debug("no space is set aside for a full disk", "err", err)
		}
	}
}

// restartIfDue restarts a failing node if its disk takes writes again and the limit allows it.
// Until then the node stays up, to show its messages and to report the failure.
func (w *Watch) restartIfDue() {
	if w.d.Restart == nil || w.d.Present() != nil {
		return
	}
	if w.d.Restarts.Take() {
		w.d.Log.Warn("the disk accepts writes again: restarting the node; users must log in again")
		w.d.Restart()
	}
}

// resumeStore tries to make a store that was opened on a full disk writable again. It reports
// whether the store is writable.
func (w *Watch) resumeStore() bool {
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

// logChange logs a change in the disk's state, and returns the result of Failing.
func (w *Watch) logChange() (why string) {
	why = w.Failing()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case why == w.logged:
	case why == "":
		w.d.Log.Info("the node's disk is there again")
	default:
		w.d.Log.Error("cannot write to the node's disk: check it", "err", why)
	}
	w.logged = why
	return why
}

// TellRepairs logs the repairs of the node's files, both past and future.
func TellRepairs(s *keep.Shelf, log *slog.Logger) {
	s.Tell(func(r keep.Note) {
		if r.Lost {
			log.Error("a damaged file was repaired as far as possible; check the disk", "file", r.File, "what", r.Done, "copy", r.Kept)
		} else {
			log.Warn("a damaged file was repaired; check the disk", "file", r.File, "what", r.Done, "copy", r.Kept)
		}
	})
}
