package p2p

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"outrider/mesh/cla"
)

func over(p Path) func(*Config) {
	return func(c *Config) { c.Profile.QUIC, c.Path = true, func(netip.Addr) Path { return p } }
}

func TestThinPathUsesTCPWithSmallSegments(t *testing.T) {
	_, _, la, lb := linked(t, newLayer(t, 0, over(Path{Thin: true, RateBps: 9600})), newLayer(t, 1, over(Path{})))
	for _, k := range []cla.Link{la, lb} {
		if segment := k.(cla.Lossy).Losses().Segment; k.Info().Class != cla.Radio || segment == 0 || segment > 1240 {
			t.Errorf("class %v, segments of %d bytes", k.Info().Class, segment)
		}
	}
}

func TestDiallerDecidesOnLiveOnly(t *testing.T) {
	for _, live := range []bool{false, true} {
		_, _, la, lb := linked(t, newLayer(t, 0, over(Path{LiveOnly: live})), newLayer(t, 1, over(Path{Thin: true, LiveOnly: !live})))
		for _, k := range []cla.Link{la, lb} {
			if got := k.Info().Features&FeatureLiveOnly != 0; got != live {
				t.Errorf("dialled with live-only %v, got %v", live, got)
			}
		}
	}
}

func TestStalledHandshakesMakeDialsPatient(t *testing.T) {
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	a, addr := start(t, newLayer(t, 0, func(c *Config) { c.Profile.QUIC, c.Profile.DialTimeout = false, 2*time.Second })), mute.Addr().String()
	if err := a.Dial(soon(t), id(1), []string{addr}); err == nil {
		t.Fatal("a link to a mute port")
	}
	if p := a.dialProfile(addr); p.DialTimeout != 4*time.Second {
		t.Errorf("the next dial has %v", p.DialTimeout)
	}
	lan := transport{profile: ProfileOf(cla.LAN)}
	lan.stalls.note("192.0.2.1:7411")
	lan.stalls.note("192.0.2.2:7411")
	if lan.dialProfile("192.0.2.3:7411").QUIC || !lan.dialProfile("198.51.100.3:7411").QUIC {
		t.Error("exactly the congested subnet must go without QUIC")
	}
}

func TestSilenceOfManyEndsQUICUntilOneAnswers(t *testing.T) {
	lan, hosts := transport{profile: ProfileOf(cla.LAN)}, []string{"192.0.2.1:7411", "192.0.2.2:7411", "192.0.2.3:7411"}
	for i, addr := range hosts {
		if lan.stalls.dialled(addr, true, false); lan.dialProfile(addr).QUIC != (i < 2) {
			t.Errorf("wrong transport after %d timeouts", i+1)
		}
	}
	if lan.stalls.dialled(hosts[0], false, true); !lan.dialProfile(hosts[1]).QUIC {
		t.Error("QUIC does not come back")
	}
}

func TestIdleLinkStaysOnlyBehindNAT(t *testing.T) {
	for _, nat := range []bool{false, true} {
		set := func(c *Config) { c.Features, c.Profile.QUIC, c.Profile.IdleClose = FeatureDialBack, false, time.Hour }
		a, b, la, lb := linked(t, newLayer(t, 0, func(c *Config) { over(Path{Refuse: nat})(c); set(c) }), newLayer(t, 1, set))
		port := a.Addrs()
		b.mu.Lock()
		b.addrs = port // in the field both have the same
		b.mu.Unlock()
		for range 2 {
			for _, k := range []*link{la.(*link), lb.(*link)} {
				k.used.Store(int64(time.Since(k.since) - time.Hour))
				k.closeIdle()
			}
		}
		if !nat {
			wantEnd(t, la)
			continue
		}
		if passes(t, lb, la); !la.(*link).OnlyWay() {
			t.Error("the link would not be replaced")
		}
	}
}
