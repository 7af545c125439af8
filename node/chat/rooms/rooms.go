// Package rooms manages one user's groups and rooms: their operations, which members have
// received each, and whose messages are accepted.
//
// Package room validates operations. Here they are made, stored, and carried in encrypted
// messages of the room itself. mesh/envelope/ENVELOPE.md, section 13, has the rules.
package rooms

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/standing"
)

// Rooms are those of one user. The session's lock guards them.
type Rooms struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	stamps *history.Stamps
	people *epochs.People
	board  *epochs.Board
	arch   *epochs.Archive
	epochs *epochs.Epochs

	chain    identity.Chain // of this device
	kept     map[envelope.ConversationID]*replica
	arriving []*replica // whose operations have not named this user yet; in memory only
	defaults defaults
	requests requests
	guests   []guest
	wants    map[want]wanted
	pauses   map[pause]paused
	tried    map[identity.UserID]int // operations of this minute in news that has to wait, by sender
	changed  bool

	witnesses witnesses

	Tell func(chat.Update) // the user's screens
}

// Build returns the rooms of a user, to be loaded. It reports their changes to notify.
func Build(own history.Owner, below epochs.Parts, notify func(chat.Update)) *Rooms {
	rs := &Rooms{
		Owner: own, hist: below.Hist, recs: below.Recs, stamps: below.Stamps, people: below.People, board: below.Board, arch: below.Arch,
		epochs: below.Epochs, kept: map[envelope.ConversationID]*replica{}, wants: map[want]wanted{}, pauses: map[pause]paused{},
		tried: map[identity.UserID]int{}, Tell: notify,
		defaults:  defaults{Owner: own, hist: below.Hist, recs: below.Recs, arch: below.Arch},
		requests:  requests{hist: below.Hist, recs: below.Recs},
		witnesses: witnesses{Owner: own, recs: below.Recs, epochs: below.Epochs},
	}
	below.Hist.OnShut(func() {
		clear(rs.kept)
		clear(rs.witnesses.kept)
		rs.arriving, rs.defaults.rooms, rs.requests.kept = nil, nil, nil
	})
	return rs
}

// A replica is what this device has of one room.
type replica struct {
	id      envelope.ConversationID
	log     *room.Log
	ops     []heldOp // in the order in which they were taken, which Given counts in
	signers map[identity.DeviceID]identity.Chain
	offered map[identity.DeviceID]identity.Chain // by the news that is being taken
	state

	now    *room.Room // nil until the first operation is here
	facts  room.Facts // that now was judged by
	stored int        // of ops
	said   [16]said   // read as needed
	lost   loss
	asked  map[identity.UserID]uint32 // after a restore, with their incarnation then

	questions map[identity.UserID][]room.Hash // the tips of members who could not be answered yet
	unserved  int64                           // since when a member's device has been sent nothing, s of Clock.Elapsed
	quiet     int64                           // since when nothing has changed, s of Clock.Elapsed
}

type heldOp struct {
	room.Held
	learnt int64 // s of Clock.Elapsed
	timely bool  // it came while its key was valid
}

// maxSigners bounds the chains that news can make a replica remember.
const maxSigners = 1024

func (rs *Rooms) newReplica(id envelope.ConversationID) *replica {
	r := &replica{id: id, signers: map[identity.DeviceID]identity.Chain{}, asked: map[identity.UserID]uint32{}, quiet: rs.Elapsed(), state: state{}.clone()}
	r.log = room.NewLog(rs.Cfg.Network, id, func(d identity.DeviceID) (room.Signer, bool) {
		chain := rs.signer(r, d)
		if chain == nil {
			return room.Signer{}, false
		}
		r.signers[d] = chain
		return room.Signer{Key: chain.Leaf().Key, User: chain.Leaf().UserID(), Admin: isAdmin(chain)}, true
	})
	return r
}

// signer returns the chain of a device, whether it still counts or not.
func (rs *Rooms) signer(r *replica, d identity.DeviceID) identity.Chain {
	if chain := r.signers[d]; chain != nil {
		return chain
	}
	if d == rs.Device {
		return rs.chain
	}
	if known, ok := rs.Cfg.Roster.Device(d); ok {
		return known.Chain
	}
	if _, chain := rs.epochs.Standing.Of(d); chain != nil {
		return chain
	}
	if chain := r.offered[d]; chain != nil && len(r.signers) < maxSigners && rs.Cfg.Roster.Authentic(chain) {
		return chain
	}
	return nil
}

func (r *replica) in() identity.Conversation {
	return identity.Conversation{Kind: chat.KindRoom, ID: r.id}
}

// of returns the replica of a conversation, nil if that is no room of this user.
func (rs *Rooms) of(c identity.Conversation) *replica {
	if c.Kind != chat.KindRoom {
		return nil
	}
	return rs.kept[c.ID]
}

// Inside tells whether the user is a member of a room that goes on.
func (rs *Rooms) Inside(c identity.Conversation) bool {
	if d := rs.defaults.of(c); d != nil {
		return d.open(rs.User)
	}
	r := rs.of(c)
	return r != nil && rs.inside(r) && !r.now.Deleted
}

func (rs *Rooms) inside(r *replica) bool { return r.now.Role(rs.User) != room.Outside }

// judge looks at a room anew if it has new operations or the network says something
// else, and reports whether it did.
func (rs *Rooms) judge(r *replica) bool {
	fresh := r.log.After(len(r.ops))
	for _, o := range fresh {
		_, valid := rs.epochs.LookupDevice(o.Issuer)
		st, _ := rs.epochs.Standing.Of(o.Issuer)
		r.ops = append(r.ops, heldOp{o, rs.Elapsed(), valid || st == standing.InTime})
	}
	f := rs.factsOf(r)
	if len(fresh) == 0 && r.now != nil && maps.Equal(f.Ended, r.facts.Ended) && maps.Equal(f.Revoked, r.facts.Revoked) {
		return false
	}
	before := r.now
	r.now, r.facts, r.quiet = r.log.Judge(f), f, rs.Elapsed()
	if r.now == nil {
		return false
	}
	rs.noteExits(r, before)
	return true
}

// factsOf counts every key as revoked whose messages are not believed now. A
// certificate that has ended must not go on changing rooms.
func (rs *Rooms) factsOf(r *replica) room.Facts {
	f := room.Facts{Ended: map[identity.UserID]bool{}, Revoked: map[identity.DeviceID]bool{}, Timely: map[room.Hash]bool{}}
	for u := range r.log.Users() {
		if rs.Cfg.Roster.Revoked(u) {
			f.Ended[u] = true
		}
	}
	for d, chain := range r.signers {
		_, valid := rs.epochs.LookupDevice(d)
		if isAdmin(chain) {
			valid = !adminEnded(rs, chain)
		}
		if !valid && d != rs.Device {
			f.Revoked[d] = true
		}
	}
	for _, o := range r.ops {
		if o.timely && f.Revoked[o.Issuer] {
			f.Timely[o.Hash] = true
		}
	}
	return f
}

// tell notes that a room is not what it was.
func (rs *Rooms) tell(r *replica) { tell(rs, r.in()) }

func tell(rs *Rooms, c identity.Conversation) {
	rs.changed = true
	if !rs.arch.Archives() {
		rs.Tell(chat.Update{Kind: chat.UpdateRoom, Room: c})
	}
}

// enlist puts a room among the user's conversations.
func enlist(rs *Rooms, t *history.Tx, in identity.Conversation) {
	if rs.hist.Convs[rs.hist.ConvOf(in)] == nil && !rs.arch.Archives() {
		_, c := rs.hist.Conv(t, in)
		c.AtMS, c.At = rs.NowMS(), rs.Cfg.Clock.Elapsed().Milliseconds()
		t.Then(func() { rs.Tell(chat.Update{Kind: chat.UpdateRoom, Room: in}) }) // only now it has a row
	}
}

// Changed reports whether a room has changed since the last call.
func (rs *Rooms) Changed() (changed bool) {
	changed, rs.changed = rs.changed, false
	return changed
}

// Name implements chat.Group.
func (rs *Rooms) Name(c identity.Conversation) string {
	if r := rs.of(c); r != nil {
		return r.now.Title
	}
	if d := rs.defaults.of(c); d != nil {
		return d.Title
	}
	if q, ok := rs.requests.of(c); ok {
		return q.Title
	}
	return c.String()
}

// Members implements chat.Group. Who is outside has nobody to seal for, once the
// others have been told.
func (rs *Rooms) Members(c identity.Conversation) (out []identity.UserID) {
	if d := rs.defaults.of(c); d != nil && d.open(rs.User) {
		return slices.Clone(d.Members)
	}
	r := rs.of(c)
	if r == nil || !rs.inside(r) && !r.Owed {
		return nil
	}
	for _, s := range r.now.Members {
		out = append(out, s.User)
	}
	return out
}

// Timers returns how long a message to a conversation lives and burns, given what its
// writer has chosen: the shorter of that and the room's.
func (rs *Rooms) Timers(c identity.Conversation, ttl, burn int64) (int64, int64) {
	r := rs.of(c)
	if r == nil {
		return ttl, burn
	}
	if most := int64(r.now.Lifetime); most > 0 {
		ttl = min(ttl, max(most, int64(chat.MinTTL/time.Second)))
	}
	if most := int64(r.now.Burn); most > 0 && (burn == 0 || burn > most) {
		burn = most
	}
	return ttl, burn
}

// sorted returns the rooms in the order of their ids.
func (rs *Rooms) sorted() []*replica {
	return slices.SortedFunc(maps.Values(rs.kept), func(a, b *replica) int { return a.in().Compare(b.in()) })
}
