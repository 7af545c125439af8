package relay

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

const patience = time.Minute

func start(t testing.TB) (*Relay, string) {
	l, err := stream.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r, done := &Relay{Version: "test"}, make(chan error)
	ctx, stop := context.WithCancel(context.Background())
	go func() { done <- r.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return r, l.Addr().String()
}

type device struct {
	t testing.TB
	net.Conn
	in     *tak.Reader
	frames bool
}

// dial returns when the relay has taken the device among its clients.
func dial(t testing.TB, addr string, frames bool) *device {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	d := &device{t: t, Conn: conn, in: stream.Patient(conn, patience)}
	if frames {
		d.send(stream.Control(stream.TypeRequest, cot.E("TakRequest", "version", "1")))
		d.until(stream.TypeAnswer)
		d.frames = true
	}
	return d
}

func (d *device) encode(e cot.Event) []byte {
	if d.frames {
		return tak.AppendFrame(nil, e.Proto())
	}
	return tak.AppendDocument(nil, e.XML())
}

func (d *device) send(e cot.Event) {
	if _, err := d.Write(d.encode(e)); err != nil {
		d.t.Fatal(err)
	}
}

// until returns the events up to the first of a type.
func (d *device) until(kind string) (got []cot.Event) {
	d.t.Helper()
	for len(got) == 0 || got[len(got)-1].Type != kind {
		m, err := d.in.Next()
		if err != nil {
			d.t.Fatalf("no %s: %v", kind, err)
		}
		e, _, err := stream.Parse(m)
		if err != nil || m.Proto != d.frames {
			d.t.Fatalf("frame %v: %v", m.Proto, err)
		}
		got = append(got, e)
	}
	return got
}

// settled returns the uids of all that came before the answer to a ping.
func (d *device) settled() string {
	d.t.Helper()
	d.send(stream.Now("ping", stream.TypePing, time.Minute))
	var uids []string
	for _, e := range d.until(stream.TypePong) {
		if !strings.HasPrefix(e.Type, "t-x-") {
			uids = append(uids, e.UID)
		}
	}
	return strings.Join(uids, " ")
}

func position(uid, remark string) cot.Event {
	r := cot.E("remarks")
	r.Text = remark
	e := stream.Now(uid, "a-f-G-U-C", 75*time.Second, cot.E("contact", "callsign", "call-"+uid, "endpoint", "*:-1:stcp"), cot.E("__group", "name", "Cyan", "role", "Team Member"), r)
	e.Point = cot.Point{Lat: 59.912734, Lon: 10.746123, HAE: 41.3, CE: 4.9, LE: cot.Unknown}
	return e
}

func TestOthersGetWhatOneSays(t *testing.T) {
	r, addr := start(t)
	a, b, c := dial(t, addr, false), dial(t, addr, true), dial(t, addr, false)
	c.settled()
	b.send(position("b", ""))
	b.settled()
	private := stream.Now("private", "b-m-p-s-m", time.Hour, cot.E("marti").With(cot.E("dest", "callsign", "call-b")))
	a.send(private)
	if got := fmt.Sprint(a.settled(), "|", b.settled(), "|", c.settled(), "|", dial(t, addr, false).settled()); got != "b|private|b|b" {
		t.Errorf("sender, receiver, third and latecomer got %s", got)
	}
	for range 2 {
		a.send(stream.Now("x", "b-t-f", time.Hour, cot.E("marti").With(cot.E("dest", "uid", "nobody"))))
		if got := a.until("b-t-f"); !strings.Contains(got[0].Find("remarks").Text, "not connected") {
			t.Errorf("told %s", got[0].XML())
		}
	}
	if n := r.Losses.Of(stream.Chat, stream.NoReceiver); n != 2 {
		t.Errorf("%d counted", n)
	}
}
