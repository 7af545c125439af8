package paths

import (
	"testing"
	"time"
)

// oneChannel leads to every reader over the same channel.
type oneChannel struct {
	Finder
	Channel
}

func (c *oneChannel) To(...Reader) Path { return Path{Channel: c.Channel} }

func anyTrack(Track) bool { return true }

func TestEachTrackIsPacedByItsOwnPath(t *testing.T) {
	s := New(Config{Self: self}, false)
	s.Update(State{Links: []Link{{Peer: staff}}, Radios: []Radio{ipRadio(patrol)}})
	l := NewLedger(s)
	toStaff, toPatrol, tracker := Track{Number: "staff"}, Track{Number: "patrol"}, Track{Source: LoggedOut}
	check := func(when string, now time.Duration, want map[Track]time.Duration) {
		t.Helper()
		for id, want := range want {
			if got := l.PositionInterval(now, func(other Track) bool { return other == id }, PositionBytes); got != want {
				t.Errorf("%s: %+v goes every %v, want %v", when, id, got, want)
			}
		}
	}
	const alone = 5 * time.Second // 750 B from each of two nodes in a quarter of 9,600 b/s
	l.PositionSent(0, toStaff, on(staff), PositionBytes)
	l.PositionSent(0, toPatrol, on(patrol), PositionBytes)
	check("on the LAN", 0, map[Track]time.Duration{toStaff: 0, toPatrol: alone})

	l.PositionSent(0, tracker, on(patrol), 4*PositionBytes)
	check("beside a tracker", 0, map[Track]time.Duration{toStaff: 0, toPatrol: 2 * alone, tracker: 8 * alone})
	check("after a long pause", time.Hour, map[Track]time.Duration{toStaff: 0, toPatrol: alone})

	l.PositionSent(time.Hour, toStaff, on(staff), PositionBytes)
	l.PositionSent(time.Hour, toPatrol, on(patrol), PositionBytes)
	s.Update(State{Radios: []Radio{ipRadio(patrol, staff)}})
	check("without the LAN", time.Hour+minPause, map[Track]time.Duration{toStaff: 3 * alone, toPatrol: 3 * alone})
}

func TestReceiptsOnOneChannelDoNotDelayAnother(t *testing.T) {
	slow, fast := Channel{Name: "slow", RateBps: 1200, Nodes: 4}, Channel{Name: "fast", RateBps: 256_000, Nodes: 2}
	l := NewLedger(nil)
	l.ReceiptsSent(0, slow, 4, 1, usualReceipt)
	l.ReceiptsSent(0, Channel{}, 4, 1, usualReceipt)
	for now := time.Second; !l.ReceiptsReady(now, fast, 2, false); now += time.Second {
		if now > 2*time.Second {
			t.Fatalf("receipts on the fast channel still wait after %v, want 2 s at most", now)
		}
	}
	if l.ReceiptsReady(time.Minute, slow, 4, false) {
		t.Error("receipts on the slow channel go after a minute, want them to wait for their share")
	}
}

func TestPositionsTakeAQuarterAtMost(t *testing.T) {
	for _, c := range []struct {
		bps           uint64
		nodes, tracks int
		want          time.Duration
	}{
		{0, 0, 1, 0},
		{100_000_000, 30, 1, 0},
		{9600, 8, 1, 20 * time.Second},
		{9600, 8, 3, time.Minute},
		{9600, 30, 1, 75 * time.Second},
		{64_000, 30, 1, 11250 * time.Millisecond},
	} {
		l := NewLedger(&oneChannel{Channel: Channel{RateBps: c.bps, Nodes: c.nodes}})
		for i := range 2 * c.tracks {
			l.PositionSent(0, Track{Number: string(rune(i / 2))}, nil, PositionBytes)
		}
		if got := l.PositionInterval(0, anyTrack, PositionBytes); got != c.want {
			t.Errorf("%d tracks among %d nodes at %d b/s go every %v, want %v", c.tracks, c.nodes, c.bps, got, c.want)
		}
	}
}

func TestPositionsPayForKeying(t *testing.T) {
	c := Channel{RateBps: 36_000, Nodes: 8, Keying: 300 * time.Millisecond}
	got := NewLedger(&oneChannel{Channel: c}).PositionInterval(0, anyTrack, PositionBytes)
	if keyed := 8 * c.Keying; got < 4*keyed {
		t.Errorf("eight positions key for %v and go every %v, want at least %v", keyed, got, 4*keyed)
	}
}

func TestPositionsGiveWayToMailButNotToFiles(t *testing.T) {
	c := &oneChannel{Channel: Channel{RateBps: 9600, Nodes: 8}}
	l := NewLedger(c)
	l.PositionInterval(0, anyTrack, PositionBytes)
	for i, step := range []struct {
		what          string
		mail, backlog time.Duration
		slow          bool
	}{
		{"a file", time.Second, time.Hour, false},
		{"much mail that flows", 15 * time.Second, time.Second, false},
		{"mail that backs up", 15 * time.Second, time.Minute, true},
		{"afterwards", 0, 0, false},
	} {
		c.Mail, c.BacklogAge = c.Mail+step.mail, step.backlog
		if got := l.PositionInterval(time.Duration(i+1)*window, anyTrack, PositionBytes); got > 30*time.Second != step.slow {
			t.Errorf("%s: every %v, want slowed = %v", step.what, got, step.slow)
		}
	}
}

func TestReceiptsTakeTheirShare(t *testing.T) {
	for _, c := range []Channel{
		{RateBps: 9600, Nodes: 8}, {RateBps: 64_000, Nodes: 30}, {RateBps: 9600, Nodes: 8, Packet: true}, {RateBps: 9600, Nodes: 8, Overloaded: true},
	} {
		for _, urgent := range []bool{false, true} {
			want := 3.0
			if urgent && !c.Packet && !c.Overloaded {
				want = 30
			}
			r := NewLedger(nil)
			const span = 24 * time.Hour
			bytes := 0
			for now := time.Second; now < span; now += time.Second {
				if r.ReceiptsReady(now, c, c.Nodes, urgent) {
					r.ReceiptsSent(now, c, c.Nodes, 1, usualReceipt)
					bytes += usualReceipt + receiptOverhead
				}
			}
			if percent := float64(bytes*c.Nodes*8*100) / float64(c.RateBps) / span.Seconds(); percent < want*.9 || percent > want*1.1 {
				t.Errorf("%+v, urgent %v: %.1f %%, want %v", c, urgent, percent, want)
			}
			if !r.ReceiptsReady(span, Channel{}, c.Nodes, false) {
				t.Error("receipts wait although the channel is gone")
			}
		}
	}
}

// A bridge node of a company has four people, and has just confirmed a routine text.
func TestUrgentReceiptsDoNotWaitForEarlierOnes(t *testing.T) {
	const devices, users = 96, 4
	c := Channel{RateBps: 9600, Nodes: 4}
	r := NewLedger(nil)
	r.ReceiptsSent(0, c, devices, 1, users*usualReceipt)
	for flash := time.Second; flash < time.Hour; flash += time.Minute {
		now := flash
		for !r.ReceiptsReady(now, c, devices, true) {
			now += time.Second
		}
		if now-flash > maxGather/4 {
			t.Fatalf("the receipt of the FLASH at %v waited %v, want at most %v", flash, now-flash, maxGather/4)
		}
		r.ReceiptsSent(now, c, devices, 1, users*usualReceipt)
	}
}

func TestReceiptsPauseNoLongerAfterAnOverdraft(t *testing.T) {
	const devices, users = 7, 3
	c := Channel{RateBps: 4800, Nodes: 2, Packet: true}
	r := NewLedger(nil)
	r.ReceiptsSent(0, c, devices, users, users*usualReceipt)
	r.ReceiptsSent(time.Minute, c, devices, users, users*usualReceipt)
	var waited time.Duration
	for !r.ReceiptsReady(time.Minute+waited, c, devices, false) {
		waited += time.Second
	}
	if waited != maxPause {
		t.Errorf("the next receipts waited %v, want %v", waited, maxPause)
	}
}
