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
	// look is the pause between two questions to a child.
	look = 250 * time.Millisecond
	// lastWords is how long a child may take to end, less than the unit allows.
	lastWords = 45 * time.Second
)

// How long a node on trial may be silent: before its first answer, and after it. The
// order's own time counts within these bounds. The longest are less than the unit gives
// a start, and more than a write to worn flash takes.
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
	err   error // once it has ended
	hangs bool
}

func (g *Guard) start(path, as string) (*child, error) {
	c := &child{cmd: exec.Command(path, g.Args...), ended: make(chan struct{})}
	c.cmd.Env, c.cmd.Stdout, c.cmd.Stderr = append(g.Env[:len(g.Env):len(g.Env)], Guarded+"="+as), g.Out, g.Err
	c.cmd.SysProcAttr, c.cmd.WaitDelay = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}, time.Second
	started := make(chan error)
	go func() {
		defer close(c.ended)
		runtime.LockOSThread() // the signal comes when the thread ends that made the child
		defer runtime.UnlockOSThread()
		err := c.cmd.Start()
		if started <- err; err == nil {
			c.err = c.cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return c, nil
}

// stop ends a child, in good order if it can.
func (c *child) stop() {
	patience := lastWords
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

// wait returns when the child has ended, which it is made to when ctx ends.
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
		return nil // before it could listen for that
	}
	return fmt.Errorf("the node has ended: %w", c.err)
}

// watch asks a child until it has passed its trial, or says why it has not. Without
// a trial it waits for the first answer.
func (g *Guard) watch(ctx context.Context, c *child, version string, t *Trial) (why string) {
	begun := time.Now()
	var first, last time.Time // answers
	contact := false
	for ctx.Err() == nil {
		sign, err := g.ask(ctx, t)
		if err == nil {
			if last = time.Now(); first.IsZero() {
				first = last
				g.Log.Info("the node answers", "version", sign.Version)
				g.Up()
			}
			contact = contact || sign.Contact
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
		case sign.NotStored && !t.Fallback:
			if time.Since(first) > nextAnswer.of(t) {
				return note.CannotStore
			}
		case t.Contact && !contact:
			if time.Since(first) > t.Within {
				return note.NoContact
			}
		case time.Since(first) >= t.Watch:
			return ""
		}
		select {
		case <-ctx.Done():
		case <-c.ended:
		case <-time.After(look):
		}
	}
	return ""
}

func (g *Guard) ask(ctx context.Context, t *Trial) (Sign, error) {
	ctx, done := context.WithTimeout(ctx, nextAnswer.of(t))
	defer done()
	return g.Ask(ctx)
}
