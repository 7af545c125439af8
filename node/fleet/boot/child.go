package boot

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"outrider/node/fleet/note"
)

const (
	// pollInterval is the pause between two health checks of a child.
	pollInterval = 250 * time.Millisecond
	// stopTimeout is how long a child may take to exit. It is less than the systemd unit allows.
	stopTimeout = 45 * time.Second
)

// How long a node on trial may be silent before its first answer, and after it. The order's own
// time is clamped to these bounds. The upper bounds are less than the systemd unit allows for a
// start, and more than a write to worn flash takes.
var (
	firstAnswer = bounds{time.Minute, 8 * time.Minute}
	nextAnswer  = bounds{10 * time.Second, 90 * time.Second}
)

type bounds struct{ least, most time.Duration }

func (b bounds) of(t *Trial) time.Duration {
	if t == nil {
		return b.most
	}
	return min(max(t.Within, b.least), b.most)
}

// A child is a node in a process of its own.
type child struct {
	cmd   *exec.Cmd
	ended chan struct{}
	err   error // valid once ended is closed
	hangs bool
}

func (g *Guard) start(path, as string) (*child, error) {
	c := &child{cmd: exec.Command(path, g.Args...), ended: make(chan struct{})}
	c.cmd.Env = append(g.Env[:len(g.Env):len(g.Env)], Guarded+"="+as)
	c.cmd.Stdout = g.Out
	c.cmd.Stderr = g.Err
	c.cmd.SysProcAttr, c.cmd.WaitDelay = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}, time.Second
	started := make(chan error)
	go func() {
		defer close(c.ended)
		runtime.LockOSThread() // Pdeathsig fires when the thread that started the child exits
		defer runtime.UnlockOSThread()
		err := c.cmd.Start()
		started <- err
		if err == nil {
			c.err = c.cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return c, nil
}

// stop terminates a child, and kills it if it does not exit in time.
func (c *child) stop() {
	patience := stopTimeout
	if c.hangs {
		patience = time.Second
	}
	_ = c.cmd.Process.Signal(syscall.SIGTERM) // fails if it has ended
	select {
	case <-c.ended:
	case <-time.After(patience):
		_ = c.cmd.Process.Kill()
		<-c.ended
	}
}

// wait returns when the child has exited. It stops the child when ctx ends.
func (c *child) wait(ctx context.Context) error {
	select {
	case <-c.ended:
	case <-ctx.Done():
		c.stop()
	}
	if c.err == nil {
		return nil
	}
	if status, ok := c.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && ctx.Err() != nil && status.Signal() == syscall.SIGTERM {
		return nil // the signal came before the child could handle it
	}
	return fmt.Errorf("the node has ended: %w", c.err)
}

// watch polls a child until it has passed its trial, or returns why it failed. Without a trial,
// it waits for the first answer.
func (g *Guard) watch(ctx context.Context, c *child, version string, t *Trial) (why string) {
	begun := time.Now()
	var first, last time.Time // times of the first and the latest answer
	var since time.Time       // start of the trial period, which begins again after a disk error
	var stored time.Time      // when the node last had a working store, or the disk was at fault
	contact := false
	for ctx.Err() == nil {
		sign, err := g.ask(ctx, t)
		if err == nil {
			last = time.Now()
			if first.IsZero() {
				first, since, stored = last, last, last
				g.Log.Info("the node answers", "version", sign.Version)
				g.Up()
			}
			contact = contact || sign.Contact
			if sign.DiskFailing {
				since = last
			} else if !sign.NotStored {
				stored = last
			}
		}
		select {
		case <-c.ended:
			if first.IsZero() {
				return note.CannotStart
			}
			return note.Crashed
		default:
		}
		switch {
		case t == nil && err == nil:
			return ""
		case err != nil:
			if first.IsZero() && time.Since(begun) > firstAnswer.of(t) || !first.IsZero() && time.Since(last) > nextAnswer.of(t) {
				c.hangs = true
				return note.Silent
			}
		case sign.Version != version:
			return note.WrongVersion
		case sign.DiskFailing, sign.NotStored && !t.Fallback:
			if g.awaitDisk(ctx) {
				last = time.Now()
				since, stored = last, last
			}
			if time.Since(stored) > nextAnswer.of(t) {
				return note.CannotStore
			}
		case t.Contact && !contact:
			if time.Since(since) > t.Within {
				return note.NoContact
			}
		case time.Since(since) >= t.Watch:
			return ""
		}
		select {
		case <-ctx.Done():
		case <-c.ended:
		case <-time.After(pollInterval):
		}
	}
	return ""
}

func (g *Guard) ask(ctx context.Context, t *Trial) (Sign, error) {
	ctx, done := context.WithTimeout(ctx, nextAnswer.of(t))
	defer done()
	return g.Ask(ctx)
}
