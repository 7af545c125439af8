package coresync

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
)

func TestCoreRestartsItsServerAfterADiskError(t *testing.T) {
	c := newSmallCore(t)
	e := c.edge("a", identity.NodeID{1})
	before, during := mail(t, newTag(), 8000), mail(t, newTag(), 8000)
	put(t, e, Item{Bundle: &before})
	s, err := e.session(patiently(t))
	succeed(t, err)
	until(t, "the server to share its health", func() bool { return len(askHealth(t.Context(), c.service.js.Conn(), 1)) == 1 })
	awaitForbidden(t, s, streamBox, healthSubject)

	// The server cannot write to any file, and the service cannot count a restart.
	count := filepath.Join(c.server.Dir, "data", "restarts")
	succeed(t, os.Mkdir(count, 0o700))
	succeed(t, unix.Prlimit(c.server.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil))
	ctx, stored := patiently(t), make(chan error, 1)
	go func() {
		_, err := e.Put(ctx, Item{Bundle: &during})
		stored <- err
	}()
	hasEarlierMail := func() bool {
		there, err := e.Present(ctx, []Name{{Tag: before.Header.Tag, ID: before.ID()}})
		return err == nil && there[0]
	}
	until(t, "the node to name the core's disk", func() bool { return hasEarlierMail() && errors.Is(e.Status().Error, errCoreDisk) })

	succeed(t, os.Remove(count))
	until(t, "the server to be stopped", func() bool {
		_, running := runningServer(filepath.Join(c.server.Dir, serverPIDFile), "nats-server.conf")
		return !running
	})
	succeed(t, c.server.Wait())
	c.startServer()
	succeed(t, <-stored)
	until(t, "the node to see a working core", func() bool { return hasEarlierMail() && e.Status().Error == nil })
}
