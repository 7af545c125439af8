package live

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/node/position"
)

func TestReceiverIsReplacedWhileItRuns(t *testing.T) {
	gpsd, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer gpsd.Close()
	r := newReceiver(position.Options{}, func(time.Time) {})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	for range 2 {
		r.replace(position.Options{GPSD: gpsd.Addr().String()})
		wait.Until(t, "the connection", func() bool { return r.State() == position.Searching })
		conn, err := gpsd.Accept()
		if err != nil {
			t.Fatal(err)
		}
		r.replace(position.Options{})
		_, _ = io.Copy(io.Discard, conn) // until the receiver hangs up
		conn.Close()
		if got := r.State(); got != position.Off {
			t.Errorf("got state %s, want %s", got, position.Off)
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
