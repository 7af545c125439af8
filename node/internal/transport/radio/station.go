package radio

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	shares "outrider/mesh/airtime"
	"outrider/mesh/crowd"
)

const (
	silenceHold = 2500 * time.Millisecond // unicast waits so long for a first sign of a neighbour
	measureHold = 30 * time.Second        // and so long for a verdict after that
	echoHold    = 4 * time.Second         // and so long for a sign that broadcast works
	lonelyAfter = time.Minute             // a channel without neighbours lets unicast look for some

	maxEarlyFrames = 32
)

// probeLimits bound the packets that are decrypted.
var probeLimits = crowd.Limits{
	Stranger: crowd.Rate{Burst: 64, Every: 20 * time.Millisecond},
	All:      crowd.Rate{Burst: 1024, Every: time.Millisecond},
	Known:    crowd.Rate{Burst: 64, Every: 20 * time.Millisecond},
}

// A station is this node on one interface.
type station struct {
	Interface
	cfg     Config
	socket  Socket
	session uint32
	crowd   *crowd.Crowd
	shared  *shared
	kick    chan struct{}
	stop    context.CancelFunc
	beyond  *fanout // of the routed station that shares the socket; may be nil
	routing

	mu        sync.Mutex
	seq       uint32
	peers     peers
	heard     int // bytes
	started   time.Time
	met       time.Time     // when another host was first heard
	hold      time.Time     // until when unicast waits
	replies   *rate.Limiter // in microseconds of airtime
	mode      Mode
	pinging   bool        // in place of dialling
	paused    bool        // by radio silence
	overheard bool        // a frame of a broadcast link, before the verdict
	observed  Observation // by the broadcast link
	channel   *Channel    // nil unless the broadcast link is to run

	// early are the frames that were heard while measuring. They hold the hellos of neighbours that
	// had their verdict first, and asking for those again would take long on a slow channel.
	early      []datagram
	opens      time.Time   // the channel, at the earliest
	remembered thinVerdict // from before the start

	neighbours map[ShortID]bool // on the broadcast link
	company    time.Time        // when there last was one, or the link started
	routes     routes
	rounds     rounds
	methods    method // by which frames and beacons are broadcast

	beacons   beacons
	spacing   spacing
	survey    survey
	claims    claims
	topics    topics
	withdrawn map[ShortID]time.Time // anchors whose adverts may still circulate, and until when
	fetch     rootFetch
}

func newStation(i Interface, socket Socket, c Config, sh *shared) *station {
	now := time.Now()
	s := &station{
		Interface: i, cfg: c, socket: socket, shared: sh, session: rand.Uint32(), crowd: crowd.New("probes", probeLimits, c.Log),
		replies: rate.NewLimiter(replyRate, replyBurst),
		kick:    make(chan struct{}, 1), peers: peers{}, started: now, hold: now.Add(silenceHold), mode: Measuring,
		neighbours: map[ShortID]bool{}, claims: newClaims(), topics: topics{}, withdrawn: map[ShortID]time.Time{},
	}
	s.survey = survey{meter: meter{size: smallProbe, largest: i.frameSize()}, trains: map[uint32]*train{}, next: now.Add(firstSearch)}
	s.beacons.hello = now
	s.routes = routes{}
	s.rounds = rounds{pings: map[uint32]sentPing{}, budget: rate.NewLimiter(replyRate, replyBurst)}
	s.methods = s.chooseMethods(now)
	return s
}

func (s *station) run(ctx context.Context) {
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			b, from, at, err := s.socket.Recv(ctx)
			if err != nil {
				return
			}
			s.receive(b, from, at)
		}
	})
	if s.routed() {
		reader.Go(func() { s.fanout.run(ctx) })
		s.mu.Lock()
		s.paths.awaitAnswers(time.Now()) // a small board takes seconds from Open to here
		s.mu.Unlock()
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		timer.Reset(time.Until(s.step()))
		select {
		case <-timer.C:
		case <-s.kick:
		case <-ctx.Done():
		}
	}
	_ = s.socket.Close()
	reader.Wait()
}

// step does what is due and returns when to be called again.
func (s *station) step() time.Time {
	if s.routed() {
		s.lookAround()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.pause(now) {
		return now.Add(scanInterval)
	}
	if s.routed() {
		return s.stepRouted(now)
	}
	s.measure(now)
	s.watchCongestion(now)
	nextRound := s.runChecks(now)
	s.tendRoutes(now)
	s.chooseMode(now)
	s.tendClaims(now)
	s.tendTopics(now)
	s.sendBeacons(now)
	s.askRoot(now)
	next := now.Add(5 * time.Second)
	for _, t := range []time.Time{s.hold, s.opens, s.beacons.hello, s.beacons.answer, s.beacons.news, s.survey.next, s.survey.firstEnd(), s.spacing.listen, s.fetch.next, nextRound} {
		if t.After(now) && t.Before(next) {
			next = t
		}
	}
	return next
}

func (s *station) chooseMode(now time.Time) {
	isThin := s.survey.verdict == thin || s.presumedThin(now)
	// An open channel stays while the interface is measured.
	stays := s.channel != nil && (s.beacons.twoWay || s.remembered.Broadcast) && s.survey.verdict != fast
	broadcast := stays || isThin && (s.beacons.twoWay || s.remembered.Broadcast && s.survey.verdict == unmeasured)
	if s.cfg.Always { // it starts with a rate, if one is to be had
		broadcast = s.channel != nil || s.survey.verdict != unmeasured || !now.Before(s.hold)
	}
	broadcast = broadcast && (s.channel != nil || !now.Before(s.opens))
	if broadcast != (s.channel != nil) {
		s.setChannel(broadcast, now)
	}
	if s.channel != nil || !now.Before(s.hold) {
		s.early = nil
	}
	mode := Links
	switch {
	case broadcast && (len(s.neighbours) > 0 || s.expectsNeighbours(now)):
		mode = Broadcast
	case s.survey.verdict == fast:
		if s.survey.holdsUnicast(now) && now.Before(s.hold) {
			mode = Measuring
		}
	case now.Before(s.hold) && !broadcast:
		mode = Measuring
	case isThin:
		mode = Sparse
	}
	s.setMode(mode)
}

func (s *station) setChannel(open bool, now time.Time) {
	s.channel = nil
	s.company = now
	s.observed = Observation{}
	clear(s.neighbours)
	clear(s.routes)
	if open {
		s.channel = newChannel(s)
		s.deliverEarly(now)
	}
	signal(s.shared.changed)
}

func (s *station) setMode(mode Mode) {
	if mode == s.mode {
		return
	}
	if mode.Thin() || s.mode.Thin() {
		s.cfg.Log.Info("interface mode changed", "interface", s.label(), "mode", mode.String(), "rate", s.survey.rate)
	}
	s.mode = mode
	signal(s.shared.changed)
}

func (s *station) deliverEarly(now time.Time) {
	for _, d := range s.early {
		d.at = now
		s.channel.deliver(d)
	}
}

// expectsNeighbours reports whether a channel without neighbours still keeps unicast off the interface.
func (s *station) expectsNeighbours(now time.Time) bool {
	return now.Sub(s.company) < max(lonelyAfter, 200*s.airtime(rootPartSize)) && len(s.routes.sorted((*route).unicastOnly)) == 0
}

func (s *station) receive(b []byte, from netip.AddrPort, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard += len(b) + Overhead
	d := datagram{data: b, from: from, at: at}
	switch {
	case len(b) == 0:
	case s.routed():
		s.receiveRouted(d)
	case b[0] == markRouted && s.beyond != nil:
		s.beyond.pass(d)
	case b[0] == markFrame:
		s.receiveFrame(d)
	default:
		s.receiveProbe(d)
	}
}

func (s *station) receiveProbe(d datagram) {
	b, from, at := d.data, d.from, d.at
	if s.silent() || !s.crowd.Admit(from.Addr()) {
		return
	}
	keys, now := s.cfg.Keys(), time.Now()
	h, body, key := open(keys, from.Addr(), b)
	if key == nil || h.Node == s.cfg.Self {
		return
	}
	p := s.peers.accept(h, from.Addr(), now)
	if p == nil {
		return
	}
	s.crowd.Vouch(p.addr)
	p.key, p.current = key, bytes.Equal(key, keys[0])
	defer signal(s.kick)
	if s.routed() {
		s.hearRoutedProbe(p, h, body, d, now)
		return
	}
	if s.remote(p) {
		s.spacing.add(len(b), at)
		s.meet(p, now)
		s.hearNeighbour(p, now)
	}
	switch h.Kind {
	case kindBeacon:
		s.hearBeacon(p, h, body, now)
	case kindTrainRequest:
		s.sendTrain(p, h, from, body, now)
	case kindTrain:
		s.hearTrain(p, h, body, at)
	case kindRootRequest:
		s.sendRoot(p, body, now)
	case kindRoot:
		s.hearRoot(body, now)
	}
}

// receiveFrame takes a frame of the broadcast link.
func (s *station) receiveFrame(d datagram) {
	s.listenInSilence()
	s.claims.heardFrame(d.from.Addr(), d.at)
	if s.channel != nil {
		s.channel.deliver(d)
		return
	}
	if s.survey.verdict != fast && len(s.early) < maxEarlyFrames {
		s.early = append(s.early, d)
	}
	if s.survey.verdict != unmeasured || s.overheard { // the rest is done once, since anybody can send a frame
		return
	}
	s.overheard, s.hold = true, later(s.hold, d.at.Add(measureHold/3))
	if s.slow(d.at) { // the beacon with the neighbours' verdict may have been lost
		advance(&s.beacons.hello, d.at.Add(4*s.airtime(beaconSize)))
	}
	signal(s.kick)
}

// remote reports whether a peer's packets cross the medium.
func (s *station) remote(p *peer) bool { return p.addr != s.Addr.Addr() }

func (s *station) send(k kind, flags uint8, key, body []byte, to netip.AddrPort) {
	if s.beacons.subnetOnly() {
		flags |= flagSubnetOnly
	}
	if s.shared.root.Load() != nil {
		flags |= flagRoot
	}
	if s.survey.unanswered() {
		flags |= flagUnanswered
	}
	s.seq++
	b, err := seal(key, s.Addr.Addr(), header{k, flags, s.survey.verdict, s.cfg.Self, s.session, s.seq}, body)
	if err == nil {
		err = s.transmit(b, to)
	}
	if err != nil {
		s.cfg.Log.Debug("probe not sent", "interface", s.Name, "err", err)
	}
}

// airtime is how long a datagram takes here, as far as is known. A measured rate can hide the
// time that the radio takes to key, which is most of a probe's.
func (s *station) airtime(size int) time.Duration {
	return max(airtime(size, min(cmp.Or(s.presumedRate(), 32_000), 4_000_000)), s.observed.Keying)
}

// Replies are limited in microseconds of airtime: so many each second, after a burst.
const replyRate, replyBurst = 1_000_000 * shares.ProbeReplies / 100, 9_000_000

// mayReply keeps replies to requests within their share of the channel, after a burst.
func (s *station) mayReply(size int, now time.Time) bool { return s.maySpend(s.airtime(size), now) }

func (s *station) maySpend(air time.Duration, now time.Time) bool {
	if s.replies.TokensAt(now) < 0 {
		return false
	}
	charge(s.replies, air, now)
	return true
}

// charge takes airtime from a budget, which may run into debt.
func charge(budget *rate.Limiter, air time.Duration, now time.Time) {
	for cost := air.Microseconds(); cost > 0; cost -= replyBurst { // a limiter ignores more than its burst
		budget.ReserveN(now, int(min(cost, replyBurst)))
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// advance moves a deadline forward to t. A zero deadline is not set.
func advance(deadline *time.Time, t time.Time) {
	if deadline.IsZero() || t.Before(*deadline) {
		*deadline = t
	}
}

func due(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// jitter returns d ± 25 %.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }
