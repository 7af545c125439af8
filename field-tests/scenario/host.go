package scenario

import (
	"context"
	"fmt"
	"io"
	"net"
	"testing"
)

// A Host runs a rig's nodes and commands inside the test's process. See package week/story.
type Host interface {
	// Run carries out one outrider command line and returns its exit code.
	Run(ctx context.Context, args []string, in io.Reader, out, errw io.Writer) int
	// Dial connects to a node's API socket.
	Dial(ctx context.Context, socket string) (net.Conn, error)
}

// NewRigOn returns a rig whose nodes run on host. Kill shuts such a node down cleanly.
func NewRigOn(tb testing.TB, host Host) *Rig {
	tb.Helper()
	r := NewRig(tb)
	r.host = host
	return r
}

// onHost runs a command on the box's folder.
func (b *Box) onHost(ctx context.Context, args []string, in io.Reader, out, errw io.Writer) error {
	if code := b.host.Run(ctx, append([]string{"--dir", b.Dir}, args...), in, out, errw); code != 0 {
		return fmt.Errorf("exit status %d", code)
	}
	return nil
}
