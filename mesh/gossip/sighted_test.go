package gossip

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"outrider/field-tests/wait"
)

func TestASightedNodeDoesNotWaitForASilentOne(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	passing := start(t, 2, calmly)
	post := start(t, 1, func(c *Config) {
		c.Profile, c.Seeds = calm(), []string{silent.Addr().String()}
		c.Profile.RejoinInterval, c.Profile.RejoinMax = time.Hour, time.Hour
	})
	waiting, err := silent.Accept() // the post now waits for a greeting, for greetTime
	if err != nil {
		t.Fatal(err)
	}
	defer waiting.Close()

	post.Sighted(id(2), netip.MustParseAddrPort(passing.Addr()))
	wait.Until(t, "the sighted node to be a member", func() bool { return post.knows(2) })
	if err := waiting.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, waiting); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the stream to the silent node has ended (%v), want it still open after the join", err)
	}
}
