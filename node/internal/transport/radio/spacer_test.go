package radio

import (
	"net/netip"
	"testing"
	"time"
)

func frameFrom(node, size int, at time.Time) datagram {
	return datagram{data: make([]byte, size), from: netip.AddrPortFrom(addrOf(node), Port), at: at}
}

// Whatever a member's place in the fan-out, it sees the gap of a pair as the airtime of all copies.
func TestSpacerShowsTheAirtimeOfAllCopies(t *testing.T) {
	const members = 4
	e := routedEstimate{members: members, pathRate: 64_000}
	short, long := airtime(160-Overhead, e.pathRate), airtime(640-Overhead, e.pathRate) // of one copy
	start := time.Now()
	for place := range time.Duration(members) {
		var s spacer
		d := frameFrom(1, 160-Overhead, start.Add((place+1)*short))
		d.following = uint8(256 * (members - 1 - place) / members)
		first := s.next(d, e)
		d.data, d.at = make([]byte, 640-Overhead), start.Add(members*short+(place+1)*long)
		second := s.next(d, e)
		if gap := second.Sub(first); gap != members*long {
			t.Errorf("place %d: the gap of a pair is %v, want %v", place, gap, members*long)
		}
		d.from, d.at = frameFrom(2, 0, start).from, d.at.Add(long)
		if gap := s.next(d, e).Sub(second); gap < members*long*3/4 {
			t.Errorf("place %d: another sender's frame follows after %v, want about %v", place, gap, members*long)
		}
		for i := range 100 {
			d.from = frameFrom(i%2, 0, start).from
			if delay := s.next(d, e).Sub(d.at); delay > maxSpacing {
				t.Fatalf("a flood delays frames by %v", delay)
			}
		}
	}
}

// The broadcast link adopts the rate of the gaps that it is shown. Here all members send at once, again and again.
func TestSpacedFramesDoNotRaiseTheEstimate(t *testing.T) {
	const size = 600
	for _, rate := range []uint64{2400, 9600, 64_000} {
		var s spacer
		e, now := routedEstimate{members: 5, pathRate: rate}, time.Now()
		for range 50 {
			last := s.next(frameFrom(0, size, now), e)
			for node := 1; node < e.members; node++ {
				now = now.Add(airtime(size, rate))
				due := s.next(frameFrom(node, size, now), e)
				e.observed = (size + Overhead) * 8 * uint64(time.Second) / uint64(due.Sub(last))
				last = due
			}
			now = now.Add(time.Hour)
		}
		if real := rate / uint64(e.members); e.observed > real*6/5 {
			t.Errorf("the channel has %d bit/s, and the estimate is %d", real, e.observed)
		}
	}
}

func TestSpacerFollowsARateThatOneSenderHasShown(t *testing.T) {
	const size, faster = 600, 64_000
	var s spacer
	e, now := routedEstimate{members: 4, pathRate: 9600, observed: faster / 4}, time.Now()
	if got, want := s.airtime(size, e), 4*airtime(size, 9600); got != want {
		t.Errorf("unconfirmed: %v, want %v", got, want)
	}
	s.next(frameFrom(1, size, now), e)
	s.next(frameFrom(1, size, now.Add(4*airtime(size, faster))), e)
	if got, want := s.airtime(size, e), 4*airtime(smallProbe, 9600); got != want {
		t.Errorf("after a pair: %v, want %v, which the probes take", got, want)
	}
}
