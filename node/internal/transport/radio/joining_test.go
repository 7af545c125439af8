package radio

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

func joinsSlowly(h *host) bool { return h.JoiningRate() > 0 && h.JoiningRate() <= 9600 }
func noneJoining(h *host) bool { return h.JoiningRate() == 0 }

func (h *host) hasAnswerOf(ip netip.Addr) (answered bool) {
	h.atHost(ip, func(_ *station, far *farHost) { answered = far.peer != nil })
	return answered
}

// All nodes ask their seed together, faster than its radio can answer. A short queue then takes one
// datagram of each train, and a deep one fills with trains.
func TestTheSlowestRoutedRadiosStartWithoutLinks(t *testing.T) {
	const nodes = 4
	for _, c := range []struct {
		rate          uint64
		keying, queue time.Duration
		within        time.Duration // all are members
	}{
		{2400, 100 * time.Millisecond, time.Second, 30 * time.Minute}, // the radio holds one datagram
		{2400, 20 * time.Millisecond, 2 * time.Second, 4 * time.Minute},
		{19_200, 300 * time.Millisecond, 30 * time.Second, 2 * time.Minute},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			a := routedAt(c.rate, 0)
			a.keying, a.queueLimit = c.keying, c.queue
			a.during(t, func(t *testing.T) {
				seed := addrOf(0)
				for range nodes {
					a.add(behindRouter).SetKnown([]netip.Addr{seed})
				}
				asker := a.hosts[nodes-1]
				deaf := addrOf(nodes) // answers no probes, as an earlier release
				asker.Met(seed)       // both were dialled in the first second
				asker.Met(deaf)
				a.await("an answer", c.within/4, func(*host) bool { return asker.hasAnswerOf(seed) })
				a.await("the link to the seed waits", time.Second, func(*host) bool { return !asker.Path(seed).Open() })
				a.await("the other link stays", 0, func(*host) bool { return asker.Path(deaf).Open() })
				a.await("a slow radio is reported", c.within/4, joinsSlowly)
				a.keepContacts()
				a.await("members", c.within, hasMembers(nodes-1))
				a.await("contact ends the report", time.Minute, noneJoining)
			})
		})
	}
}

func TestOnlyThinChannelsWithoutContactReportJoiningNodes(t *testing.T) {
	slow := radioAt(4800, 0)
	slow.during(t, func(*testing.T) {
		slow.start(3)
		slow.await("a slow radio is reported", 15*time.Second, joinsSlowly)
		slow.connect()
		slow.await("contact ends the report", 0, noneJoining)
	})
	lan := radioAt(100_000_000, 0)
	lan.during(t, func(*testing.T) {
		lan.start(3)
		for range 100 {
			lan.await("a LAN is not reported", 0, noneJoining)
			time.Sleep(100 * time.Millisecond) // samples the first ten seconds, in virtual time
		}
	})
}

func TestOnlyHostsThatMayBecomeMembersAreJoining(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		change func(*farHost)
		want   bool
	}{
		"thin":               {func(*farHost) {}, true},
		"late answers":       {func(h *farHost) { h.verdict, h.late = unmeasured, 1 }, true},
		"prompt answers":     {func(h *farHost) { h.verdict = unmeasured }, false},
		"remembered, absent": {func(h *farHost) { h.peer = nil }, false},
		"silent for long":    {func(h *farHost) { h.answered = now.Add(-joiningFor) }, false},
		"older secret":       {func(h *farHost) { h.peer.current = false }, false},
		"standby":            {func(h *farHost) { h.theirs.Offer = offerStandby }, false},
	} {
		h := &farHost{meter: meter{verdict: thin}, peer: &peer{current: true}, answered: now}
		c.change(h)
		if got := h.joining(now); got != c.want {
			t.Errorf("%s: joining = %t, want %t", name, got, c.want)
		}
	}
}

// The pairs of a busy sender give no sample either, but its trains are whole.
func TestTrainsOfAStalledSenderGiveNoThinVerdict(t *testing.T) {
	h := &farHost{meter: meter{size: smallProbe, largest: maxFrame}}
	for range 2 * cutTrains {
		now := time.Now()
		tr := &train{size: smallProbe, asked: now}
		for i := range uint8(trainLength) {
			sent := time.Duration(i) * 5 * time.Millisecond
			tr.add(trainPart{Index: i, Micros: uint32(sent.Microseconds())}, now.Add(sent), 0)
		}
		if h.add(tr, unmeasured, now) || len(tr.own) > 0 {
			t.Fatalf("verdict %d from %d samples, want none", h.verdict, len(tr.own))
		}
	}
}
