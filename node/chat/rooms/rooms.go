// Package rooms manages one user's groups and rooms: their operations, which members have received
// each, and whose messages are accepted.
//
// A room's membership is a replicated log of signed operations, which package mesh/envelope/room
// validates. This package creates and stores the operations, and distributes them in encrypted
// control messages called "news". News also carries the sender's "tips", the heads of its operation
// graph, from which a recipient detects missing operations. mesh/envelope/room/ROOMS.md and section
// 13 of mesh/envelope/ENVELOPE.md have the rules.
//
// Start with [Build] and [Rooms.Load]. [Rooms.Create] and [Rooms.Change] make local changes,
// [Rooms.Take] processes received news, and [Rooms.Admit] decides whether a message is accepted.
// The session calls [Rooms.Look] after changes and [Rooms.Minute] periodically.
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

// Rooms holds the groups and rooms of one user. The session's lock guards it.
type Rooms struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	stamps *history.Stamps
	people *epochs.People
	board  *epochs.Board
	arch   *epochs.Archive
	epochs *epochs.Epochs

	chain          identity.Chain // this device's certificate chain
	replicas       map[envelope.ConversationID]*replica
	arriving       []*replica // rooms whose operations do not name this user yet; in memory only
	defaults       defaults
	requests       requests
	outsiderEpochs []outsiderEpoch
	missing        map[missingKey]missingState // rooms for which messages are waiting for operations
	replies        map[replyKey]lastReply      // recent reminders and answers, for rate limiting
	triedOps       map[identity.UserID]int     // by sender: operations checked this minute in news that had to wait
	changed        bool                        // see Changed

	witnesses witnesses

	Tell func(chat.Update) // notifies the user's browsers
}

// Build returns the rooms of a user. Call Load before using them. Changes are reported to notify.
func Build(own history.Owner, below epochs.Parts, notify func(chat.Update)) *Rooms {
	rs := &Rooms{
		Owner: own, hist: below.Hist, recs: below.Recs, stamps: below.Stamps, people: below.People, board: below.Board, arch: below.Arch,
		epochs: below.Epochs, replicas: map[envelope.ConversationID]*replica{}, missing: map[missingKey]missingState{}, replies: map[replyKey]lastReply{},
		triedOps: map[identity.UserID]int{}, Tell: notify,
		defaults:  defaults{Owner: own, hist: below.Hist, recs: below.Recs, arch: below.Arch},
		requests:  requests{hist: below.Hist, recs: below.Recs},
		witnesses: witnesses{Owner: own, recs: below.Recs, epochs: below.Epochs},
	}
	below.Hist.OnShut(func() {
		clear(rs.replicas)
		clear(rs.witnesses.kept)
		rs.arriving = nil
		rs.defaults.rooms = nil
		rs.requests.kept = nil
	})
	return rs
}

// A replica is this device's copy of one room.
type replica struct {
	id      envelope.ConversationID
	log     *room.Log
	ops     []heldOp                             // in order of arrival; state.Given counts the operations sent to a device in this order
	signers map[identity.DeviceID]identity.Chain // certificate chains of the devices that issued operations
	offered map[identity.DeviceID]identity.Chain // chains included in the news that is being processed
	state

	current       *room.Room                 // the evaluated room; nil until the create operation has arrived
	facts         room.Facts                 // the facts with which current was evaluated
	stored        int                        // number of ops that are on disk
	knownRemovals [16]removalShard           // loaded on demand; see known.go
	lost          loss                       // operations that are missing from the disk
	asked         map[identity.UserID]uint32 // members asked for operations after a restore, with their epochs.People.Incarnation at that time

	questions     map[identity.UserID][]room.Hash // tips of the members whose requests could not be answered yet
	unservedSince int64                           // since when a member's device has been sent no operations, s of Clock.Elapsed
	lastChange    int64                           // when current was last evaluated, s of Clock.Elapsed
}

// A heldOp is an operation with the circumstances of its arrival at this device.
type heldOp struct {
	room.Held
	learnt int64 // arrival time, s of Clock.Elapsed
	timely bool  // it arrived while its issuer's key was valid
}

// maxSigners limits the certificate chains that received news can add to a replica.
const maxSigners = 1024

func (rs *Rooms) newReplica(id envelope.ConversationID) *replica {
	r := &replica{id: id, signers: map[identity.DeviceID]identity.Chain{}, asked: map[identity.UserID]uint32{}, lastChange: rs.Elapsed(), state: state{}.clone()}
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

// signer returns a device's certificate chain, even if it is no longer valid, or nil if it is
// unknown.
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

// of returns the replica of a conversation, or nil if this user has no such room.
func (rs *Rooms) of(c identity.Conversation) *replica {
	if c.Kind != chat.KindRoom {
		return nil
	}
	return rs.replicas[c.ID]
}

// Inside reports whether the user is a member of a room that is neither deleted nor frozen. A
// default room is frozen when no policy names it or it has too many people.
func (rs *Rooms) Inside(c identity.Conversation) bool {
	if d := rs.defaults.of(c); d != nil {
		return d.isOpenTo(rs.User)
	}
	r := rs.of(c)
	return r != nil && rs.inside(r) && !r.current.Deleted
}

func (rs *Rooms) inside(r *replica) bool { return r.current.Role(rs.User) != room.Outside }

// evaluate recomputes r.current if the room has new operations or the revocations have changed.
// It reports whether it recomputed r.current and the result is not nil.
func (rs *Rooms) evaluate(r *replica) bool {
	fresh := r.log.After(len(r.ops))
	for _, o := range fresh {
		_, valid := rs.epochs.LookupDevice(o.Issuer)
		st, _ := rs.epochs.Standing.Of(o.Issuer)
		r.ops = append(r.ops, heldOp{o, rs.Elapsed(), valid || st == standing.InTime})
	}
	f := rs.factsOf(r)
	if len(fresh) == 0 && r.current != nil && maps.Equal(f.Ended, r.facts.Ended) && maps.Equal(f.Revoked, r.facts.Revoked) {
		return false
	}
	before := r.current
	r.current = r.log.Judge(f)
	r.facts = f
	r.lastChange = rs.Elapsed()
	if r.current == nil {
		return false
	}
	rs.noteExits(r, before)
	return true
}

// factsOf collects the network's revocations that affect a room. Every key whose messages are no
// longer accepted counts as revoked, so that an expired certificate cannot keep changing rooms.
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

// notifyChanged records that a room has changed, and notifies the user's browsers.
func (rs *Rooms) notifyChanged(r *replica) { notifyRoomChanged(rs, r.in()) }

func notifyRoomChanged(rs *Rooms, c identity.Conversation) {
	rs.changed = true
	if !rs.arch.Archives() {
		rs.Tell(chat.Update{Kind: chat.UpdateRoom, Room: c})
	}
}

// addConversation adds a room to the user's conversations, if it is not there yet.
func addConversation(rs *Rooms, t *history.Tx, in identity.Conversation) {
	if rs.hist.Convs[rs.hist.ConvOf(in)] == nil && !rs.arch.Archives() {
		_, c := rs.hist.Conv(t, in)
		c.AtMS, c.At = rs.NowMS(), rs.Cfg.Clock.Elapsed().Milliseconds()
		t.Then(func() { rs.Tell(chat.Update{Kind: chat.UpdateRoom, Room: in}) }) // the conversation's row exists only after the commit
	}
}

// Changed reports whether a room has changed since the last call.
func (rs *Rooms) Changed() (changed bool) {
	changed, rs.changed = rs.changed, false
	return changed
}

// Name implements chat.Group. It returns the room's title, or the conversation's ID if the room
// is unknown.
func (rs *Rooms) Name(c identity.Conversation) string {
	if r := rs.of(c); r != nil {
		return r.current.Title
	}
	if d := rs.defaults.of(c); d != nil {
		return d.Title
	}
	if q, ok := rs.requests.of(c); ok {
		return q.Title
	}
	return c.String()
}

// Members implements chat.Group. It returns the room's members. If this user has left the room,
// it returns them only until this user's last change has been sent, and nil afterwards.
func (rs *Rooms) Members(c identity.Conversation) (out []identity.UserID) {
	if d := rs.defaults.of(c); d != nil && d.isOpenTo(rs.User) {
		return slices.Clone(d.Members)
	}
	r := rs.of(c)
	if r == nil || !rs.inside(r) && !r.Owed {
		return nil
	}
	for _, s := range r.current.Members {
		out = append(out, s.User)
	}
	return out
}

// Timers returns the lifetime and the burn time of a message, in seconds. Each is the shorter of
// the sender's choice and the room's setting.
func (rs *Rooms) Timers(c identity.Conversation, ttl, burn int64) (int64, int64) {
	r := rs.of(c)
	if r == nil {
		return ttl, burn
	}
	if most := int64(r.current.Lifetime); most > 0 {
		ttl = min(ttl, max(most, int64(chat.MinTTL/time.Second)))
	}
	if most := int64(r.current.Burn); most > 0 && (burn == 0 || burn > most) {
		burn = most
	}
	return ttl, burn
}

// sorted returns the rooms in the order of their ids.
func (rs *Rooms) sorted() []*replica {
	return slices.SortedFunc(maps.Values(rs.replicas), func(a, b *replica) int { return a.in().Compare(b.in()) })
}
