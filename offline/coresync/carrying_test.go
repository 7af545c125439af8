package coresync

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"outrider/mesh/identity"
)

// thinServer speaks NATS, and takes 1,200 bytes a second: 9.6 kbit/s. Whatever is
// published it answers as a mailbox service does that is content.
type thinServer struct{ t *testing.T }

func (s thinServer) InProcessConn() (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		in := bufio.NewReader(far)
		fmt.Fprint(far, `INFO {"server_id":"x","version":"2.14.0","max_payload":1048576,"headers":true}`+"\r\n")
		for {
			line, err := in.ReadString('\n')
			if err != nil {
				return
			}
			switch f := strings.Fields(line); f[0] {
			case "PING":
				fmt.Fprint(far, "PONG\r\n")
			case "PUB": // subject, reply, size
				var size int
				fmt.Sscan(f[3], &size)
				if _, err := io.CopyN(io.Discard, in, int64(size)+2); err != nil {
					return
				}
				time.Sleep(time.Duration(size) * time.Second / 1200)
				ok, err := identity.Marshal(answer{Verdict: verdictOK})
				if err != nil {
					s.t.Error(err)
				}
				fmt.Fprintf(far, "MSG %s 1 %d\r\n%s\r\n", f[2], len(ok), ok)
			}
		}
	}()
	return near, nil
}

// A FLASH message of 60 kB for a full core takes 50 s on a thin line. It is waited
// for, and the connection is not given up while it is being sent.
func TestCoreFlashForTheDeskOnAThinLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nc, err := nats.Connect("", nats.InProcessServer(thinServer{t}), nats.NoReconnect(), nats.PingInterval(0), nats.FlusherTimeout(0))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		s := &session{nc: nc, monitor: &connMonitor{opened: time.Now()}, ctx: ctx, cancel: cancel, inFlight: map[uint64]*pendingPublish{}}
		go s.watchPublishes()
		time.AfterFunc(15*time.Second, func() {
			if s.sendingTime() < 3*time.Second {
				t.Errorf("what is being sent gets %v", s.sendingTime())
			}
		})
		began := time.Now()
		a, err := s.ask(ctx, question{Ask: askUrgent, Data: make([]byte, 60_000)})
		if err != nil || a.Verdict != verdictOK {
			t.Errorf("after %v: verdict %d, %v", time.Since(began), a.Verdict, err)
		}
		if len(s.inFlight) != 0 {
			t.Errorf("%d are under way", len(s.inFlight))
		}
	})
}
