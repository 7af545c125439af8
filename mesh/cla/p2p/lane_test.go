package p2p

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

func overQUIC(c *Config) { c.Profile = calm(cla.LAN, true) }

// laned links two nodes over QUIC, with TCP kept out of the race for the link.
func laned(t *testing.T) (r *relay, a, b *node, from, to *link) {
	t.Helper()
	return lanedTo(t, identity.LocalSuites())
}

func lanedTo(t *testing.T, suites identity.Suites) (r *relay, a, b *node, from, to *link) {
	t.Helper()
	peer := newLayer(t, 2, overQUIC)
	peer.suites = suites
	a, b = start(t, newLayer(t, 1, overQUIC)), start(t, peer)
	r = newRelay(t, b.Addrs()[0])
	r.refuseTCP(true)
	if err := a.Dial(soon(t), b.self, []string{r.addr}); err != nil {
		t.Fatal(err)
	}
	r.refuseTCP(false)
	return r, a, b, a.next(t).(*link), b.next(t).(*link)
}

func (r *relay) refuseTCP(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.udpOnly = on
}

// hurry makes a link believe that its next bulk comes fast, however busy the machine.
func (k *link) hurry() {
	if k.takeTurn() {
		k.out.since, k.out.bytes = time.Now().Add(time.Hour), laneFrom
		k.endTurn()
	}
}

func (k *link) onLane() bool {
	if !k.takeTurn() {
		return false
	}
	defer k.endTurn()
	return k.out.lane != nil
}

func numbered(n uint32) []byte {
	return append(binary.BigEndian.AppendUint32(nil, n), bytes.Repeat([]byte{byte(n)}, int(n*977%cla.MaxFrame)*9/10)...)
}

// A counted link carries numbered frames, and fails the test if one is not the next.
type counted struct {
	t         *testing.T
	from, to  *link
	sent, got uint32
}

// move sends some frames, bulk and others mixed, and receives them.
func (c *counted) move(n uint32) {
	c.t.Helper()
	ctx, done := soon(c.t), make(chan error, 1)
	go func(first uint32) {
		var err error
		for i := first; i < first+n && err == nil; i++ {
			err = c.from.send(ctx, numbered(i), i%7 != 6)
		}
		done <- errors.Join(err, c.from.Flush(ctx))
	}(c.sent)
	for c.sent += n; c.got < c.sent; c.got++ {
		if got, err := c.to.Recv(ctx); err != nil || !bytes.Equal(got, numbered(c.got)) {
			c.t.Fatalf("frame %d: %d bytes, %v", c.got, len(got), err)
		}
	}
	if err := <-done; err != nil {
		c.t.Fatal(err)
	}
}

func (c *counted) enter() {
	c.t.Helper()
	for ctx := soon(c.t); !c.from.onLane(); c.move(3) {
		if c.from.hurry(); ctx.Err() != nil {
			c.t.Fatal("no lane was made")
		}
	}
}

func noLanes(t *testing.T, nodes ...*node) {
	t.Helper()
	ctx := soon(t)
	for _, n := range nodes {
		for n.lanes.Load() != 0 {
			if !pause(ctx, 10*time.Millisecond) {
				t.Fatal("a lane stays open")
			}
		}
	}
}

func TestLaneKeepsOrderInAndOut(t *testing.T) {
	t.Parallel()
	_, a, b, from, to := laned(t)
	c := counted{t: t, from: from, to: to}
	for range 2 {
		c.enter()
		before, _ := to.conn.Heard()
		c.move(200) // 6 MB: 5,000 packets of QUIC
		if after, _ := to.conn.Heard(); after-before > 500 {
			t.Errorf("%d packets came by QUIC beside the lane", after-before)
		}
		passes(t, to, from)
		noLanes(t, a, b)
		passes(t, from, to)
	}
	tx, _ := from.Counters()
	if _, rx := to.Counters(); tx != rx {
		t.Errorf("%d bytes sent, %d received", tx, rx)
	}
}

func TestLaneToAPeerWithSlowAES(t *testing.T) {
	t.Parallel()
	for peer, want := range map[identity.Suites]identity.Suite{{ChaCha: true}: identity.ChaCha20Poly1305, {}: identity.AESGCM} {
		_, _, _, from, to := lanedTo(t, peer)
		c := counted{t: t, from: from, to: to}
		c.enter()
		c.move(10)
		if got := from.laneSuite(); got != want {
			t.Errorf("to %+v: suite %d, want %d", peer, got, want)
		}
	}
}

func TestLaneDeliversWhatIsHeldAtClose(t *testing.T) {
	t.Parallel()
	_, a, b, from, to := laned(t)
	(&counted{t: t, from: from, to: to}).enter()
	if err := errors.Join(from.Hold(soon(t), []byte("last")), from.Close()); err != nil {
		t.Fatal(err)
	}
	if got, err := to.Recv(soon(t)); err != nil || string(got) != "last" {
		t.Errorf("%q, %v", got, err)
	}
	wantEnd(t, to)
	noLanes(t, a, b)
}

func TestLaneEndsWithItsAdmission(t *testing.T) {
	t.Parallel()
	_, a, b, from, to := laned(t)
	(&counted{t: t, from: from, to: to}).enter()
	b.admission.(*club).revoke(a.self)
	b.Recheck()
	wantEnd(t, to)
	wantEnd(t, from)
	noLanes(t, a, b)
}

func TestLinkGoesOnWithoutALane(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*relay, *link){
		"TCP is shut":       func(r *relay, _ *link) { r.refuseTCP(true) },
		"the peer has none": func(_ *relay, k *link) { k.conn.theirs.Features &^= featureLane },
	} {
		t.Run(name, func(t *testing.T) {
			r, a, b, from, to := laned(t)
			spoil(r, from)
			from.hurry()
			(&counted{t: t, from: from, to: to}).move(50)
			if from.onLane() {
				t.Error("there is a lane")
			}
			noLanes(t, a, b)
		})
	}
}

func TestLaneNeedsTicketKeyAndANewNumber(t *testing.T) {
	t.Parallel()
	_, a, b, from, to := laned(t)
	good, _ := from.laneSecrets(a.self, 1)
	reflected, _ := from.laneSecrets(b.self, 1)
	noKey := good
	noKey.key[0]++
	for name, s := range map[string]laneSecrets{"no ticket": {key: good.key}, "the other way's": reflected, "no key": noKey} {
		if _, err := from.dialLane(soon(t), s, 1); err == nil {
			t.Errorf("%s: the lane was taken", name)
		}
		noLanes(t, a, b)
	}
	c := counted{t: t, from: from, to: to}
	c.enter()
	c.move(1)
	if _, err := from.dialLane(soon(t), good, 1); err == nil {
		t.Error("a lane was taken twice")
	}
	c.move(10)
}

func TestMarkWithoutALaneEndsTheLink(t *testing.T) {
	t.Parallel()
	_, _, _, from, to := laned(t)
	if _, err := from.write(context.Background(), []byte{laneMark}); err != nil {
		t.Fatal(err)
	}
	wantEnd(t, to)
}

// tape is a connection that plays back what was written to it.
type tape struct {
	net.Conn
	bytes *bytes.Buffer
}

func (t tape) Read(b []byte) (int, error)  { return t.bytes.Read(b) }
func (t tape) Write(b []byte) (int, error) { return t.bytes.Write(b) }

func laneOn(raw []byte) (*lane, *bytes.Buffer) {
	b := bytes.NewBuffer(raw)
	return &lane{conn: tape{bytes: b}, cipher: identity.NewCipher([32]byte{1})}, b
}

// recorded returns the records of a lane that says "onetwo".
func recorded(t testing.TB) (records [][]byte) {
	n, b := laneOn(nil)
	for _, text := range []string{"one", "two", ""} {
		n.plain = []byte(text)
		if err := n.writeRecord(); err != nil {
			t.Fatal(err)
		}
		records = append(records, bytes.Clone(b.Next(b.Len())))
	}
	return records
}

func TestLaneRecordsAreSealedInPlace(t *testing.T) {
	r := recorded(t)
	changed := bytes.Clone(r[1])
	changed[17]++
	for name, c := range map[string]struct {
		records [][]byte
		want    string
	}{
		"whole": {r, "onetwo"}, "swapped": {[][]byte{r[1], r[0], r[2]}, ""}, "twice": {[][]byte{r[0], r[0], r[1], r[2]}, "one"},
		"left out": {[][]byte{r[0], r[2]}, "one"}, "cut": {r[:2], "onetwo"}, "changed": {[][]byte{r[0], changed, r[2]}, "one"},
	} {
		raw := bytes.Join(c.records, nil)
		n, _ := laneOn(raw)
		if got, err := io.ReadAll(n); string(got) != c.want || (err == nil) != (name == "whole") || bytes.Contains(raw, []byte("one")) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// FuzzLane: without the key nothing but what was sent comes out of a lane.
func FuzzLane(f *testing.F) {
	f.Add(bytes.Join(recorded(f), nil))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, raw []byte) {
		n, _ := laneOn(raw)
		got, err := io.ReadAll(n)
		if !bytes.HasPrefix([]byte("onetwo"), got) || err == nil && len(got) != 6 || cap(n.sealed) > 2*laneRecord {
			t.Fatalf("%q, %v", got, err)
		}
	})
}
