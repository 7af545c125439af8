// Package frameauth admits nodes to a broadcast channel and protects its frames.
//
// A frame is encrypted under the network secret and signed with the sender's node key. A
// group key alone would not do: a revoked node keeps it, and could forge acknowledgements.
// Each node broadcasts its certificate chain at the start, and again when asked. New
// network secrets are handed over on the channel, encrypted to one admitted node each.
//
// On a packet radio a signature would take a third of a frame, so only the frames that have
// to be believed carry one.
//
// An Endpoint has no goroutine, clock or socket. mesh/BROADCAST.md has the wire format.
package frameauth

import (
	"bytes"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/internal/limit"
)

const (
	maxEarly    = 64               // frames kept until their sender's hello arrives
	judgePeriod = 30 * time.Second // certificates expire and are renewed without an event
	maxOpening  = 24               // windows, enough for the hellos of about 50 nodes
	crowd       = 12               // sessions, above which questions are spaced

	maxRepeatedHellos = 3
)

// Trust is mesh.ChannelTrust.
type Trust interface {
	Keys() [][]byte
	Hello() []byte
	Admit(peer identity.NodeID, hello []byte) (until time.Time, err error)
	Held() []byte
	Give(peer identity.NodeID, held []byte) ([]byte, error)
	Take(peer identity.NodeID, given []byte) error
}

// Config is what an endpoint is told once.
type Config struct {
	Key       identity.PrivateKey
	Trust     Trust
	FrameSize int
	Rand      rand.Source          // for timers and the order of fragments
	Window    func() time.Duration // over which competing answers are spread
	Quiet     func() time.Duration // the same on a channel without a queue
	Dropped   func(name uint32)    // a sender is no longer admitted
	Packet    *Packet              // nil for an IP channel
}

// A Payload is the content of an authentic, new frame of an admitted node.
type Payload struct {
	From uint32
	At   time.Duration
	Data []byte
	// Unsigned says that any holder of the network secret may have made it.
	Unsigned bool
}

// An Endpoint is one run of a node on a channel. It is not safe for concurrent use.
type Endpoint struct {
	cfg     Config
	rand    *rand.Rand
	claim   []byte
	id      sessionID
	counter uint32
	keys    []*groupKey // the newest first
	hello   []byte
	checked time.Duration

	sessions sessions
	early    []arrival
	unread   []unreadFrame // on an IP channel
	plans    []plan
	handover handover
	rejected uint64
	asked    uint8 // fragments of our chain, as lacking has them

	newestAirtime, oldAirtime airtimeBudget
	helloAt, whoAt            time.Duration // earliest time of the next
	opening                   time.Duration // when the first hellos are over
	repeatedHellos            int
}

type arrival struct {
	frame
	at time.Duration
}

// A plan is a message that waits for its time.
type plan struct {
	kind    kind
	key     *groupKey
	name    uint32 // whom it is about, if anybody
	due     time.Duration
	body    []byte
	repeats int // if it is not answered
	waits   int // times that it was postponed
	// toKnown marks an offer to the known sessions. They need no hello, and may not need the offer.
	toKnown bool
	// helloSent marks an offer whose hello has gone ahead.
	helloSent bool
}

// New starts a session. Recheck must be called before frames are sealed or opened.
func New(c Config) *Endpoint {
	node, nonce := c.Key.Public().NodeID(), make([]byte, 8)
	crand.Read(nonce)
	claim := append(node[:], nonce...)
	e := &Endpoint{cfg: c, rand: rand.New(c.Rand), claim: claim, sessions: sessions{}}
	e.id = e.sessionOf(claim)
	if c.Packet != nil {
		e.sessions.restore(c.Packet.State)
	}
	return e
}

func (e *Endpoint) sessionOf(claim []byte) sessionID {
	if e.cfg.Packet != nil {
		return sessionOf(claim).short()
	}
	return sessionOf(claim)
}

// Name is what other nodes call this session. It is unpredictable, so a frame that states
// it is no recording from before the start.
func (e *Endpoint) Name() uint32 { return e.id.name() }

// Node returns the node behind a name.
func (e *Endpoint) Node(name uint32) (identity.NodeID, bool) {
	if s := e.sessions[name]; s != nil {
		return s.node, true
	}
	return identity.NodeID{}, false
}

// Rejected counts frames that were malformed, forged, replayed, not admitted or too many.
func (e *Endpoint) Rejected() uint64 { return e.rejected }

// Recheck reads keys and certificate anew, and judges all senders again.
func (e *Endpoint) Recheck(now time.Duration) error {
	for _, s := range e.sessions {
		e.judge(now, s)
	}
	former := e.keys
	if err := e.reload(now); err != nil {
		return err
	}
	switch changed := len(former) > 0 && former[0].mark != e.keys[0].mark; {
	case changed:
		e.expectRequests(now)
	case e.cfg.Packet == nil:
		e.offerAgain(now)
	}
	return nil
}

func (e *Endpoint) reload(now time.Duration) error {
	var keys []*groupKey
	label, spread := "", time.Duration(1)
	if e.cfg.Packet != nil {
		label, spread = "packet", 8
	}
	for _, secret := range e.cfg.Trust.Keys() {
		k, err := newGroupKey(secret, label)
		if err != nil {
			return fmt.Errorf("derive the channel key: %w", err)
		}
		if i := slices.IndexFunc(e.keys, func(o *groupKey) bool { return o.mark == k.mark }); i >= 0 {
			k = e.keys[i] // with its budget
		}
		keys = append(keys, k)
	}
	if len(keys) == 0 {
		return errors.New("this node has no network secret")
	}
	former := e.keys
	e.keys, e.checked = keys, now
	if len(former) > 0 && former[0].mark != keys[0].mark {
		e.handover.offers = limit.Bucket{}
		if e.cfg.Packet == nil {
			e.offerToNeighbours(now, former[0])
		} else {
			e.offerNewer(now, former[0])
		}
	}
	if hello := e.cfg.Trust.Hello(); !bytes.Equal(hello, e.hello) {
		e.hello = hello
		e.plan(plan{kind: kindHello, key: keys[0], due: now + spread*e.jitter()/4})
	}
	if len(former) == 0 && e.cfg.Packet == nil {
		e.opening = now + e.cfg.Quiet()*3/2
	}
	return nil
}

// Opening is when data frames may begin. Nodes that start together first let all hellos pass:
// a frame that overtakes its sender's hello makes every hearer ask for another one.
func (e *Endpoint) Opening() time.Duration { return e.opening }

// RepeatHello sends the hello once more, up to maxRepeatedHellos times in a session. Whoever has
// lost the first cannot read an urgent message.
func (e *Endpoint) RepeatHello(now time.Duration) {
	if e.repeatedHellos < maxRepeatedHellos {
		e.repeatedHellos++
		e.plan(plan{kind: kindHello, key: e.keys[0], due: now})
	}
}

func (e *Endpoint) judge(now time.Duration, s *session) {
	if s.hello == nil {
		return
	}
	_, err := e.cfg.Trust.Admit(s.node, s.hello)
	if s.admitted && err != nil {
		e.plans = slices.DeleteFunc(e.plans, func(p plan) bool { return p.kind == kindGrant && p.name == s.id.name() })
		e.cfg.Dropped(s.id.name())
	}
	s.admitted, s.judged = err == nil, now
}

func (e *Endpoint) jitter() time.Duration { return e.within(e.cfg.Window()) }

func (e *Endpoint) within(d time.Duration) time.Duration {
	return time.Duration(e.rand.Int64N(int64(d) + 1))
}

// renewalPeriod is how often a node that is not admitted is asked for a new certificate.
func (e *Endpoint) renewalPeriod() time.Duration {
	if e.cfg.Packet != nil {
		return 2 * time.Hour
	}
	return 10 * judgePeriod
}

func (p plan) same(o plan) bool {
	return p.kind == o.kind && p.name == o.name && p.key.mark == o.key.mark
}

// plan limits questions only: anybody with an old secret can cause them, and all else is
// bounded by the keys and the admitted sessions.
func (e *Endpoint) plan(p plan) {
	if (p.kind != kindWho || e.roomForQuestion(p.key)) && !slices.ContainsFunc(e.plans, p.same) {
		e.plans = append(e.plans, p)
	}
}

func (e *Endpoint) cancel(p plan) { e.plans = slices.DeleteFunc(e.plans, p.same) }

// Seal makes the frame for a payload.
func (e *Endpoint) Seal(payload []byte) []byte { return e.seal(e.keys[0], kindData, payload) }

func (e *Endpoint) seal(key *groupKey, k kind, body []byte) []byte {
	e.counter++
	f := frame{key: key, session: e.id, counter: e.counter, kind: k, body: body}
	if e.cfg.Packet != nil {
		return f.sealPacket(e.cfg.Key)
	}
	return f.seal(e.cfg.Key)
}

// Poll returns the endpoint's own frames that are due, and when to poll again.
func (e *Endpoint) Poll(now time.Duration) (frames [][]byte, next time.Duration, err error) {
	if e.counter > math.MaxUint32-1<<20 || e.cfg.Packet != nil && e.counter > 1<<counterBits-1<<16 {
		return nil, 0, errors.New("the frame counter is used up, so the channel needs a new session")
	}
	if now-e.checked >= judgePeriod {
		if err := e.reload(now); err != nil {
			return nil, 0, err
		}
	}
	for {
		i := slices.IndexFunc(e.plans, func(p plan) bool { return p.due <= now })
		if i < 0 || len(frames) > 0 && (e.cfg.Packet != nil || now < e.handover.pause.until) {
			break
		}
		frames = append(frames, e.carryOut(now, e.plans[i])...)
	}
	next = e.checked + judgePeriod
	for _, p := range e.plans {
		next = min(next, p.due)
	}
	return frames, next, nil
}

func (e *Endpoint) carryOut(now time.Duration, p plan) (frames [][]byte) {
	room := e.cfg.FrameSize - Overhead
	if e.cfg.Packet != nil && (p.kind == kindWho || p.kind == kindHello || p.kind == kindChain) {
		return e.introduce(now, p)
	}
	var prefix []byte
	switch p.kind {
	case kindWho:
		return [][]byte{e.sendQuestions(now, p.key)}
	case kindNewer:
		if p.toKnown && !e.anybodyLags(now) {
			e.cancel(p)
			return nil
		}
		if e.needsHello(now, p) {
			e.postponeBehindHello(now, p)
			return e.carryOut(now, plan{kind: kindHello, key: p.key})
		}
	case kindRequest:
		e.extendPause(now)
	case kindHello:
		prefix = e.claim
		p.body = e.hello
		e.helloAt = now + e.cfg.Window() + e.cfg.Quiet()
		e.airtime(p.key).hellos.Charge(now, 4*e.period())
	}
	e.cancel(p)
	if p.repeats > 0 {
		p.repeats, p.due = p.repeats-1, now+e.repeatDelay(now, p)
		e.plan(p)
	}
	if e.cfg.Packet != nil && p.kind != kindNewer {
		return e.handOver(p)
	}
	// A radio with a short queue may drop the same positions of every repetition.
	parts := fragments(p.body, room-len(prefix))
	e.rand.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	for _, f := range parts {
		frames = append(frames, e.seal(p.key, p.kind, slices.Concat(prefix, f)))
	}
	return frames
}

// period is the unit of the limits on what strangers and recordings can make a node send.
// It leaves the queue out: what was charged during congestion would be owed long after.
func (e *Endpoint) period() time.Duration {
	if e.cfg.Packet != nil {
		return max(5*e.cfg.Quiet(), e.cfg.Packet.Period())
	}
	return max(10*e.cfg.Quiet(), 2*time.Second)
}

// Open takes a frame from the medium, and returns the payloads that it makes available.
// Member is false for a frame that does not count as the traffic of an admitted node.
func (e *Endpoint) Open(now, at time.Duration, raw []byte) (payloads []Payload, member bool) {
	open, packet := decrypt, e.cfg.Packet != nil
	if packet {
		open = decryptPacket
	}
	f, ok := open(e.keys, raw)
	switch {
	case !ok:
		e.rejected++
		if packet || looksLikeFrame(raw) {
			e.unreadable(now)
		}
		if !packet && looksLikeFrame(raw) {
			e.keepUnread(raw, at)
		}
	case f.session == e.id: // our own, looped back
	case packet && !f.kind.signed() && f.isRepetition(now), f.kind == kindWho && e.isRecording(now, f):
		e.rejected++
	case packet && f.kind == kindWho:
		e.onPacketWho(now, f)
	case packet && f.kind == kindChain:
		return e.onChain(now, f)
	case f.kind == kindWho:
		e.onWho(now, f)
	case f.kind == kindHello:
		return e.onHello(now, f)
	default:
		return e.accept(now, arrival{f, at})
	}
	return nil, false
}

// verify checks counter and signature, and bounds the work that false ones can cause.
func (e *Endpoint) verify(now time.Duration, s *session, f frame) bool {
	if f.signature == nil {
		return s.replays.Fresh(f.counter)
	}
	if !s.replays.Fresh(f.counter) || now < f.key.forgeries.Ready(time.Second) || now < s.frames.Ready(time.Second) {
		return false
	}
	if !s.node.PublicKey().Verify(identity.DomainBroadcast, f.signed(), f.signature) {
		f.key.forgeries.Charge(now, strangerCost*e.weight(f.key))
		return false
	}
	s.frames.Charge(now, time.Millisecond)
	s.replays.Record(f.counter)
	s.heard = now
	return true
}

// claimant returns the session that has signed a fragment of a hello, nil if none has.
func (e *Endpoint) claimant(now time.Duration, f frame) *session {
	if len(f.body) < claimSize || e.sessionOf(f.body[:claimSize]) != f.session {
		return nil
	}
	name := f.session.name()
	s, known := e.sessions[name]
	if known && e.cfg.Packet != nil && !s.admitted && s.node != identity.NodeID(f.body) {
		known = false // a short name is easy to take first
	}
	if !known {
		s = &session{id: f.session, node: identity.NodeID(f.body), claim: [claimSize]byte(f.body), since: now}
	}
	if s.id != f.session || name == e.Name() || s.node == identity.NodeID(e.claim) {
		return nil
	}
	if !s.replays.Fresh(f.counter) || f.isRepetition(now) || !e.chargeStranger(now, f.key) || !e.verify(now, s, f) {
		return nil
	}
	if !known {
		if old := e.sessions.victim(now, s.node); old != nil {
			e.cfg.Dropped(old.id.name())
			delete(e.sessions, old.id.name())
		}
		e.sessions[name] = s
	}
	return s
}

func (e *Endpoint) onHello(now time.Duration, f frame) (payloads []Payload, member bool) {
	s := e.claimant(now, f)
	if s == nil {
		e.rejected++
		return nil, false
	}
	if e.cfg.Packet != nil {
		return e.onPacketHello(now, s, f)
	}
	if now < e.opening && now < maxOpening*e.cfg.Quiet() {
		e.opening = now + e.cfg.Quiet()*5/4 + e.jitter()/4
	}
	if s.admitted {
		e.overheardHello(now, f.key)
	}
	hello := s.message.add(f.body[claimSize:])
	if hello == nil || bytes.Equal(hello, s.hello) {
		return nil, s.admitted
	}
	s.hello = hello
	e.judge(now, s)
	return e.introduced(now, s, f)
}

// introduced takes the frames that have waited for a session's chain.
func (e *Endpoint) introduced(now time.Duration, s *session, f frame) (payloads []Payload, member bool) {
	if p := e.cfg.Packet; p != nil && s.admitted {
		p.Met(s.id.name())
		if p.Save != nil {
			p.Save(e.sessions.marshal())
		}
	}
	e.takeQuestions(func(p plan) bool { return p.name == s.id.name() })
	if s.admitted && e.isOld(f.key) {
		e.usesOldSecret(now, s, f.key)
	}
	early := e.early
	e.early = nil
	for _, a := range early {
		if a.session != s.id {
			e.early = append(e.early, a)
			continue
		}
		more, _ := e.accept(now, a)
		payloads = append(payloads, more...)
	}
	return payloads, s.admitted
}

func (e *Endpoint) accept(now time.Duration, a arrival) (payloads []Payload, member bool) {
	s := e.sessions.get(a.session)
	if s == nil || s.hello == nil {
		if e.isRecording(now, a.frame) {
			e.rejected++
			return nil, false
		}
		e.keepEarly(a)
		e.askWho(now, a.frame)
		return nil, false
	}
	if now-s.judged >= judgePeriod {
		e.judge(now, s)
		if !s.admitted && s.asks.Allow(now, e.renewalPeriod(), 1) {
			e.askWho(now, a.frame) // it may have a new certificate
		}
	}
	if !s.admitted || !e.verify(now, s, a.frame) {
		e.rejected++
		return nil, false
	}
	switch {
	case e.cfg.Packet != nil && (a.kind == kindRequest || a.kind == kindGrant):
		e.onPacketHandover(now, s, a.frame)
	case a.kind != kindData && a.signature != nil:
		if message := s.message.add(a.body); message != nil {
			e.onHandover(now, s, a.frame, message)
		}
	case e.isOld(a.key):
		e.usesOldSecret(now, s, a.key)
	default:
		e.caughtUp(s)
		payloads = []Payload{{s.id.name(), a.at, a.body, a.signature == nil}}
	}
	return payloads, true
}
