package radio

import (
	"math/rand/v2"
	"net/netip"
	"time"

	shares "outrider/mesh/airtime"
	"outrider/node/internal/base/backoff"
)

const (
	maxRequests = 16                     // in one measurement
	maxMisses   = 8                      // unanswered requests after which a peer counts as gone
	startLull   = 180 * time.Millisecond // longer than two beacons at 9.6 kb/s
	startWindow = 700 * time.Millisecond // nodes that are heard within it have started together with this one
	firstSearch = silenceHold - 200*time.Millisecond
	checkPause  = 10 * time.Second // at least, between two measurements
	fastCheck   = 15 * time.Minute
	checkBytes  = 16 << 10 // on all links of an interface together; a check costs about 1 kB
)

// A survey schedules the measurements of an interface.
type survey struct {
	meter
	suspicion
	trains    map[uint32]*train
	next      time.Time // of the next request
	requests  int       // in the measurement in progress
	silent    int       // requests since the last train
	searches  int       // requests to addresses where nobody was heard
	ended     time.Time // the last measurement, ours or a neighbour's
	tried     time.Time // a host that has a link and was not heard here
	changed   time.Time // the verdict
	quick     bool      // the last answer came sooner than a thin channel could carry it
	flaps     int       // thin verdicts in a row that did not last
	byTraffic bool      // the next measurement is caused by carried
	carried   uint64    // bytes on links since they last caused a measurement
}

// tryPing reports whether a ping is likely to confirm the verdict, for a fifth of a train's bytes.
func (v *survey) tryPing() bool {
	return v.verdict == fast && v.quick && v.requests == 1 && v.byTraffic
}

func (v *survey) firstEnd() (first time.Time) {
	for _, t := range v.trains {
		if !t.ends.IsZero() {
			advance(&first, t.ends)
		}
	}
	return first
}

// meet schedules the first measurement. Of nodes that start together the lowest
// measures, and the others adopt its verdict.
func (s *station) meet(p *peer, now time.Time) {
	v := &s.survey
	if v.verdict != unmeasured {
		return
	}
	first := s.met.IsZero()
	if first {
		s.met, s.hold = now, now.Add(measureHold)
	}
	switch {
	case v.requests > 0 && (p.Kind != kindBeacon || !p.beacon.IsZero()):
	case now.Sub(s.met) >= measureHold:
		s.recheck(now)
	case p.Verdict == fast || first && now.Sub(s.started) > startWindow:
		v.next = now
	case first || p.beacon.IsZero() && v.next.After(now):
		rank := s.rank(p)
		if p.Kind == kindBeacon && p.Node < s.cfg.Self || p.Verdict == thin {
			rank++
		}
		rank += v.requests // its request is still queued
		v.next = now.Add(s.lull() + time.Duration(min(rank, 16))*s.rankSlot())
	}
}

// rank counts the lower nodes whose beacons were heard, but for one.
func (s *station) rank(except *peer) int {
	return s.peers.count(func(p *peer) bool { return p != except && s.remote(p) && !p.beacon.IsZero() && p.Node < s.cfg.Self })
}

// lull is the silence after which the first beacons of all who start together are over.
func (s *station) lull() time.Duration { return startLull * time.Duration(min(1+len(s.peers)/3, 3)) }

// rankSlot is the time that a node has for its measurement before the next one tries.
func (s *station) rankSlot() time.Duration {
	return time.Second + time.Duration(min(len(s.peers), 30))*150*time.Millisecond
}

// compare acts on the verdict in a neighbour's beacon.
func (s *station) compare(p *peer, h header, rate uint64, fresh bool, now time.Time) {
	v := &s.survey
	switch {
	case h.Verdict == unmeasured:
	case v.verdict == unmeasured:
		// An old fast verdict is not adopted: it is checked seldom, and measuring is cheap.
		if !p.current || s.saying(thin+fast-h.Verdict, now) > 0 || h.Verdict == fast && (!fresh || h.Flags&flagMeasured == 0) {
			return
		}
		if !fresh {
			if v.requests == 0 && now.Sub(s.met) < measureHold {
				v.next = later(v.next, now.Add(s.rankSlot()))
			}
			advance(&s.beacons.hello, later(s.turn(now), s.beacons.last.Add(30*airtime(beaconSize, rate))))
			return
		}
		v.verdict, v.rate = h.Verdict, max(rate, slowestRate)
		s.concluded(unmeasured, now)
	case h.Verdict == thin && fresh && p.current && s.congested(now): // more trains would prolong the congestion
		v.verdict, v.rate = thin, max(rate, slowestRate)
		s.concluded(fast, now)
	case h.Verdict != v.verdict:
		if v.requests == 0 && p.current && h.Flags&flagUnanswered == 0 {
			advance(&v.next, later(s.turn(now), v.ended.Add(v.flapPause()/5)))
		}
	case h.Flags&flagMeasured != 0 && v.requests == 0 && p.current && s.saying(thin+fast-v.verdict, now) == 0:
		v.ended, v.next = now, now.Add(s.checkInterval(now))
	}
}

// saying counts the neighbours that have lately stated a verdict.
func (s *station) saying(v verdict, now time.Time) int {
	return s.peers.count(func(p *peer) bool { return p.current && p.Verdict == v && now.Sub(p.heard) < recently })
}

// recheck has the rate measured soon.
func (s *station) recheck(now time.Time) {
	if v := &s.survey; v.requests == 0 && s.mode != Measuring {
		advance(&v.next, later(now, v.ended.Add(jitter(s.recheckPause()))))
	}
}

// flapPauses spaces the measurements of an interface whose verdict keeps changing.
var flapPauses = backoff.Exponential{Min: checkPause, Max: 64 * checkPause}

// flapPause is checkPause, doubled for each flap.
func (v *survey) flapPause() time.Duration { return flapPauses.After(v.flaps + 1) }

// recheckPause is the least time between two measurements. It keeps them to their share of a thin channel.
func (s *station) recheckPause() time.Duration {
	pause := s.survey.flapPause()
	if s.survey.verdict == fast {
		return pause
	}
	return max(pause, (100/shares.Probes)*trainLength*s.airtime(smallProbe))
}

// checkInterval is the time between routine measurements of all neighbours together.
// A young thin verdict is checked sooner.
func (s *station) checkInterval(now time.Time) time.Duration {
	v := &s.survey
	switch v.verdict {
	case fast:
		return jitter(fastCheck)
	case unmeasured:
		return jitter(slowHello)
	}
	pause := max(min(now.Sub(v.changed)+2*time.Second, time.Minute), (100/shares.RoutineProbes)*trainLength*s.airtime(smallProbe))
	if !s.beacons.twoWay { // nobody hears that we have measured
		pause *= time.Duration(min(1+len(s.peers), 8))
	}
	return pause + rand.N(pause)
}

func (s *station) measure(now time.Time) {
	v := &s.survey
	for id, t := range v.trains {
		if due(t.ends, now) || now.Sub(t.asked) > time.Minute {
			delete(v.trains, id)
			s.evaluate(t, now)
		}
	}
	if !due(v.next, now) || s.listening(now) || s.slow(now) && now.Before(s.hold) {
		return
	}
	if v.verdict == thin && s.observed.backlogged() { // which confirms the verdict
		v.next = now.Add(jitter(checkPause))
		return
	}
	if v.requests >= maxRequests {
		s.concluded(v.verdict, now)
		return
	}
	p := s.peers.ask(now, func(p *peer) bool { return s.remote(p) && p.misses < maxMisses })
	if p == nil {
		s.search(now)
		return
	}
	if v.silent >= 3 {
		v.shrink(s.frameSize())
	}
	v.next = now.Add(s.requestPause(now))
	s.warn(now)
	v.silent++
	if !s.draining(now) || !s.pinging && s.mode != Measuring { // those are limited by time
		v.requests++
	}
	s.request(p.addr, p.key, now)
}

// search asks at known addresses, in case the medium drops broadcasts.
func (s *station) search(now time.Time) {
	v := &s.survey
	var near []netip.Addr
	if known := s.shared.known.Load(); known != nil {
		for _, ip := range *known {
			if s.Addr.Contains(ip) && ip != s.Addr.Addr() {
				near = append(near, ip)
			}
		}
	}
	expected := s.remembered.Broadcast && now.Sub(s.started) < measureHold // beacons may be queued on a slow radio
	if len(near) > 0 && !expected && (!s.overheard || !now.Before(s.hold)) {
		s.request(near[rand.N(len(near))], s.cfg.Keys()[0], now)
	}
	v.requests = 0
	v.silent = 0
	v.ended = now
	v.suspicion = suspicion{}
	v.next = now.Add(jitter(min(max(startWindow, s.trainTime())<<min(v.searches, 12), fastCheck)))
	v.searches++
}

// trainTime is how long to wait for a train on a channel that others use too.
func (s *station) trainTime() time.Duration { return 3 * (trainLength + 2) * s.airtime(smallProbe) }

func (s *station) request(to netip.Addr, key []byte, now time.Time) {
	id, v := rand.Uint32(), &s.survey
	t, flags := &train{size: v.size, asked: now}, uint8(0)
	if s.draining(now) || v.tryPing() {
		t.size, flags = pingSize, flagPing
	}
	v.trains[id] = t
	s.send(kindTrainRequest, flags, key, encode(trainRequest{id, uint16(v.size)}), netip.AddrPortFrom(to, Port))
}

func (s *station) sendTrain(p *peer, h header, to netip.AddrPort, body []byte, now time.Time) {
	var r trainRequest
	rest, ok := decode(body, &r)
	if !ok || r.Size < smallProbe || r.Size > maxFrame {
		return
	}
	if ping, isCheck := parseCheckPing(rest); isCheck && !s.hearCheck(p, ping, now) {
		return
	}
	length := trainLength
	if h.Flags&flagPing != 0 {
		length, r.Size = 1, pingSize
	}
	if !s.mayReply(length*int(r.Size), now) {
		return
	}
	var flags uint8
	if !p.beacon.IsZero() {
		flags = flagHeard
	}
	padded := make([]byte, r.Size-emptySize)
	for i := range uint8(length) {
		copy(padded, encode(trainPart{r.ID, i, uint32(time.Since(now).Microseconds())}))
		s.send(kindTrain, flags, p.key, padded, to)
	}
}

func (s *station) hearTrain(p *peer, h header, body []byte, at time.Time) {
	var part trainPart
	_, ok := decode(body, &part)
	if ok && s.hearAnswer(p, part.ID, at) {
		return
	}
	t := s.survey.trains[part.ID]
	if !ok || t == nil || part.Index >= trainLength || emptySize+len(body) != t.size {
		return
	}
	s.beacons.twoWay = s.beacons.twoWay || h.Flags&flagHeard != 0 && !p.beacon.IsZero()
	t.add(part, at, s.heard)
	s.survey.quick = t.waited < 2*airtime(pingSize, fast.limit())
	if t.size == pingSize && s.survey.tryPing() {
		s.concluded(fast, at)
		return
	}
	s.survey.noteAnswer(t.waited, at)
	if t.size == pingSize && !s.survey.late {
		s.survey.silent, s.survey.next = 0, at
		p.asked = time.Time{} // it is asked for the train
		return
	}
	s.survey.silent, s.survey.next = 0, later(s.survey.next, later(t.ends, at.Add(min(2*at.Sub(t.asked), checkPause))))
}

func (s *station) evaluate(t *train, now time.Time) {
	v := &s.survey
	if t.ends.IsZero() {
		return
	}
	// Near the limit all follow the lowest node, so that neighbours agree.
	was, guide := v.verdict, v.verdict
	if p := s.peers.best(func(p *peer) bool {
		return p.current && p.Verdict != unmeasured && now.Sub(p.heard) < recently && (p.Node < s.cfg.Self || was == unmeasured)
	}, func(a, b *peer) bool { return a.Node < b.Node }); p != nil {
		guide = p.Verdict
	}
	if len(t.own) == 0 || !v.add(t, guide.limit(), s.saying(thin+fast-was, now) > 0) {
		v.next = now
		if was != unmeasured { // let a burst of other traffic pass
			v.next = now.Add(300 * time.Millisecond)
		}
		return
	}
	s.concluded(was, now)
	s.beacons.measured = true
	s.publish(now, 0)
	if v.verdict != was && (v.verdict == thin || was == thin) {
		s.publish(now, 2)
	}
}

// concluded ends a measurement.
func (s *station) concluded(was verdict, now time.Time) {
	v := &s.survey
	if v.verdict != was {
		if was == thin {
			v.flaps++
			if now.Sub(v.changed) > time.Minute {
				v.flaps = 0
			}
		}
		v.changed, s.hold = now, now.Add(echoHold)
		if s.beacons.multicast || s.beacons.subnet {
			s.hold = now.Add(measureHold)
		}
		s.beacons.hellos, s.beacons.hello = 3, now.Add(time.Second)
		for _, p := range s.peers {
			p.owed = p.Verdict == unmeasured && !p.told && now.Sub(p.beacon) < recently
		}
		s.beacons.answer = s.turn(now)
	}
	clear(v.trains)
	v.suspicion, v.byTraffic = suspicion{}, false
	v.requests = 0
	v.silent = 0
	v.streak = nil
	v.largest = s.frameSize()
	v.ended, v.next = now, now.Add(s.checkInterval(now))
}
