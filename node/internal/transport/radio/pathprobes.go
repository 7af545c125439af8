package radio

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	shares "outrider/mesh/airtime"
)

// No broadcast crosses a router, so each path is probed by unicast, from both of its ends. A node
// has one request outstanding at a time, which keeps the probes of all nodes from filling a radio.

const (
	firstPatience = 400 * time.Millisecond // for an answer, while no rate is known
	requestLife   = time.Minute            // for which a late answer counts
	shortestRetry = 20 * time.Second       // of the longest pause between requests to a silent host
)

// A schedule spaces the requests of one interface.
type schedule struct {
	requests   map[uint32]*pathRequest // at most requestLife/firstPatience are unanswered
	free       time.Time               // when the next one may be sent
	unanswered int                     // in a row
	search     time.Time               // when the next one to a silent host may be sent
	searches   int
	check      time.Time // of the next routine measurement
	began      time.Time // when a path was first thin
}

type pathRequest struct {
	train
	host *farHost
	ping bool
	said statement
}

// exchange is the airtime of a request and its train on a thin path.
func (p *paths) exchange() time.Duration {
	if p.rate == 0 {
		return 0
	}
	return (1 + trainLength) * airtime(smallProbe, p.rate)
}

// crowd is the number of nodes that may be probing on the same radio.
func (p *paths) crowd() time.Duration {
	return time.Duration(1 + max(p.thin, min(len(p.hosts), 5)))
}

// patience is how long a request waits for its answer before the next host is asked.
func (p *paths) patience() time.Duration {
	return max(firstPatience<<min(p.schedule.unanswered/2, 3), 2*p.crowd()*p.exchange())
}

// retryPause is the time between unanswered requests. Unless the routed paths have proved fast, a radio
// may have lost them or may return from a partition, so it grows with the length of the silence.
func (p *paths) retryPause(h *farHost, now time.Time) time.Duration {
	longest := fastCheck
	if p.usual() != fast {
		longest = min(max(shortestRetry, now.Sub(later(h.heard, h.since))/10), fastCheck)
	}
	first := max(time.Second, 2*p.patience())
	return jitter(max(first, min(first<<min(max(h.misses-2, 0), 10), longest)))
}

// searchPause keeps the requests of all nodes to silent hosts to their share of a thin channel.
func (p *paths) searchPause() time.Duration {
	longest := max(checkPause, (100/shares.Probes)*p.crowd()*p.exchange()/(1+trainLength))
	return jitter(min(p.patience()<<min(p.schedule.searches/4, 10), longest))
}

// planRequests notes which hosts have to be asked or told something.
func (p *paths) planRequests(meshPort uint16, now time.Time) {
	for _, h := range p.hosts {
		if h.misses > 0 || h.peer == nil {
			continue
		}
		switch {
		case h.told != p.statement(h, meshPort) && (h.ours.quiet() || h.theirs.Offer.quiet() && h.ours == offerLinks):
			h.ask(0, now)
		case !h.waiting.IsZero() && now.Sub(h.heard) >= min(max(now.Sub(h.waiting)/2, 8*p.patience()), fastCheck):
			h.ask(0, now)
		case !h.joined.IsZero() && now.Sub(later(h.joined, h.heard)) >= max(recently, 20*p.patience()):
			h.ask(0, now) // it may have restarted, and forgotten this node
		}
	}
	p.planCheck(now)
}

// planCheck measures the thin paths in turn, within 0.4 % of the channel for all nodes. A young
// verdict is checked sooner.
func (p *paths) planCheck(now time.Time) {
	c := &p.schedule
	if p.thin == 0 {
		c.began = time.Time{}
		return
	}
	if c.began.IsZero() {
		c.began, c.check = now, now.Add(jitter(max(checkPause, 10*p.patience())))
	}
	if now.Before(c.check) {
		return
	}
	c.check = now.Add(jitter(min(2*now.Sub(c.began), max(time.Minute, 250*p.crowd()*p.exchange()))))
	if list := p.list(func(h *farHost) bool { return h.verdict == thin && h.misses == 0 }); len(list) > 0 {
		slices.MinFunc(list, func(a, b *farHost) int { return a.measured.Compare(b.measured) }).recheck(now)
	}
}

// nextHost returns whom to ask next and when. Hosts that are expected go first. Where all paths
// have been fast, an address is probed only once a node has shown itself there.
func (p *paths) nextHost(now time.Time) (next *farHost, at time.Time) {
	for _, h := range p.hosts {
		if h.next.IsZero() || p.usual() == fast && !h.expected() {
			continue
		}
		t := h.next
		if !h.responsive(now) {
			t = later(t, p.schedule.search)
		}
		sooner := next == nil || t.Before(at)
		if next != nil && !t.After(now) && !at.After(now) && h.expected() != next.expected() {
			sooner = h.expected()
		}
		if sooner {
			next, at = h, t
		}
	}
	return next, later(at, p.schedule.free)
}

// probePaths evaluates the trains that have ended and sends the request that is due. It returns
// when to be called again, or zero.
func (s *station) probePaths(now time.Time) (next time.Time) {
	p := s.paths
	p.planRequests(s.cfg.MeshPort, now)
	h, at := p.nextHost(now)
	if h != nil && !p.around.busy && !now.Before(at) {
		s.requestPath(h, now)
		h, at = p.nextHost(now)
	}
	if h != nil {
		next = later(at, now.Add(time.Millisecond))
	}
	for _, r := range p.schedule.requests {
		if !r.ends.IsZero() {
			advance(&next, r.ends)
		}
	}
	return next
}

func (s *station) requestPath(h *farHost, now time.Time) {
	p, c := s.paths, &s.paths.schedule
	if !p.leadsTo(h.addr) {
		delete(p.hosts, h.addr)
		signal(s.shared.changed)
		return
	}
	if !h.responsive(now) {
		c.searches++
		c.search = now.Add(p.searchPause())
	}
	if h.misses >= 3 {
		h.shrink(p.largest)
	}
	key := s.cfg.Keys()[0]
	if h.key != nil && (h.misses%2 == 1 || now.Sub(later(h.asked, h.answered)) < recently) {
		key = h.key
	}
	r := &pathRequest{train: train{size: h.size, asked: now}, host: h, ping: !h.measuring, said: p.statement(h, s.cfg.MeshPort)}
	id, flags := rand.Uint32(), uint8(0)
	var others []netip.Addr
	if r.ping {
		flags = flagPing
		others = s.introduce(h, key, maxIntroduced, now)
	}
	c.requests[id] = r
	c.free = now.Add(jitter(p.patience()))
	c.unanswered++
	h.misses++
	h.requested = now
	h.next = now.Add(p.retryPause(h, now))
	s.send(kindPathRequest, flags, key, encode(trainRequest{id, uint16(h.size)}, pathNote{r.said, others}.encode()), netip.AddrPortFrom(h.addr, Port))
}

// introduce names other hosts only under the newest secret.
func (s *station) introduce(to *farHost, key []byte, most int, now time.Time) []netip.Addr {
	if !slices.Equal(key, s.cfg.Keys()[0]) {
		return nil
	}
	return s.paths.introductions(to, most, now)
}

// answerPath takes a request. What it states counts only if its session has answered one of ours.
func (s *station) answerPath(from *peer, head header, to netip.AddrPort, body []byte, now time.Time) {
	var r trainRequest
	rest, ok := decode(body, &r)
	note, noted := parsePathNote(rest, from.addr)
	if !ok || !noted || r.Size < smallProbe || r.Size > maxFrame {
		return
	}
	h := s.paths.find(from.addr, now)
	if h == nil {
		return
	}
	s.paths.hearRequest(h, from, note.statement, now)
	if h.peer == from {
		s.paths.hearNote(h, head.Seq, note, now)
	}
	s.reviewPaths(now)
	length, size, most := trainLength, min(int(r.Size), maxFrame-routedHeaderSize), (smallProbe-pingSize-noteHeadSize)/(from.addr.BitLen()/8)
	ping := head.Flags&flagPing != 0
	if ping {
		length, size, most = 1, 0, maxIntroduced
	}
	first := !ping && note.To == 0
	if first && !h.firstAnswers.due(now) {
		return
	}
	said := s.paths.statement(h, s.cfg.MeshPort)
	padded := encode(trainPart{}, pathNote{said, s.introduce(h, from.key, min(most, maxIntroduced), now)}.encode())
	padded = append(padded, make([]byte, max(size-emptySize-len(padded), 0))...)
	if !s.maySpend(time.Duration(length)*s.paths.airtime(h, emptySize+len(padded)), now) {
		return
	}
	h.firstAnswers.sent(first, now)
	if h.peer == from { // it asks again if the answer is lost
		h.told = said
	}
	began := time.Now()
	for i := range uint8(length) {
		copy(padded, encode(trainPart{r.ID, i, uint32(time.Since(began).Microseconds())}))
		s.send(kindPathAnswer, 0, from.key, padded, to)
	}
}

// airtime is how long a datagram to a host takes, as far as is known.
func (p *paths) airtime(h *farHost, size int) time.Duration {
	switch {
	case h.tendency() == fast || h.verdict == unmeasured && p.usual() == fast:
		return airtime(size, 4_000_000)
	case p.rate > 0:
		return airtime(size, p.rate)
	}
	return airtime(size, 32_000)
}

func (p *paths) hearRequest(h *farHost, from *peer, says statement, now time.Time) {
	if now.Sub(later(h.asked, h.heard)) > 2*measureHold { // it has returned
		h.since, h.misses = now, 0
		h.ask(0, now)
	}
	switch {
	case says.Verdict == fast && p.thin == 0:
		p.hold = time.Time{}
	case h.asked.IsZero() && now.Before(p.hold) && len(p.list(func(o *farHost) bool { return !o.asked.IsZero() })) == 0:
		p.hold = now.Add(measureHold)
	}
	h.asked, h.key = now, from.key
	if h.peer != from || h.misses > 0 {
		h.ask(2*p.patience(), now)
	}
}

func (p *paths) hearNote(h *farHost, seq uint32, note pathNote, now time.Time) {
	if seq <= h.theirSeq {
		return
	}
	says := note.statement
	if says.To != 0 && says.To != uint32(p.self) { // it is meant for another node at this address
		says.Offer = undecided
	}
	if says.Verdict != h.theirs.Verdict && says.Verdict == thin+fast-h.verdict && h.current() {
		h.recheck(now)
	}
	h.theirs, h.theirSeq = says, seq
	h.peer.meshPort = says.MeshPort
	if !h.current() || h.tendency() == fast {
		return
	}
	for _, ip := range note.others {
		o := p.find(ip, now)
		if o == nil || o.misses == 0 && o.peer != nil {
			continue
		}
		o.named = true
		if o.misses >= lostMisses && now.Sub(o.since) > maxDoubt {
			o.since = now // its requests become frequent again
		}
		if o.requested.IsZero() || o.misses >= lostMisses {
			o.ask(shortestRetry, now)
		}
	}
}

// hearPathAnswer takes one datagram of an answer. Its ID shows that it is no recording.
func (s *station) hearPathAnswer(from *peer, head header, body []byte, at time.Time) {
	var part trainPart
	rest, ok := decode(body, &part)
	note, noted := parsePathNote(rest, from.addr)
	p, r := s.paths, s.paths.schedule.requests[part.ID]
	if !ok || !noted || r == nil || r.host != p.hosts[from.addr] || part.Index >= trainLength || !r.ping && emptySize+len(body) != r.size {
		return
	}
	h, first := r.host, r.arrived.IsZero()
	r.add(part, at, s.heard)
	if r.ping {
		r.ends = at
	} else if r.ends.IsZero() { // the rest of the train may be lost
		r.ends = at.Add(max(p.patience(), 2*r.waited))
	}
	p.schedule.free = later(p.schedule.free, r.ends)
	if first {
		p.hearAnswer(h, from, r, at)
	}
	if h.peer == from {
		p.hearNote(h, head.Seq, note, at)
	}
}

func (p *paths) hearAnswer(h *farHost, from *peer, r *pathRequest, now time.Time) {
	if h.peer == nil && r.waited > answerHold && p.usual() == unmeasured { // the hold has ended too soon for this radio
		p.hold = later(p.hold, now.Add(measureHold))
		p.linksYieldUntil = p.hold
	}
	if h.peer != from {
		h.peer, h.theirSeq = from, 0
	}
	h.key = from.key
	h.heard = now
	h.answered = now
	h.misses = 0
	h.next = time.Time{}
	h.told = r.said
	h.told.To = uint32(from.Node)
	if r.said.To != 0 && r.said.To != h.told.To {
		h.told = statement{}
	}
	h.late++
	if r.waited < longQueue+2*p.airtime(h, r.size) {
		h.late = 0
	}
	p.schedule.unanswered = 0
}

// evaluate ends the requests whose answers are complete or overdue.
func (p *paths) evaluate(now time.Time) {
	c := &p.schedule
	for id, r := range c.requests {
		if !due(r.ends, now) && now.Sub(r.asked) < requestLife {
			continue
		}
		delete(c.requests, id)
		if r.arrived.IsZero() {
			continue
		}
		h := r.host
		if !r.ping && h.measuring {
			p.addTrain(h, &r.train, now)
		}
		switch {
		case h.measuring && h.verdict != unmeasured: // let a burst of other traffic pass
			h.ask(300*time.Millisecond, now)
		case h.measuring && h.trains >= maxRequests:
			h.ask(maxDoubt, now)
		case h.measuring:
			h.ask(0, now)
		case h.late > 0:
			h.ask(max(checkPause, 10*p.patience())*time.Duration(min(h.late, 6)), now)
		}
		c.free = now
		if h.tendency() != fast { // a train among those of others would give too low a rate
			c.free = now.Add(rand.N(p.crowd()*p.exchange() + 1))
		}
	}
}

func (p *paths) addTrain(h *farHost, t *train, now time.Time) {
	was := h.verdict
	done := h.add(t, p.usual(), now)
	if h.tendency() == fast && p.thin == 0 {
		p.hold = time.Time{}
	}
	if !done {
		return
	}
	h.measuring = false
	h.measured = now
	h.trains = 0
	h.streak = nil
	h.largest = p.largest
	if was == unmeasured || was == h.verdict {
		return
	}
	for _, o := range p.hosts { // they probably share the radio
		if o.verdict == was {
			o.recheck(now)
		}
	}
}
