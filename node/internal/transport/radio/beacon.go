package radio

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	maxEchoes  = 40
	beaconSize = 100                     // typical, for timers
	firstHello = 1800 * time.Millisecond // longer than a neighbour's first beacon takes on a slow radio
	slowHello  = time.Minute
	// patientHellos is the number of unanswered requests for an echo after which both methods are tried again.
	patientHellos = 6
)

// beacons is when a station broadcasts, and what it knows about broadcast here.
type beacons struct {
	hello    time.Time // next request for an echo
	hellos   int
	answer   time.Time // next echo for those who asked
	news     time.Time // next beacon with a verdict, claims or topics
	repeats  int
	measured bool
	last     time.Time
	sent     int

	multicast, subnet bool // a probe of another host has arrived that way, and no check has failed since
	twoWay            bool // and another host has heard ours
}

func (b *beacons) subnetOnly() bool { return b.subnet && !b.multicast }

// asks reports whether this station still needs an echo.
func (s *station) asks() bool {
	return s.survey.verdict == unmeasured || s.survey.verdict == thin && !s.beacons.twoWay
}

// turn is a random wait within which the neighbours' beacons seldom overlap.
func (s *station) turn(now time.Time) time.Time {
	n := max(len(s.neighbours), s.peers.count(func(p *peer) bool { return now.Sub(p.heard) < time.Hour }))
	slot := s.airtime(beaconSize)
	if s.survey.verdict == thin {
		slot += 20 * time.Millisecond // latency
	}
	return later(now, s.beacons.last.Add(10*slot)).Add(rand.N(time.Duration(min(n, maxEchoes)+1) * slot))
}

// answerTime is when to echo a neighbour. Without a verdict, nodes answer in the order of their IDs.
func (s *station) answerTime(asker *peer, now time.Time) time.Time {
	rank := time.Duration(s.rank(asker))
	switch {
	case s.survey.verdict != unmeasured:
		return s.turn(now)
	case s.slow(now):
		if asker.Node < s.cfg.Self {
			rank++ // it may have started together with this node
		}
		if rank > 0 {
			now = later(now, s.startDrained())
		}
		return later(now, s.spacing.listen).Add(rank * 2 * s.airtime(beaconSize))
	}
	return now.Add(s.lull() - startLull/3 + rank*s.rankSlot()/4)
}

// publish has a beacon sent at a time, and repeated against loss.
func (s *station) publish(at time.Time, repeats int) {
	advance(&s.beacons.news, at)
	s.beacons.repeats = max(s.beacons.repeats, repeats)
}

func (s *station) sendBeacons(now time.Time) {
	if s.listening(now) {
		return
	}
	b := &s.beacons
	hello, news := s.asks() && due(b.hello, now), due(b.news, now)
	if hello {
		b.hellos++
		b.hello = now.Add(s.helloPause(now))
	}
	if news {
		b.news = (time.Time{})
		if b.repeats > 0 {
			b.repeats--
			b.news = now.Add(jitter(500*time.Millisecond + 8*s.airtime(beaconSize)))
		}
	}
	if hello || news {
		s.sendBeacon(s.cfg.Keys()[0], hello, now)
	}
	if due(b.answer, now) {
		b.answer = time.Time{}
		if p := s.peers.latest(func(p *peer) bool { return p.owed }); p != nil {
			s.sendBeacon(p.key, s.slow(now), now)
			b.answer = s.turn(now)
		}
	}
}

func (s *station) helloPause(now time.Time) time.Duration {
	pause := firstHello << min(max(s.beacons.hellos-2, 0), 10)
	if s.beacons.multicast || s.beacons.subnet || s.overheard {
		pause = (time.Second + time.Duration(len(s.peers))*300*time.Millisecond) << min(s.beacons.hellos/3, 6)
	}
	pause = min(pause, slowHello)
	if s.slow(now) { // the pairs of all nodes leave room for the answers
		round := time.Duration(2*min(len(s.peers), maxEchoes)+6) * s.airtime(beaconSize)
		pause = max(pause, round<<min(s.beacons.hellos/3, 3))
	}
	return jitter(pause)
}

func (s *station) sendBeacon(key []byte, asks bool, now time.Time) {
	b := &s.beacons
	out := beacon{rate: uint32(s.survey.rate), meshPort: s.cfg.MeshPort}
	if bytes.Equal(key, s.cfg.Keys()[0]) {
		out.claims, out.topics = s.claims.list(), s.topics.adverts(now)
	}
	tellsAll := b.measured || s.slow(now)
	for _, p := range s.peers {
		waits := p.owed || tellsAll && p.Verdict == unmeasured && now.Sub(p.beacon) < recently ||
			b.measured && s.survey.verdict == thin && p.Verdict == fast && now.Sub(s.survey.changed) < recently
		if waits && bytes.Equal(p.key, key) && len(out.echoes) < maxEchoes {
			out.echoes = append(out.echoes, p.Session)
			p.owed = false
		}
	}
	var flags uint8
	if asks {
		flags |= flagAsks
	}
	if b.measured {
		flags |= flagMeasured
	}
	// Until multicast is known to work, both ways are tried.
	all := s.addresses(s.methods)
	if asks && b.hellos >= patientHellos { // hearing multicast does not prove that ours is heard
		all = s.addresses(byBroadcast)
	}
	to := all[len(all)-1]
	b.sent++
	if to != group && (b.sent%4 == 1 || !b.subnet && b.sent%2 == 1) {
		to = group
	}
	if to != group {
		flags |= flagSubnet
	}
	b.last, b.measured = now, b.measured && !b.news.IsZero()
	if !asks || s.survey.verdict != unmeasured || s.spacing.narrow() {
		s.send(kindBeacon, flags, key, out.encode(), to)
		return
	}
	began := time.Now()
	for i := range uint8(2) {
		out.pair = pairPart{i + 1, uint32(time.Since(began).Microseconds())}
		s.send(kindBeacon, flags, key, out.encode(), to)
	}
}

func (s *station) hearBeacon(p *peer, h header, body []byte, now time.Time) {
	in, ok := parseBeacon(body)
	if !ok {
		return
	}
	b, first := &s.beacons, p.beacon.IsZero()
	p.beacon, p.meshPort = now, in.meshPort
	if in.pair.Index != 0 && s.remote(p) && s.hearPair(p, h.Seq, in.pair) && s.survey.verdict != unmeasured {
		return // the first beacon of the pair has said the same
	}
	if s.survey.verdict == unmeasured && s.remote(p) { // all we could tell is that they are not alone
		b.answer = time.Time{}
		for _, other := range s.peers {
			other.owed = other.owed && !bytes.Equal(other.key, p.key)
		}
	}
	if h.Flags&flagAsks != 0 || h.Flags&flagUnanswered != 0 && s.survey.verdict == thin {
		p.owed = true
	}
	if s.remote(p) {
		s.setHearing(b.multicast || h.Flags&flagSubnet == 0, b.subnet || h.Flags&flagSubnet != 0, now)
		if first && s.survey.verdict == unmeasured || in.pair.Index != 0 && s.slow(now) {
			b.hello = now.Add(s.helloPause(now))
			if s.slow(now) {
				b.hello = later(b.hello, s.startDrained().Add(s.helloPause(now)/2))
			}
		}
		echoed := slices.Contains(in.echoes, s.session) // so it is no recording
		b.twoWay = b.twoWay || echoed
		s.compare(p, h, uint64(in.rate), echoed, now)
		s.concludeSlow(p, now)
		if h.Verdict == s.survey.verdict || s.survey.verdict == unmeasured {
			for _, session := range in.echoes {
				if other := s.peers[session]; other != nil {
					other.owed, other.told = false, other.told || h.Verdict != unmeasured
				}
			}
		}
	}
	if b.answer.IsZero() && s.peers.count(func(p *peer) bool { return p.owed }) > 0 {
		b.answer = s.answerTime(p, now)
	}
	if p.current && s.neighbours[p.Node] {
		s.hearClaims(p.Node, in.claims, now)
		s.hearTopics(p.Node, in.topics, now)
	}
}
