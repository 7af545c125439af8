package airtime

import (
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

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
		var p Positions
		for i := range 2 * c.tracks {
			p.Sent(0, Track{Number: string(rune(i / 2))})
		}
		if got := p.Interval(chat.Channel{RateBps: c.bps, Nodes: c.nodes}); got != c.want {
			t.Errorf("%+v: every %v", c, got)
		}
	}
}

func TestPositionsPayForKeying(t *testing.T) {
	var p Positions
	c := chat.Channel{RateBps: 36_000, Nodes: 8, Keying: 300 * time.Millisecond}
	if keyed := 8 * c.Keying; p.Interval(c) < 4*keyed {
		t.Errorf("eight positions key for %v, and go every %v", keyed, p.Interval(c))
	}
}

func TestPositionsGiveWayToMailButNotToFiles(t *testing.T) {
	var p Positions
	c := chat.Channel{RateBps: 9600, Nodes: 8}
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
		p.Measure(time.Duration(i+1)*window, c)
		if got := p.Interval(c); got > 30*time.Second != step.slow {
			t.Errorf("%s: every %v", step.what, got)
		}
	}
}

func TestReceiptsTakeTheirShare(t *testing.T) {
	for _, c := range []chat.Channel{
		{RateBps: 9600, Nodes: 8}, {RateBps: 64_000, Nodes: 30}, {RateBps: 9600, Nodes: 8, Packet: true}, {RateBps: 9600, Nodes: 8, Overloaded: true},
	} {
		for _, urgent := range []bool{false, true} {
			want := 3.0
			if urgent && !c.Packet && !c.Overloaded {
				want = 30
			}
			var r Receipts
			const span = 24 * time.Hour
			bytes := 0
			for now := time.Second; now < span; now += time.Second {
				if r.Ready(now, c, c.Nodes, urgent) {
					r.Sent(now, c, c.Nodes, 1, usualReceipt)
					bytes += usualReceipt + receiptOverhead
				}
			}
			if percent := float64(bytes*c.Nodes*8*100) / float64(c.RateBps) / span.Seconds(); percent < want*.9 || percent > want*1.1 {
				t.Errorf("%+v, urgent %v: %.1f %%, want %v", c, urgent, percent, want)
			}
			if !r.Ready(span, chat.Channel{}, c.Nodes, false) {
				t.Error("receipts wait although the channel is gone")
			}
		}
	}
}

// A bridge node of a company has four people, and has just confirmed a routine text.
func TestUrgentReceiptsDoNotWaitForEarlierOnes(t *testing.T) {
	const devices, users = 96, 4
	c := chat.Channel{RateBps: 9600, Nodes: 4}
	var r Receipts
	r.Sent(0, c, devices, 1, users*usualReceipt)
	for flash := time.Second; flash < time.Hour; flash += time.Minute {
		now := flash
		for !r.Ready(now, c, devices, true) {
			now += time.Second
		}
		if now-flash > maxGather/4 {
			t.Fatalf("the receipt of the FLASH at %v waited %v, want at most %v", flash, now-flash, maxGather/4)
		}
		r.Sent(now, c, devices, 1, users*usualReceipt)
	}
}

func TestReceiptsPauseNoLongerAfterAnOverdraft(t *testing.T) {
	const devices, users = 7, 3
	c := chat.Channel{RateBps: 4800, Nodes: 2, Packet: true}
	var r Receipts
	r.Sent(0, c, devices, users, users*usualReceipt)
	r.Sent(time.Minute, c, devices, users, users*usualReceipt)
	var waited time.Duration
	for !r.Ready(time.Minute+waited, c, devices, false) {
		waited += time.Second
	}
	if waited != maxPause {
		t.Errorf("the next receipts waited %v, want %v", waited, maxPause)
	}
}
