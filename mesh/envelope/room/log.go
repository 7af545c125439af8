package room

import (
	"bytes"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// A Signer is whose key has signed an operation.
type Signer struct {
	Key   identity.PublicKey
	User  identity.UserID
	Admin bool // the key is that of an admin of the network, and of no user
}

// A Log holds the operations of one room. It is not safe for concurrent use.
type Log struct {
	network identity.NetworkID
	id      envelope.ConversationID
	signer  func(identity.DeviceID) (Signer, bool)

	ops      []*op // by index
	held     map[Hash]*op
	grants   map[identity.UserID][]*op // that give a user a role
	removals map[identity.UserID][]*op // that take one
	weights  map[identity.UserID]int
	weight   int
	waiting  waiting
}

// NewLog returns the empty log of a room. signer tells whose key has an id. It must
// know keys that have ended or were revoked, too: what they did before still counts.
func NewLog(network identity.NetworkID, id envelope.ConversationID, signer func(identity.DeviceID) (Signer, bool)) *Log {
	return &Log{
		network: network, id: id, signer: signer, held: map[Hash]*op{}, grants: map[identity.UserID][]*op{},
		removals: map[identity.UserID][]*op{}, weights: map[identity.UserID]int{}, waiting: newWaiting(),
	}
}

// Of returns the room that an operation belongs to. A room is named by the hash of
// its first operation, so that it cannot have two.
func Of(s envelope.SignedOp) envelope.ConversationID {
	if s.Kind == envelope.OpCreate {
		return envelope.ConversationID(s.Hash[:16])
	}
	return s.Conversation
}

// ChangeOf returns what an operation says. Nothing of it is verified.
func ChangeOf(s envelope.SignedOp) (Change, error) {
	c, _, err := parseBody(s.Kind, s.Body)
	return c, err
}

// Add takes an encoded envelope.SignedOp. One that it has already changes nothing.
// One whose parents are not all here waits for them: see Missing.
//
// ErrUnknownSender and ErrUnsupported of package envelope: keep it, and try again.
// ErrFlood: drop it; it is taken when Missing names it. All others: drop it.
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
	if l.unwanted(o) { // before the signature, which costs more
		return errFlood
	}
	if !s.SignedBy(who.Key) {
		return refuse(envelope.ErrForged, "signature of an operation")
	}
	if missing := l.lacks(o); len(missing) > 0 {
		l.waiting.add(o, missing)
		return nil
	}
	if err := l.link(o); err != nil {
		return err
	}
	l.wake(o)
	return nil
}

var errFlood = refuse(ErrFlood, "over %d operations", userWeight)

func newOp(s envelope.SignedOp, who Signer) (*op, error) {
	c, grant, err := parseBody(s.Kind, s.Body)
	if err != nil {
		return nil, err
	}
	o := &op{Change: c, hash: s.Hash, raw: s.Raw, sent: s.Sent, device: s.Issuer, author: who.User, admin: who.Admin, after: s.Parents, by: grant}
	if o.admin {
		o.author = identity.UserID(s.Issuer)
	}
	first := c.Kind == envelope.OpCreate
	switch {
	case first != (len(o.after) == 0) || first != s.Conversation.IsZero() || (first || o.admin) != (grant == Hash{}):
		return nil, malformed("parents, room or grant do not fit kind %d", c.Kind)
	case len(slices.Compact(sorted(o.after))) != len(o.after):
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

// floods reports whether a user has made more operations than anybody may. The log
// holds the one that went over, so all who were given them know.
func (l *Log) floods(u identity.UserID) bool { return l.weights[u] > userWeight }

// unwanted reports whether an operation is part of a flood, and nobody else's builds
// on it. Replicas hold different parts of a flood, and each may have built on its own.
func (l *Log) unwanted(o *op) bool {
	return l.floods(o.author) && !l.waiting.awaits(o.hash, func(w *op) bool { return !l.floods(w.author) })
}

func (l *Log) lacks(o *op) []Hash {
	return slices.DeleteFunc(slices.Clone(o.after), func(h Hash) bool { return l.held[h] != nil })
}

// link takes an operation whose parents are here, if its author ever had the right to
// make it. Whether the right had been taken away by then, Judge says.
func (l *Log) link(o *op) error {
	if l.weight+o.weight() > roomWeight {
		return refuse(ErrWorn, "over %d operations", roomWeight)
	}
	for _, h := range o.after {
		p := l.held[h]
		o.parents, o.depth = append(o.parents, p), max(o.depth, p.depth+1)
	}
	o.past, o.origin = pastOf(o.parents), o
	if o.by != (Hash{}) {
		need, possible := o.needs(l.ops[0].Group)
		g := l.held[o.by]
		if !possible || g == nil || !o.follows(g) || g.gives(o.author) < need {
			return refuse(envelope.ErrForged, "an operation that its issuer has no right to")
		}
		o.grant, o.need, o.origin = g, need, g.origin
	}
	o.index = len(l.ops)
	l.ops, l.held[o.hash] = append(l.ops, o), o
	l.weights[o.author] += o.weight()
	l.weight += o.weight()
	for _, p := range o.parents {
		p.children = append(p.children, o)
	}
	list := l.grants
	if o.removes() {
		list = l.removals
	}
	for _, u := range o.about() {
		list[u] = append(list[u], o)
	}
	return nil
}

// wake links what has waited for an operation, and what has waited for that.
func (l *Log) wake(o *op) {
	for next := []*op{o}; len(next) > 0; next = next[1:] {
		for _, w := range l.waiting.release(next[0].hash, func(w *op) bool { return len(l.lacks(w)) == 0 }) {
			if !l.unwanted(w) && l.link(w) == nil {
				next = append(next, w)
			}
		}
	}
}

// Missing lists the operations that others wait for, to be asked for.
func (l *Log) Missing() []Hash { return sorted(l.waiting.missing()) }

// Get returns an operation as it was added, nil if the log does not hold it.
func (l *Log) Get(h Hash) []byte {
	if o := l.held[h]; o != nil {
		return o.raw
	}
	return nil
}

// All returns what makes a new log equal to this one when it is added in this order.
// The newest comes first, so that a flood's part that others built on is waited for.
func (l *Log) All() (raws [][]byte) {
	for _, o := range slices.Backward(l.ops) {
		raws = append(raws, o.raw)
	}
	return raws
}
