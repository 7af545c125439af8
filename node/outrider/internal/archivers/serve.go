package archivers

import (
	"context"
	"slices"
	"time"

	"outrider/node/internal/base/sleep"
)

const (
	pollEvery  = time.Second
	retryAfter = 30 * time.Second
)

// An Event is a change in an archiver's health.
type Event struct {
	Archiver string `json:"archiver"`
	Event    string `json:"event"` // starting, stopped, failed (it is tried again) or halted (it is not)
	Error    string `json:"error,omitempty"`
}

// Serve runs the archivers that are not paused, and follows the list until ctx ends.
// run and tell are called concurrently.
func Serve(ctx context.Context, dataDir string, run func(context.Context, Archiver) (retry bool, err error), tell func(Event)) error {
	running := map[Archiver]func(){}
	defer func() {
		for _, stop := range running {
			stop()
		}
	}()
	for {
		list, err := Load(dataDir)
		if err != nil {
			return err
		}
		for a, stop := range running {
			if !slices.Contains(list, a) {
				stop()
				delete(running, a)
			}
		}
		for _, a := range list {
			if a.Paused || running[a] != nil {
				continue
			}
			ctx, cancel := context.WithCancel(ctx)
			done := make(chan struct{})
			running[a] = func() { cancel(); <-done }
			go func() { defer close(done); supervise(ctx, a, run, tell) }()
		}
		if !sleep.For(ctx, pollEvery) {
			return nil
		}
	}
}

func supervise(ctx context.Context, a Archiver, run func(context.Context, Archiver) (bool, error), tell func(Event)) {
	for again := true; again; again = sleep.For(ctx, retryAfter) {
		tell(Event{Archiver: a.Name, Event: "starting"})
		retry, err := run(ctx, a)
		if ctx.Err() != nil || err == nil {
			break
		}
		if !retry {
			tell(Event{a.Name, "halted", err.Error()})
			return
		}
		tell(Event{a.Name, "failed", err.Error()})
	}
	tell(Event{Archiver: a.Name, Event: "stopped"})
}
