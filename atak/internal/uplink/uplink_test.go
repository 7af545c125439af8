package uplink

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
	"outrider/field-tests/takserver"
)

// start runs a Conn, and returns it with the server's end.
func start(t *testing.T, nodeAhead time.Duration) (*Conn, net.Conn) {
	near, far := net.Pipe()
	c := New(t.Context(), Config{
		Dial: func(context.Context) (net.Conn, error) { return near, nil }, Hello: Hello("uid", "callsign"),
		ClockAhead: func() time.Duration { return nodeAhead },
		Up:         func(*Conn) {}, Hear: func(cot.Event, int) {}, Drop: func(stream.Kind, stream.Reason) {},
	})
	go c.Run()
	return c, far
}

func write(server net.Conn, e cot.Event) {
	_, _ = server.Write(e.XML()) // the test notices what is missing
	synctest.Wait()
}

func TestAConnectionLivesWhileAnyDataArrives(t *testing.T) {
	for kind, forwarded := range map[string]bool{stream.TypePong: false, stream.TypePing: false, stream.TypeOffer: false, "a-f-G": true} {
		synctest.Test(t, func(t *testing.T) {
			c, server := start(t, 0)
			go io.Copy(io.Discard, server)
			synctest.Wait()
			if c.Alive() {
				t.Errorf("%s: alive before the server's first event, want not", kind)
			}
			for range 2 {
				write(server, stream.Now("a", kind, time.Minute))
				time.Sleep(20 * time.Second) // virtual time: longer than a replay, shorter than firstPatience
			}
			time.Sleep(SilentTime - 21*time.Second) // virtual time: the first event alone would not have kept it alive
			if !c.Alive() {
				t.Errorf("%s: ended with %v, want alive", kind, c.Err())
			}
			if got := !c.Forwarded().IsZero(); got != forwarded {
				t.Errorf("%s: counts as forwarded = %v, want %v", kind, got, forwarded)
			}
			time.Sleep(2 * time.Second) // virtual time
			if err := c.Err(); !errors.Is(err, errSilent) {
				t.Errorf("%s: after silence got %v, want %v", kind, err, errSilent)
			}
			if c.Send(Ping("a")) {
				t.Errorf("%s: the ended connection accepts an event, want a refusal", kind)
			}
		})
	}
}

func TestEventsAreDatedByTheLaterClock(t *testing.T) {
	const nodeAhead = 5 * time.Hour
	for _, serverAhead := range []time.Duration{-time.Hour, 2000 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			c, server := start(t, nodeAhead)
			in := tak.NewReader(server)
			next := func() cot.Event {
				m, err := in.Next()
				if err != nil {
					t.Fatal(err)
				}
				e, _, _ := stream.Parse(m)
				return e
			}
			if hello := next(); hello.Callsign() != "callsign" {
				t.Errorf("the first event is %s, want the announcement", hello.XML())
			}
			ping := next()
			write(server, stream.Answer(&ping).Event.Shifted(serverAhead))
			c.Send(stream.Now("a", "a-f-G", time.Minute))
			if got, want := time.Until(next().Time), max(nodeAhead, serverAhead); got != want {
				t.Errorf("server %v ahead: event %v ahead, want %v", serverAhead, got, want)
			}
		})
	}
}

func TestAnExportIsRecognisedWithoutItsFlowTag(t *testing.T) {
	for _, c := range []struct {
		what, kind string
		later      time.Duration
		want       bool
	}{
		{"a forwarded marker", "a-h-G", 0, true},
		{"an edited marker", "a-h-G", time.Minute, false},
		{"a repeated emergency", "b-a-o-tbl", time.Minute, true},
		{"a client's cancellation", "b-a-o-can", time.Minute, false},
	} {
		e := markExported(stream.Now("a", c.kind, time.Hour)).Shifted(c.later)
		e.Detail = []cot.Element{*e.Find(exportMark)}
		e = withoutTransmission(e)
		if got := IsTagged(&e); got != c.want {
			t.Errorf("%s is taken for an export = %v, want %v", c.what, got, c.want)
		}
		if e.Find(exportMark) != nil {
			t.Errorf("%s keeps the mark of its transmission, want none", c.what)
		}
	}
}

func TestOnlyAtOpenTAKServerAQuietConnectionIsReplaced(t *testing.T) {
	for _, program := range takserver.Programs {
		synctest.Test(t, func(t *testing.T) {
			path := &takserver.Path{Server: &takserver.Server{Program: program}}
			ctx, stop := context.WithTimeout(t.Context(), 40*time.Minute)
			defer stop()
			var c *Conn
			var got, want []time.Duration
			for ctx.Err() == nil {
				began := time.Now()
				c = New(ctx, Config{
					Dial: path.Dial, Hello: Hello("uid", "callsign"), Previous: c, ClockAhead: func() time.Duration { return 0 },
					Up: func(*Conn) {}, Hear: func(cot.Event, int) {}, Drop: func(stream.Kind, stream.Reason) {},
				})
				if errors.Is(c.Run(), errDeaf) {
					got = append(got, time.Since(began)-pingInterval)
				}
			}
			if program == takserver.OpenTAKServer { // the first ends at the ping after firstPatience
				want = []time.Duration{pingInterval, 2 * minPatience, 4 * minPatience, maxPatience, maxPatience}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v: connections were replaced after %v, want %v", program, got, want)
			}
		})
	}
}
