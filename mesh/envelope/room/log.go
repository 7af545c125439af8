package room

import (
	"bytes"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// A Signer identifies the owner of the key that signed an operation.
type Signer struct {
	Key   identity.PublicKey
	User  identity.UserID
	Admin bool // the key belongs to a network admin, not to a user
}

// A Log holds the operations (signed changes) of one room, as a graph. Each operation names as
// its parents the latest operations that its issuer knew, and is said to build on them. A Log
// is not safe for concurrent use.
type Log struct {
	network identity.NetworkID
	id      envelope.ConversationID
	signer  func(identity.DeviceID) (Signer, bool)

	ops      []*op // in the order accepted, parents first
	held     map[Hash]*op
	grants   map[identity.UserID][]*op // the operations that give each user a role
	removals map[identity.UserID][]*op // the operations that take a role from each user
	weights  map[identity.UserID]int   // quota used by each author
	weight   int                       // quota used in total
	waiting  waiting
}

// NewLog returns an empty log for a room. The function "signer" looks up the owner of a
// device's key. That function must also know expired and revoked keys, because their earlier
// operations still count.
func NewLog(network identity.NetworkID, id envelope.ConversationID, signer func(identity.DeviceID) (Signer, bool)) *Log {
	return &Log{
		network: network, id: id, signer: signer, held: map[Hash]*op{}, grants: map[identity.UserID][]*op{},
		removals: map[identity.UserID][]*op{}, weights: map[identity.UserID]int{}, waiting: newWaiting(),
	}
}

// Of returns the ID of the room to which an operation belongs. The ID is the hash of the room's
// first operation, so a room cannot have two first operations.
func Of(s envelope.SignedOp) envelope.ConversationID {
	if s.Kind == envelope.OpCreate {
		return envelope.ConversationID(s.Hash[:16])
	}
	return s.Conversation
}

// ChangeOf decodes an operation's change, without verifying its signature or authorisation.
func ChangeOf(s envelope.SignedOp) (Change, error) {
	c, _, err := parseBody(s.Kind, s.Body)
	return c, err
}

// Add adds an encoded envelope.SignedOp. A duplicate changes nothing. An operation with missing
// parents waits for them; see Missing.
//
// After envelope.ErrUnknownSender or envelope.ErrUnsupported, keep the operation and retry
// later. After any other error, drop it. One that was refused with ErrFlood is accepted later
// if Missing lists it.
func (l *Log) Add(raw []byte) error {
	s, err := envelope.ParseSignedOp(l.network, raw)
	if err != nil {
		return err
	}
	if l.held[s.Hash] != nil || l.waiting.ops[s.Hash] != nil {
		return nil
	}
	if Of(s) != l.id {
		return refuse(envelope.ErrForged, "an operation of another room")
	}
	who, known := l.signer(s.Issuer)
	if !known {
		return &envelope.UnknownDevice{Device: s.Issuer}
	}
	o, err := newOp(s, who)
	if err != nil {
		return err
	}
	if l.unwanted(o) { // checked before the signature, which is more expensive
		return errFlood
	}
	if !s.SignedBy(who.Key) {
		return refuse(envelope.ErrForged, "signature of an operation")
	}
	if missing := l.missingParents(o); len(missing) > 0 {
		l.waiting.add(o, missing)
		return nil
	}
	if err := l.link(o); err != nil {
		return err
	}
	l.linkWaiting(o)
	return nil
}

var errFlood = refuse(ErrFlood, "over %d operations", userWeight)

func newOp(s envelope.SignedOp, who Signer) (*op, error) {
	c, grant, err := parseBody(s.Kind, s.Body)
	if err != nil {
		return nil, err
	}
	o := &op{Change: c, hash: s.Hash, raw: s.Raw, sent: s.Sent, device: s.Issuer, author: who.User, admin: who.Admin, parentHashes: s.Parents, grantHash: grant}
	if o.admin {
		o.author = identity.UserID(s.Issuer)
	}
	first := c.Kind == envelope.OpCreate
	switch {
	case first != (len(o.parentHashes) == 0) || first != s.Conversation.IsZero() || (first || o.admin) != (grant == Hash{}):
		return nil, malformed("parents, room or grant do not fit kind %d", c.Kind)
	case len(slices.Compact(sorted(o.parentHashes))) != len(o.parentHashes):
		return nil, malformed("a parent twice")
	case c.handsOver() && c.Users[0] == o.author:
		return nil, malformed("a room handed to its owner")
	case o.admin && !c.handsOver():
		return nil, refuse(envelope.ErrForged, "an admin names an owner and nothing else")
	}
	return o, nil
}

func sorted(hs []Hash) []Hash {
	return slices.SortedFunc(slices.Values(hs), func(a, b Hash) int { return bytes.Compare(a[:], b[:]) })
}

// floods reports whether a user has exceeded the quota of operations. The log keeps the
// operation that crossed the limit, so that every replica that receives that operation reaches
// the same result.
func (l *Log) floods(u identity.UserID) bool { return l.weights[u] > userWeight }

// unwanted reports whether to refuse an operation because its author is over the quota. The
// operation is still wanted if a waiting operation of a user within the quota builds on it.
// That exception is needed because replicas hold different parts of an author's excess
// operations, and other users may already have built on any part.
func (l *Log) unwanted(o *op) bool {
	return l.floods(o.author) && !l.waiting.awaits(o.hash, func(w *op) bool { return !l.floods(w.author) })
}

// missingParents returns the parents of o that the log lacks.
func (l *Log) missingParents(o *op) []Hash {
	return slices.DeleteFunc(slices.Clone(o.parentHashes), func(h Hash) bool { return l.held[h] != nil })
}

// link accepts an operation whose parents are present. An operation cites a grant: the earlier
// operation that gave its author a role. link requires that this role is high enough for the
// change. Judge decides whether the role had been taken away by then.
func (l *Log) link(o *op) error {
	if l.weight+o.weight() > roomWeight {
		return refuse(ErrWorn, "over %d operations", roomWeight)
	}
	for _, h := range o.parentHashes {
		p := l.held[h]
		o.parents = append(o.parents, p)
		o.depth = max(o.depth, p.depth+1)
	}
	o.past, o.origin = pastOf(o.parents), o
	if o.grantHash != (Hash{}) {
		need, possible := o.needs(l.ops[0].Group)
		g := l.held[o.grantHash]
		if !possible || g == nil || !o.follows(g) || g.gives(o.author) < need {
			return refuse(envelope.ErrForged, "an operation that its issuer has no right to")
		}
		o.grant = g
		o.need = need
		o.origin = g.origin
	}
	o.index = len(l.ops)
	l.ops = append(l.ops, o)
	l.held[o.hash] = o
	l.weights[o.author] += o.weight()
	l.weight += o.weight()
	for _, p := range o.parents {
		p.children = append(p.children, o)
	}
	list := l.grants
	if o.removes() {
		list = l.removals
	}
	for _, u := range o.targets() {
		list[u] = append(list[u], o)
	}
	return nil
}

// linkWaiting links the operations that were waiting for o, transitively.
func (l *Log) linkWaiting(o *op) {
	for next := []*op{o}; len(next) > 0; next = next[1:] {
		for _, w := range l.waiting.release(next[0].hash, func(w *op) bool { return len(l.missingParents(w)) == 0 }) {
			if !l.unwanted(w) && l.link(w) == nil {
				next = append(next, w)
			}
		}
	}
}

// Missing lists the absent operations for which others wait. The caller should request them.
func (l *Log) Missing() []Hash { return sorted(l.waiting.missing()) }

// Get returns an operation's encoding, or nil if the log does not hold it.
func (l *Log) Get(h Hash) []byte {
	if o := l.held[h]; o != nil {
		return o.raw
	}
	return nil
}

// All returns the encoded operations, which reproduce this log when added in this order. The
// newest comes first. Add accepts an operation beyond its author's quota only if a later one is
// already waiting for it, and this order ensures that.
func (l *Log) All() (raws [][]byte) {
	for _, o := range slices.Backward(l.ops) {
		raws = append(raws, o.raw)
	}
	return raws
}
