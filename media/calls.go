package media

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// An Effect is one change of a call, with the actions that the caller of Calls must take: notify
// the user's browsers, send Send to the other side, store Record, and release the media if the call
// is over. Send and Record may be nil.
type Effect struct {
	Call   Call
	Send   *Signal
	Record *Record
}

// Calls is the state machine for the one-to-one calls of one node's users. It is not safe for
// concurrent use.
type Calls struct {
	// Engaged, if set, reports whether a user is busy outside a one-to-one call, such as in a
	// conference.
	Engaged func(identity.UserID) bool

	self  identity.NodeID
	sides map[side]*Call
}

// A side identifies one user's side of a call.
type side struct {
	user identity.UserID
	call CallID
}

// NewCalls returns the state machine for the node self.
func NewCalls(self identity.NodeID) *Calls {
	return &Calls{self: self, sides: make(map[side]*Call)}
}

// Len returns the number of call sides.
func (c *Calls) Len() int { return len(c.sides) }

// Running returns the number of calls. A call with both sides on this node counts once.
func (c *Calls) Running() int {
	ids := make(map[CallID]bool)
	for s := range c.sides {
		ids[s.call] = true
	}
	return len(ids)
}

// Of lists a user's calls.
func (c *Calls) Of(user identity.UserID) []Call {
	var out []Call
	for s, call := range c.sides {
		if s.user == user {
			out = append(out, *call)
		}
	}
	slices.SortFunc(out, func(a, b Call) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return out
}

// Get returns a user's side of a call.
func (c *Calls) Get(user identity.UserID, id CallID) (Call, error) {
	call, ok := c.sides[side{user, id}]
	if !ok {
		return Call{}, ErrNotFound
	}
	return *call, nil
}

func (c *Calls) busy(user identity.UserID) bool {
	for s := range c.sides {
		if s.user == user {
			return true
		}
	}
	return c.Engaged != nil && c.Engaged(user)
}

// All lists every call side, in no particular order.
func (c *Calls) All() (out []Call) {
	for _, call := range c.sides {
		out = append(out, *call)
	}
	return out
}

// Reach records whether a route to the other side's node can carry voice. An accepted call
// survives for LostTime without such a route.
func (c *Calls) Reach(now time.Time, user identity.UserID, id CallID, reachable bool) (effects []Effect) {
	call, ok := c.sides[side{user, id}]
	if !ok || call.State != StateAccepted || call.Away == !reachable {
		return nil
	}
	call.Away, call.awaySince = !reachable, now
	if reachable {
		call.awaySince = time.Time{}
	}
	return []Effect{{Call: *call}}
}

// randomFits reports whether one end's random bytes have the right size or are omitted.
func randomFits(b []byte) bool { return len(b) == 0 || len(b) == RandomSize }

var errRandom = fmt.Errorf("media: random bytes are left out, or %d: %w", RandomSize, ErrInvalid)

// Start begins a call. The caller first sends only commit, a hash of its key, and reveals the
// key after the answer. The hash covers the call ID, so the caller chooses id. If id is zero,
// Start picks a random one.
func (c *Calls) Start(now time.Time, user identity.UserID, in identity.Conversation, id CallID, commit, random []byte) (Effect, error) {
	switch {
	case in.Kind != identity.Direct:
		return Effect{}, ErrOnePerson
	case in == identity.With(user) || in.IsZero():
		return Effect{}, fmt.Errorf("media: a call is with somebody else: %w", ErrInvalid)
	case len(commit) != CommitSize:
		return Effect{}, fmt.Errorf("media: a commitment has %d bytes: %w", CommitSize, ErrInvalid)
	case !randomFits(random):
		return Effect{}, errRandom
	case c.busy(user):
		return Effect{}, ErrBusy
	case len(c.sides) >= MaxCalls:
		return Effect{}, ErrFull
	}
	if id == (CallID{}) {
		rand.Read(id[:]) // never fails: crypto/rand
	}
	for s := range c.sides {
		if s.call == id {
			return Effect{}, fmt.Errorf("media: that call id is taken: %w", ErrInvalid)
		}
	}
	call := &Call{ID: id, User: user, In: in, Peer: in.User(), Outgoing: true, Node: c.self, State: StateCalling, Began: now, Commit: bytes.Clone(commit)}
	c.sides[side{user, id}] = call
	return Effect{Call: *call, Send: &Signal{Call: id, Kind: KindInvite, Node: c.self, Commit: call.Commit, Random: bytes.Clone(random)}}, nil
}

// Answer accepts a ringing call. The first of the user's browsers to answer wins, and the others
// get ErrState.
func (c *Calls) Answer(now time.Time, user identity.UserID, id CallID, key, random []byte) (Effect, error) {
	call, ok := c.sides[side{user, id}]
	switch {
	case !ok:
		return Effect{}, ErrNotFound
	case len(key) != KeySize:
		return Effect{}, fmt.Errorf("media: a key has %d bytes: %w", KeySize, ErrInvalid)
	case !randomFits(random):
		return Effect{}, errRandom
	case call.Outgoing || call.State != StateRinging:
		return Effect{}, ErrState
	}
	call.State, call.Accepted = StateAccepted, now
	return Effect{Call: *call, Send: &Signal{Call: id, Kind: KindAnswer, Key: bytes.Clone(key), Random: bytes.Clone(random)}}, nil
}

// Reveal sends the caller's public key, after the callee has answered.
func (c *Calls) Reveal(user identity.UserID, id CallID, key []byte) (Effect, error) {
	call, ok := c.sides[side{user, id}]
	switch {
	case !ok:
		return Effect{}, ErrNotFound
	case len(key) != KeySize:
		return Effect{}, fmt.Errorf("media: a key has %d bytes: %w", KeySize, ErrInvalid)
	case !call.Outgoing || call.State != StateAccepted || call.Ready:
		return Effect{}, ErrState
	}
	call.Ready = true
	return Effect{Call: *call, Send: &Signal{Call: id, Kind: KindReveal, Key: bytes.Clone(key)}}, nil
}

// Connected records that a side's media is flowing. It returns true only the first time.
func (c *Calls) Connected(user identity.UserID, id CallID) (Effect, bool) {
	call, ok := c.sides[side{user, id}]
	if !ok || call.State != StateAccepted {
		return Effect{}, false
	}
	first := !call.Flowing
	call.Flowing, call.mediaDeadline = true, time.Time{}
	return Effect{Call: *call}, first
}

// Lost records that a side's media has stopped. If closed is set, the client closed its
// connection. A client does that when it hangs up, possibly before its request to end the call
// arrives, so the call continues for LeftTime. A connection that broke gets LostTime, in which
// the client can reconnect from another network.
func (c *Calls) Lost(now time.Time, user identity.UserID, id CallID, closed bool) {
	call, ok := c.sides[side{user, id}]
	if !ok {
		return
	}
	end := now.Add(LostTime)
	if closed {
		end = now.Add(LeftTime)
	}
	if call.mediaDeadline.IsZero() || end.Before(call.mediaDeadline) {
		call.mediaDeadline = end
	}
}

// End ends a call from this side. A ringing incoming call is declined, an unanswered outgoing call
// is cancelled, and any other call is over. Pass ReasonHangup if the user ended the call.
func (c *Calls) End(now time.Time, user identity.UserID, id CallID, reason Reason) (Effect, error) {
	call, ok := c.sides[side{user, id}]
	if !ok {
		return Effect{}, ErrNotFound
	}
	if reason == ReasonHangup && !call.Outgoing && call.State == StateRinging {
		reason = ReasonDeclined
	}
	return c.finish(now, call, endState(call, reason, true), reason, true), nil
}

// EndAll ends all calls of a user, with ReasonLeft.
func (c *Calls) EndAll(now time.Time, user identity.UserID) (effects []Effect) {
	for _, call := range c.Of(user) {
		if e, err := c.End(now, user, call.ID, ReasonLeft); err == nil {
			effects = append(effects, e)
		}
	}
	return effects
}

// endState returns the final state of a call that ends for the given reason. endedHere is true
// if this side ended the call.
func endState(call *Call, reason Reason, endedHere bool) State {
	switch {
	case call.State == StateAccepted && (reason == ReasonLost || reason == ReasonKeys),
		(call.Outgoing || call.State == StateAccepted) && (reason == ReasonNoLink || reason == ReasonPolicy):
		return StateFailed
	case call.State == StateAccepted:
		return StateEnded
	case reason == ReasonDeclined || reason == ReasonBusy:
		return StateDeclined
	case reason == ReasonTimeout:
		return StateMissed
	case endedHere == call.Outgoing:
		return StateCancelled // the caller gave up
	}
	return StateMissed // the callee went away
}

// finish removes a side and returns the effect of its end.
func (c *Calls) finish(now time.Time, call *Call, st State, reason Reason, signalPeer bool) Effect {
	delete(c.sides, side{call.User, call.ID})
	call.State = st
	call.Reason = reason
	call.Over = now
	e := Effect{Call: *call}
	if signalPeer {
		e.Send = &Signal{Call: call.ID, Kind: KindEnd, Reason: reason}
	}
	if call.Outgoing {
		e.Record = &Record{Call: call.ID, Status: call.status(), Began: call.Began, Duration: call.Duration()}
	}
	return e
}

// status returns the outcome of the call from the caller's point of view.
func (c *Call) status() Status {
	switch {
	case !c.Accepted.IsZero():
		return StatusCompleted
	case c.State == StateDeclined:
		return StatusDeclined
	case c.State == StateCancelled:
		return StatusCancelled
	}
	return StatusMissed
}

// Take processes a signal that user received in a conversation. A signal that does not fit the
// call's state is late or forged, and is ignored.
func (c *Calls) Take(now time.Time, user identity.UserID, in identity.Conversation, s Signal) (effects []Effect) {
	if s.Kind == KindInvite {
		return c.handleInvite(now, user, in, s)
	}
	call, ok := c.sides[side{user, s.Call}]
	if !ok || call.In != in {
		return nil
	}
	switch {
	case s.Kind == KindRing && call.Outgoing && call.State == StateCalling:
		call.State = StateRinging
	case s.Kind == KindAnswer && call.Outgoing && call.State != StateAccepted && len(s.Key) == KeySize && randomFits(s.Random):
		call.State = StateAccepted
		call.Accepted = now
		call.PeerKey = bytes.Clone(s.Key)
		call.PeerRandom = bytes.Clone(s.Random)
	case s.Kind == KindReveal && !call.Outgoing && call.State == StateAccepted && call.PeerKey == nil && len(s.Key) == KeySize:
		call.PeerKey, call.Ready = bytes.Clone(s.Key), true
	case s.Kind == KindReveal && !call.Outgoing && call.State == StateRinging && len(s.Key) == KeySize:
		return []Effect{c.finish(now, call, StateEnded, ReasonAnswered, false)}
	case s.Kind == KindEnd && call.Outgoing && call.State == StateAccepted && (s.Reason == ReasonDeclined || s.Reason == ReasonBusy || s.Reason == ReasonTimeout):
		return nil // sent by a device of the callee other than the one that answered
	case s.Kind == KindEnd:
		return []Effect{c.finish(now, call, endState(call, s.Reason, false), s.Reason, false)}
	default:
		return nil
	}
	return []Effect{{Call: *call}}
}

// handleInvite starts an incoming call ringing. It declines the call if the user is busy or the
// node is full.
func (c *Calls) handleInvite(now time.Time, user identity.UserID, in identity.Conversation, s Signal) []Effect {
	_, again := c.sides[side{user, s.Call}]
	switch {
	case again, in.Kind != identity.Direct, in == identity.With(user), len(s.Commit) != CommitSize, !randomFits(s.Random), s.Node.IsZero():
		return nil
	case c.busy(user), len(c.sides) >= MaxCalls:
		refused := Call{ID: s.Call, User: user, In: in, Peer: in.User(), State: StateDeclined, Reason: ReasonBusy, Began: now, Over: now}
		return []Effect{{Call: refused, Send: &Signal{Call: s.Call, Kind: KindEnd, Reason: ReasonBusy}}}
	}
	call := &Call{ID: s.Call, User: user, In: in, Peer: in.User(), Node: s.Node, State: StateRinging, Began: now, Commit: bytes.Clone(s.Commit), PeerRandom: bytes.Clone(s.Random)}
	c.sides[side{user, s.Call}] = call
	return []Effect{{Call: *call, Send: &Signal{Call: s.Call, Kind: KindRing}}}
}

// Tick ends the calls whose timeouts have expired.
func (c *Calls) Tick(now time.Time) (effects []Effect) {
	for _, call := range c.sides {
		switch {
		case call.State != StateAccepted && now.Sub(call.Began) >= RingTime:
			effects = append(effects, c.finish(now, call, StateMissed, ReasonTimeout, true))
		case call.State == StateAccepted && !call.Flowing && now.Sub(call.Accepted) >= SetupTime:
			effects = append(effects, c.finish(now, call, StateFailed, ReasonLost, true))
		case call.Away && now.Sub(call.awaySince) >= LostTime:
			effects = append(effects, c.finish(now, call, StateFailed, ReasonNoLink, true))
		case !call.mediaDeadline.IsZero() && !now.Before(call.mediaDeadline):
			effects = append(effects, c.finish(now, call, StateFailed, ReasonLost, true))
		}
	}
	return effects
}
