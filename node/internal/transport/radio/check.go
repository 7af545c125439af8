package radio

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/time/rate"

	shares "outrider/mesh/airtime"
)

// A check finds out which methods still reach a node. In each round the station pings it by
// multicast, subnet broadcast and unicast. All answers come by unicast, and their IDs tell the
// methods apart. A method fails a round only if another one is answered, because silence may
// just mean that the node is off.

const (
	maxChecked   = 8 // nodes in one round
	silentRounds = 3 // in a row, after which a check is given up
	firstRecheck = 5 * time.Second
	pingLife     = 30 * time.Second // for which a late answer counts
	// backlogPause is how long a round waits for the end of a backlog. Urgent messages do not depend
	// on it: they are repeated by every method.
	backlogPause = time.Minute
)

// A check is the schedule and the progress for one route.
type check struct {
	due      time.Time     // of its next round; zero if none is planned
	running  bool          // otherwise the next round is a recheck, of the failed methods only
	optional bool          // it has not begun, and another node's check can replace it
	mutual   bool          // the node is asked to check the other direction
	silent   int           // rounds in a row without an answer
	givenUp  time.Time     // when silentRounds last ended a check; zero once it is resumed
	pause    time.Duration // before the last recheck
	rest     time.Time     // before which no check begins
	failures int           // checks in a row without any answer

	worked        method    // answered during this check
	asked         method    // in the round in progress
	answered      method    // since the last round ended; cleared when a check is planned or a recheck begins
	telling, told method    // the blocked methods that this round states, and that the node has heard of
	tellingSince  time.Time // when telling last changed; answers to earlier pings do not confirm it
	toldAt        time.Time // when the node last confirmed told
}

// rounds is the station's side of all checks.
type rounds struct {
	end   time.Time // of the one in progress, or of the wait for the budget
	clear time.Time // when the last one began, or the channel last had no backlog
	// budget is the airtime for the rounds of all nodes together, with their answers. It is apart from
	// that of replies: a node that could not answer would be taken for switched off.
	budget *rate.Limiter
	pings  map[uint32]sentPing
}

type sentPing struct {
	by method
	at time.Time
}

// doubt starts a check as soon as the last one allows. It drops a recheck in progress, which
// tries fewer methods and must not pass for the first round.
func (r *route) doubt(at time.Time, mutual bool) {
	c := &r.check
	at = later(at, c.rest)
	if c.running {
		c.optional, c.mutual = false, c.mutual || mutual
		advance(&c.due, at)
		return
	}
	c.due = at
	c.running = true
	c.mutual = mutual
	c.silent = 0
	c.worked = 0
	c.asked = 0
	c.answered = 0
	c.pause = 0
}

// resume continues a check that was given up before its answers arrived, as they do behind full queues.
func (r *route) resume(now time.Time) {
	c := &r.check
	c.givenUp = time.Time{}
	c.failures = 0
	c.rest = now
	r.doubt(now, false)
}

// checkStart is when a check begins that an urgent message has caused. The message and its
// answers go first, and nodes that all have the same cause do not begin together.
func (s *station) checkStart(now time.Time) time.Time {
	return now.Add(unicastAirtime + rand.N(100*s.likelyAirtime(pingSize)))
}

// checkLost plans a check after the end of a contact. All neighbours of a node that was switched
// off lose it at once, so they take turns and one check does for all.
func (s *station) checkLost(r *route, now time.Time) {
	if !r.check.running && !s.silent() {
		r.doubt(now.Add(rand.N(20*time.Duration(len(s.routes))*s.airtime(pingSize))), true)
		r.check.optional = true
	}
}

// cancelOptional drops a check that has become needless.
func (r *route) cancelOptional(now time.Time) {
	if c := &r.check; c.optional {
		c.running = false
		c.optional = false
		c.due = now.Add(firstRecheck)
	}
}

// longestRecheck keeps the rechecks of all nodes to their share of the channel.
func (s *station) longestRecheck() time.Duration {
	return max(2*time.Minute, (100/shares.PathRechecks)*time.Duration(len(s.routes)+1)*s.airtime(pingSize))
}

// runChecks ends the round that is over and begins the next. It returns when to be called again.
func (s *station) runChecks(now time.Time) (next time.Time) {
	if !s.observed.backlogged() {
		s.rounds.clear = now
	}
	if now.Before(s.rounds.end) {
		return s.rounds.end
	}
	for id, p := range s.rounds.pings {
		if now.Sub(p.at) > pingLife {
			delete(s.rounds.pings, id)
		}
	}
	for _, r := range s.routes {
		if r.check.asked != 0 {
			s.endRound(r, now)
		}
		if due(r.check.due, now) && s.methodsToAsk(r, now) == 0 {
			s.planRecheck(r, now)
		}
		if !r.check.due.IsZero() {
			advance(&next, r.check.due)
		}
	}
	if !due(next, now) {
		return next
	}
	givesWay := s.observed.backlogged() && now.Sub(s.rounds.clear) < backlogPause
	if givesWay {
		return now.Add(time.Second)
	}
	if s.rounds.budget.TokensAt(now) < 0 {
		// The budget recovers at all nodes at once. The first round must be heard before the others begin.
		s.rounds.end = now.Add(jitter(max(time.Second, time.Duration(len(s.routes))*s.airtime(pingSize))))
		return s.rounds.end
	}
	s.beginRound(now)
	s.rounds.clear = now
	return s.rounds.end
}

// methodsToAsk returns what the next round tries. A node without neighbours keeps looking for
// those that it has lost, because the method that returns may not be the one in use.
func (s *station) methodsToAsk(r *route, now time.Time) method {
	c, all := &r.check, byBroadcast
	if _, ok := subnetBroadcast(s.Addr); !ok {
		all = byMulticast
	}
	switch {
	case c.running && c.worked&byBroadcast != 0:
		return all
	case c.running, r.blocked() == byBroadcast, r.undecided():
		return all | byUnicast
	case r.blocked() != 0 && (c.told != r.blocked() || now.Sub(c.toldAt) > s.evidenceLife()/2):
		return all
	case !r.lost.IsZero() && len(s.neighbours) == 0:
		return all
	}
	return r.missed(1)
}

func (s *station) beginRound(now time.Time) {
	list := s.routes.sorted(func(r *route) bool { // rechecks that are nearly due share the pings
		c := &r.check
		return (due(c.due, now) || !c.running && due(c.due, now.Add(c.pause/2))) && s.methodsToAsk(r, now) != 0
	})
	slices.SortStableFunc(list, func(a, b *route) int { return a.check.due.Compare(b.check.due) })
	list = list[:min(len(list), maxChecked)]
	for _, r := range list {
		c := &r.check
		c.asked = s.methodsToAsk(r, now)
		if !c.running {
			c.answered = 0
		}
		if c.telling != r.blocked() {
			c.telling = r.blocked()
			c.tellingSince = now
		}
		c.optional = false
	}
	datagrams, unlikely := 0, 0 // the latter are answers by a method that has just failed
	for _, m := range broadcastMethods {
		asked := slices.DeleteFunc(slices.Clone(list), func(r *route) bool { return r.check.asked&m == 0 })
		if len(asked) > 0 {
			s.ping(m, s.addresses(m)[0], asked, now)
			datagrams += 1 + len(asked)
		}
		for _, r := range asked {
			if r.check.running && r.missed(1)&m != 0 {
				unlikely++
			}
		}
	}
	for _, r := range list {
		if r.check.asked&byUnicast != 0 && r.addr.IsValid() {
			s.ping(byUnicast, netip.AddrPortFrom(r.addr, Port), []*route{r}, now)
			datagrams += 2
		}
	}
	charge(s.rounds.budget, time.Duration(datagrams-unlikely)*s.airtime(pingSize), now)
	s.rounds.end = now.Add(jitter(time.Second) + 3*time.Duration(datagrams)*s.likelyAirtime(pingSize))
}

func (s *station) ping(by method, to netip.AddrPort, asked []*route, now time.Time) {
	id, body := rand.Uint32(), checkPing{by: by}
	for _, r := range asked {
		body.asked = append(body.asked, askedNode{uint32(r.node), r.check.telling, r.check.mutual})
	}
	s.rounds.pings[id] = sentPing{by, now}
	s.send(kindTrainRequest, flagPing, s.cfg.Keys()[0], append(encode(trainRequest{id, smallProbe}), body.encode()...), to)
}

// endRound counts the misses. A check goes on until each method has worked or is blocked, and
// the node has answered a ping that told it the result, or until silentRounds in a row have no answer.
func (s *station) endRound(r *route, now time.Time) {
	c := &r.check
	asked, answered := c.asked, c.answered
	c.asked = 0
	c.answered = 0
	if answered == 0 {
		c.silent++
		if c.running && c.silent < silentRounds {
			c.due = now
			return
		}
		if c.running {
			c.givenUp = now
		}
		s.endCheck(r, now)
		return
	}
	recheck, returned := !c.running, c.silent > 0
	c.silent = 0
	c.failures = 0
	c.mutual = false
	for i, m := range broadcastMethods {
		if c.running && asked&m != 0 && c.worked&m == 0 {
			r.misses[i] = min(r.misses[i]+1, blockedMisses)
		}
	}
	if r.undecided() || c.told != r.blocked() {
		c.running, c.due = true, now
		return
	}
	// A lost node that answers pings and still has no contact may broadcast by a method that does
	// not arrive here. The next recheck asks it to test that direction.
	unheard := recheck && !r.lost.IsZero() && !r.unicastOnly()
	if unheard && returned {
		c.pause = 0
	}
	s.endCheck(r, now)
	c.mutual = unheard
}

func (s *station) endCheck(r *route, now time.Time) {
	c := &r.check
	if c.running {
		c.rest = now.Add(firstRecheck << c.failures)
		if c.worked == 0 {
			c.failures = min(c.failures+1, 6)
		}
	}
	c.running = false
	c.mutual = false
	c.worked = 0
	s.planRecheck(r, now)
}

func (s *station) planRecheck(r *route, now time.Time) {
	c := &r.check
	if r.missed(1) == 0 && r.lost.IsZero() {
		c.due = time.Time{}
		return
	}
	c.pause = min(max(2*c.pause, firstRecheck), s.longestRecheck())
	c.due = now.Add(jitter(c.pause))
}

// hearAnswer takes a train part, and reports whether it answers a check. Earlier releases answer
// every ping that they hear.
func (s *station) hearAnswer(p *peer, id uint32, now time.Time) bool {
	ping, ok := s.rounds.pings[id]
	r := s.routes[p.Node]
	if !ok || r == nil || !p.current {
		return ok
	}
	r.addr, r.heard = p.addr, now
	if ping.at.Before(r.check.givenUp) {
		r.resume(now)
	}
	r.check.answered |= ping.by
	r.check.worked |= ping.by
	if !ping.at.Before(r.check.tellingSince) {
		r.check.told = r.check.telling
		r.check.toldAt = now
	}
	if i := slices.Index(broadcastMethods[:], ping.by); i >= 0 {
		r.misses[i] = 0
	}
	return true
}

// hearCheck takes another node's ping, and reports whether this node is to answer it.
func (s *station) hearCheck(p *peer, ping checkPing, now time.Time) bool {
	i := slices.IndexFunc(ping.asked, func(a askedNode) bool { return a.Node == uint32(s.cfg.Self) })
	if !p.current || !s.remote(p) || s.channel == nil {
		return i >= 0
	}
	r := s.routes.of(p.Node)
	r.addr, r.heard = p.addr, now
	s.countRound(ping, now)
	if m := slices.Index(broadcastMethods[:], ping.by); m >= 0 {
		r.pinged[m] = now
		r.unheard &^= ping.by
	}
	if ping.by == byMulticast {
		s.setHearing(true, s.beacons.subnet, now)
	}
	for _, other := range s.routes {
		if len(s.neighbours) > 0 && slices.ContainsFunc(ping.asked, func(a askedNode) bool { return a.Node == uint32(other.node) }) {
			other.cancelOptional(now)
		}
	}
	if i < 0 {
		return false
	}
	s.hearResult(r, ping.asked[i].Blocked&byBroadcast, now)
	if ping.asked[i].Mutual {
		r.doubt(s.checkStart(now), false)
	}
	return true
}

// countRound charges another node's broadcast ping to the budget of all rounds, with its answers and half
// of its round's unicast. The debt is bounded, so that a flood of pings stops checks only while it lasts.
func (s *station) countRound(ping checkPing, now time.Time) {
	if ping.by != byUnicast && s.rounds.budget.TokensAt(now) > -replyBurst {
		charge(s.rounds.budget, time.Duration(1+2*len(ping.asked))*s.airtime(pingSize), now)
	}
}

// hearResult takes the methods by which a node has found that it does not reach this one.
func (s *station) hearResult(r *route, blocked method, now time.Time) {
	for i, m := range broadcastMethods {
		if now.Sub(r.pinged[i]) < firstRecheck { // it has just returned
			blocked &^= m
		}
	}
	r.unheard, r.reported = blocked, now
	if blocked == byMulticast {
		s.setHearing(false, true, now)
	}
}

// setHearing records which broadcasts arrive here, and tells the neighbours if that changes flagSubnetOnly.
func (s *station) setHearing(multicast, subnet bool, now time.Time) {
	b := &s.beacons
	was := b.subnetOnly()
	b.multicast, b.subnet = multicast, subnet
	if b.subnetOnly() != was && len(s.routes) > 0 { // at the start, beacons are sent anyway
		s.publish(s.turn(now), 2)
	}
}
