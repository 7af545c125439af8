package paths

import (
	"testing"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/identity"
)

func over(rateBps uint64, nodes int) Path {
	return Path{RateBps: rateBps, Channel: Channel{Name: "air", RateBps: rateBps, Nodes: nodes}}
}

// queryNow sends as many queries as the ledger allows, and returns their number.
func queryNow(l *Ledger, now time.Duration, from identity.DeviceID, p Path, urgent bool) (sent int) {
	for ; l.QueryWait(now, from, p, urgent) == 0; sent++ {
		l.QuerySent(from, p, urgent)
	}
	return sent
}

// percentOf returns the part of a span that some bytes from every node take on a path.
func percentOf(span time.Duration, p Path, bytes int) float64 {
	return 100 * float64(p.Airtime(uint64(bytes))) * float64(p.Channel.Nodes) / float64(span)
}

// Every device also queries readers on the LAN, which must earn it nothing on the channel.
func TestQueriesKeepTheirShare(t *testing.T) {
	const span = 7 * 24 * time.Hour
	for _, p := range []Path{over(64_000, 8), over(9600, 24), over(1000, 2)} {
		for _, devices := range []byte{1, 3} {
			l := NewLedger(nil)
			for d := range devices {
				queryNow(l, 0, identity.DeviceID{d}, p, false)
				if wait := l.QueryWait(0, identity.DeviceID{d}, p, true); wait != 0 {
					t.Errorf("%d b/s: an urgent query waits %v behind a burst of others, want 0", p.RateBps, wait)
				}
			}
			sent, all := make([]int, devices), 0
			for now := time.Duration(0); now < span; now += time.Minute {
				for d := range devices {
					l.QueryWait(now, identity.DeviceID{d}, Path{}, false)
					n := queryNow(l, now, identity.DeviceID{d}, p, false)
					sent[d] += n
					all += n
				}
			}
			if got := percentOf(span, p, all*exchangeBytes); got > airtime.RepairQueries || got < 0.95*airtime.RepairQueries {
				t.Errorf("%d b/s, %d devices: queries take %.4f %%, want just under %v", p.RateBps, devices, got, airtime.RepairQueries)
			}
			if first, last := sent[0], sent[devices-1]; first > last+1 {
				t.Errorf("%d b/s: the devices sent %v queries, want equal parts", p.RateBps, sent)
			}
		}
	}
}

func TestUrgentQueriesDoNotHoldUpOthers(t *testing.T) {
	l, p, device := NewLedger(nil), over(32_000, 8), identity.DeviceID{1}
	if sent := queryNow(l, 0, device, p, true); sent != 10 {
		t.Errorf("%d urgent queries at once, want two bursts of 5", sent)
	}
	if got, want := l.QueryWait(0, device, p, false), 800*time.Second; got != want {
		t.Errorf("a routine query waits %v, want %v", got, want)
	}
	l.RefundQuery(device, p)
	if got := l.QueryWait(0, device, p, false); got != 0 {
		t.Errorf("after a refund it waits %v, want 0", got)
	}
}

func TestRepairOnOnePathDelaysNoneOnAnother(t *testing.T) {
	near := over(64_000, 8)
	far := Path{RateBps: 1200, Channel: near.Channel, Bridged: Hop{RateBps: 1200}}
	l, device := NewLedger(nil), identity.DeviceID{1}
	for _, c := range []struct {
		name    string
		path    Path
		queries int
		page    time.Duration
	}{
		{"the LAN", Path{}, maxBurst, 0},
		{"a distant net", far, minBurst, 1280 * time.Second},
		{"the channel", near, 10, 24 * time.Second},
		{"a slow link", Path{RateBps: 9600}, minBurst, 40 * time.Second},
		{"a slower link", Path{RateBps: 2400}, minBurst, 160 * time.Second},
		{"the channel and a slow link", Path{RateBps: 2400, Channel: near.Channel}, minBurst, 640 * time.Second},
	} {
		if got := queryNow(l, 0, device, c.path, false); got != c.queries {
			t.Errorf("%s: %d queries at once, want %d", c.name, got, c.queries)
		}
		l.PageAnswered(0, c.path)
		if got := l.PageWait(0, c.path); got != c.page {
			t.Errorf("%s: a page waits %v, want %v", c.name, got, c.page)
		}
	}
}

func TestRechecksShareOneAccount(t *testing.T) {
	const round = 24 * time.Second // 6,000 B from each of 8 nodes in a quarter of 64 kb/s
	l, p := NewLedger(nil), over(64_000, 8)
	for pages := time.Duration(1); pages <= 3; pages++ {
		l.PageAnswered(0, p)
		if got := l.PageWait(0, p); got != pages*round {
			t.Errorf("after %d pages the next waits %v, want %v", pages, got, pages*round)
		}
	}
	if got := l.PageWait(0, Path{}); got != 0 {
		t.Errorf("a reader who has joined the LAN waits %v, want 0", got)
	}
	l.PageAnswered(time.Hour, p)
	if got := l.PageWait(time.Hour, p); got != round {
		t.Errorf("after an idle hour the next page waits %v, want %v", got, round)
	}
}

func TestNoticesKeepTheirShare(t *testing.T) {
	const span = 7 * 24 * time.Hour
	p := over(9600, 8)
	for _, devices := range []byte{1, 3} {
		l, sent := NewLedger(nil), 0
		for now := time.Duration(0); now < span; now += time.Minute {
			for d := range devices {
				if l.TakeNotice(now, identity.DeviceID{d}, p, 0, 1) {
					sent++
				}
			}
		}
		if got := percentOf(span, p, sent*(noticeBytes+entryBytes)); got > airtime.RepairNotices || got < 0.95*airtime.RepairNotices {
			t.Errorf("%d devices: notices take %.4f %%, want just under %v", devices, got, airtime.RepairNotices)
		}
		if !l.TakeNotice(span, identity.DeviceID{}, Path{}, span, 1) {
			t.Error("a notice waits on a fast path, want it sent at once")
		}
	}
}
