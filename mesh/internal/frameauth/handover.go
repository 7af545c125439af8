package frameauth

import (
	"bytes"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/internal/limit"
)

// A node with a newer network secret says so under the older one. Each node that lacks it
// sends a signed ephemeral key, and gets the secret encrypted to that key (RFC 9180). A
// revoked node hears all three messages and learns nothing.
type handover struct {
	key              hpke.PrivateKey // of our open request
	offers, requests limit.Bucket
	guesses          limit.Bucket
	guess            int
	wanted           mark // of the secret that was last offered and unknown
	pause            pause
	grantFresh       time.Duration // until when a new secret is taken to be the one that was granted
}

// A grant may take several frames, and often one is lost. So the giver keeps it and repeats the same
// bytes, whose fragments add up. On a packet radio, a repeated request says which are missing.
type grant struct {
	answers []byte // the request and what was given for it, hashed
	body    []byte
	asked   uint8 // as assembly.lacking
}

// keep returns the earlier grant if it answers the same, and otherwise the new one.
func (g *grant) keep(request, given, body []byte) []byte {
	if sum := sha256.Sum256(slices.Concat(request, given)); !bytes.Equal(sum[:], g.answers) {
		*g = grant{answers: sum[:], body: body, asked: 0xff}
	}
	return g.body
}

const (
	publicKeySize = 65
	fewSessions   = 3 // whose offers need little time to avoid each other
)

func kem() hpke.KEM { return hpke.DHKEM(ecdh.P256()) }

func grantInfo(giver, taker sessionID) []byte {
	return slices.Concat(identity.DomainBroadcast.Prefix(), giver[:], taker[:])
}

// offerNewer tells the nodes that use a key that there is a newer one.
func (e *Endpoint) offerNewer(now time.Duration, under *groupKey) {
	e.extendHandover(now, under)
	p := plan{kind: kindNewer, key: under, due: now + e.cfg.Window() + 2*e.jitter(), body: e.keys[0].mark[:]}
	if e.cfg.Packet != nil && len(e.sessions) <= fewSessions {
		p.due = now + e.jitter()
	}
	switch planned := e.plannedOffer(under); {
	case planned != nil && planned.toKnown:
		planned.due = min(planned.due, p.due)
	case planned == nil && e.handover.offers.Allow(now, 4*e.period(), 6):
		e.plan(p)
	}
}

// unreadable tries the older keys in turn. If two admins each made a secret during a
// partition, neither side can read the other's frames, but they share an older one.
func (e *Endpoint) unreadable(now time.Duration) {
	if slices.ContainsFunc(e.plans, func(p plan) bool { return p.toKnown }) {
		return // it would take the place of the guess
	}
	if e.cfg.Packet == nil && e.requests() {
		return // the frame is probably under the secret that is being requested
	}
	every := 10 * e.period()
	if e.cfg.Packet != nil { // frames of other networks look the same
		every *= 6
	}
	if older := e.keys[1:]; len(older) > 0 && e.handover.guesses.Allow(now, every, 1) {
		e.offerNewer(now, older[e.handover.guess%len(older)])
		e.handover.guess++
	}
}

func (e *Endpoint) onHandover(now time.Duration, s *session, f frame, message []byte) {
	e.extendHandover(now, f.key)
	if f.kind == kindRequest {
		s.lag.asked = true // whichever giver it asks
		e.extendPause(now)
	}
	var err error
	switch {
	case f.kind == kindNewer && len(message) == len(mark{}):
		err = e.onNewer(now, s, f.key, mark(message))
	case len(message) < 4+publicKeySize || binary.BigEndian.Uint32(message) != e.Name():
	case f.kind == kindRequest:
		err = e.onRequest(now, s, f.key, message[4:])
	case f.kind == kindGrant && e.handover.key != nil:
		err = e.onGrant(now, s, message[4:])
	}
	if err != nil {
		e.rejected++ // the next frame under the older key starts it again
	}
}

func (e *Endpoint) holds(secret mark) bool {
	return slices.ContainsFunc(e.keys, func(k *groupKey) bool { return k.mark == secret })
}

func (e *Endpoint) onNewer(now time.Duration, s *session, under *groupKey, theirs mark) (err error) {
	if theirs == e.keys[0].mark {
		e.overheardOffer(now, under)
		e.caughtUp(s)
	}
	h := &e.handover
	if e.holds(theirs) || !h.requests.Allow(now, 2*e.cfg.Window(), 1) || !s.asks.Allow(now, e.period(), 4) {
		return nil
	}
	if h.key == nil {
		if h.key, err = kem().GenerateKey(); err != nil {
			return err
		}
	}
	if e.cfg.Packet != nil {
		e.leaveSilentGiver()
	} else { // a guess, with the hello before it, would only delay the hand-over
		e.plans = slices.DeleteFunc(e.plans, func(p plan) bool { return p.kind == kindNewer && !p.toKnown })
	}
	h.wanted = theirs
	e.extendPause(now)
	body := slices.Concat(binary.BigEndian.AppendUint32(nil, s.id.name()), h.key.PublicKey().Bytes(), e.cfg.Trust.Held())
	e.plan(plan{kind: kindRequest, key: under, due: now + e.requestDelay(now), body: body, repeats: e.requestRepeats()})
	return nil
}

// requestDelay spreads the requests of all who lack a secret. On a packet radio each takes long with
// its answer, so the time grows with the number of nodes, up to a squad.
func (e *Endpoint) requestDelay(now time.Duration) time.Duration {
	if e.cfg.Packet == nil {
		return e.requestWindows() * e.within(e.handoverWindow(now))
	}
	return time.Duration(min(max(len(e.sessions)*len(e.sessions)/5, 1), 9)) * e.jitter()
}

// repeatDelay is how long a plan waits for its answer. Among few packet radios no other hand-overs
// delay a grant, so a lost fragment is asked for sooner. The last attempt still allows for a busy giver.
func (e *Endpoint) repeatDelay(now time.Duration, p plan) time.Duration {
	if e.cfg.Packet == nil {
		return (e.requestWindows()+1)*e.handoverWindow(now) + e.within(e.handoverWindow(now)/4)
	}
	if p.kind == kindNewer {
		return e.cfg.Window() + e.jitter()/2
	}
	if e.quickHandover() && p.kind == kindRequest && p.repeats > 2 {
		return e.cfg.Window() + e.jitter()/4 // until the first fragment; see awaitFragment
	}
	if p.kind == kindRequest && p.repeats > 1 && len(e.sessions) <= fewSessions {
		return 2*e.cfg.Window() + e.jitter()/2
	}
	return 4*e.cfg.Window() + 3*e.jitter()
}

func (e *Endpoint) onRequest(now time.Duration, s *session, under *groupKey, request []byte) error {
	if !s.grants.Allow(now, 4*e.period(), 4) {
		return nil
	}
	public, err := kem().NewPublicKey(request[:publicKeySize])
	if err != nil {
		return err
	}
	given, err := e.cfg.Trust.Give(s.node, request[publicKeySize:])
	// Judged after Give: the revocation that releases a secret may be this node's.
	e.judge(now, s)
	if err != nil || !s.admitted {
		return err
	}
	sealed, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), grantInfo(e.id, s.id), given)
	if err != nil {
		return err
	}
	sealed = s.grant.keep(request, given, sealed)
	if e.cfg.Packet != nil {
		e.cfg.Packet.Rekeyed(s.id.name()) // the engine's frames follow the grant
	}
	s.lag.grantedUnder = under
	e.plan(plan{kind: kindGrant, key: under, name: s.id.name(), due: now, body: append(binary.BigEndian.AppendUint32(nil, s.id.name()), sealed...)})
	return nil
}

func (e *Endpoint) onGrant(now time.Duration, s *session, sealed []byte) error {
	given, err := hpke.Open(e.handover.key, hpke.HKDFSHA256(), hpke.AES256GCM(), grantInfo(s.id, e.id), sealed)
	if err != nil {
		return err
	}
	e.handover.key, e.handover.grantFresh = nil, now+e.cfg.Window()
	e.plans = slices.DeleteFunc(e.plans, func(p plan) bool { return p.kind == kindRequest })
	if err := e.cfg.Trust.Take(s.node, given); err != nil {
		return err
	}
	if e.cfg.Packet != nil {
		e.cfg.Packet.Rekeyed(s.id.name())
	}
	return e.reload(now)
}
