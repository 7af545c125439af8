package rooms

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// state is the stored data of a room other than its operations (the signed changes in its log).
type state struct {
	// Given counts the operations that each device has been sent, by this or another device.
	Given map[identity.DeviceID]int `cbor:"1,keyasint,omitempty"`
	Owed  bool                      `cbor:"2,keyasint,omitempty"` // this device's newest change has not been sent to all members
	Epoch envelope.EpochID          `cbor:"3,keyasint,omitzero"`  // the epoch (sender key period) in which the log's newest hashes were last sent
	From  identity.UserID           `cbor:"4,keyasint,omitzero"`  // the user from whom this device received the room
	Once  [16]byte                  `cbor:"5,keyasint,omitzero"`  // keyed hash of the idempotency key (RoomDraft.Once) that created the room
	Tell  []identity.UserID         `cbor:"6,keyasint,omitempty"` // users who must still be told that they or this user left the room
	Out   int64                     `cbor:"7,keyasint,omitempty"` // since when this user is not a member, s of Clock.Elapsed
	Exits map[identity.UserID]exit  `cbor:"8,keyasint,omitempty"` // former members

	Recovery recovery `cbor:"9,keyasint,omitzero"` // progress of catching up after a restore from a backup
}

func (s state) clone() state {
	given, exits := map[identity.DeviceID]int{}, map[identity.UserID]exit{}
	maps.Copy(given, s.Given)
	maps.Copy(exits, s.Exits)
	s.Given, s.Exits = given, exits
	return s
}

// A storedValue is one encrypted entry in the store: a room's state, or one operation. The first
// operation of each device includes that device's certificate chain.
type storedValue struct {
	Room   envelope.ConversationID `cbor:"1,keyasint"`
	State  *state                  `cbor:"2,keyasint,omitempty"`
	Op     []byte                  `cbor:"3,keyasint,omitempty"`
	Number int                     `cbor:"4,keyasint,omitempty"` // the operation's position in order of arrival
	Learnt int64                   `cbor:"5,keyasint,omitempty"` // the operation's arrival time, s of Clock.Elapsed
	Chain  []byte                  `cbor:"6,keyasint,omitempty"`
	Timely bool                    `cbor:"7,keyasint,omitempty"` // the operation arrived while its issuer's key was valid
}

// recGuests names the record of Rooms.outsiderEpochs.
const recGuests = "guests"

// Load reads the rooms from the store. The argument is this device's certificate chain.
func (rs *Rooms) Load(chain identity.Chain) error {
	rs.chain = chain
	rs.recs.Read(recGuests, &rs.outsiderEpochs)
	rs.witnesses.load()
	values := map[envelope.ConversationID][]storedValue{}
	for p, err := range rs.Cfg.Store.List(history.BucketChat, rs.hist.Key(history.KindRoom)) {
		if err != nil {
			return fmt.Errorf("chat: read rooms: %w", err)
		}
		var v storedValue
		if rs.hist.OpenValue(p.Key, p.Value, &v) == nil { // a damaged value is requested from other members later
			values[v.Room] = append(values[v.Room], v)
		}
	}
	for id, vs := range values {
		if r := rs.loadReplica(id, vs); r.current != nil {
			rs.replicas[id], rs.changed = r, true // a crash may have interrupted the follow-up work
		}
	}
	return nil
}

// loadReplica rebuilds this device's copy of a room from its stored values.
func (rs *Rooms) loadReplica(id envelope.ConversationID, vs []storedValue) *replica {
	r := rs.newReplica(id)
	slices.SortFunc(vs, func(a, b storedValue) int { return a.Number - b.Number })
	for _, v := range vs {
		if v.State != nil {
			r.state = v.State.clone()
		}
		if chain, err := identity.ParseChain(v.Chain); err == nil {
			r.signers[chain.Leaf().Key.DeviceID()] = chain
		}
	}
	vs = slices.DeleteFunc(vs, func(v storedValue) bool { return v.Op == nil })
	for _, v := range slices.Backward(vs) { // the order that room.Log.All uses
		_ = r.log.Add(v.Op) // failures are detected below
	}
	r.lost = lossOf(r, len(vs))
	for i, v := range vs {
		s, err := envelope.ParseSignedOp(rs.Cfg.Network, v.Op)
		if err != nil || v.Number != i || r.log.Get(s.Hash) == nil {
			// An operation is missing from the disk, so the remaining ones are renumbered.
			r.ops = nil
			clear(r.Given)
			clear(r.Exits)
			break
		}
		r.ops = append(r.ops, heldOp{room.Held{Hash: s.Hash, Raw: r.log.Get(s.Hash), Issuer: s.Issuer}, v.Learnt, v.Timely})
	}
	r.stored = len(r.ops)
	rs.evaluate(r)
	return r
}

// save stores a room and adds it to the conversations. The state is written last, so that after a
// crash it never counts an operation that is not on disk.
func (rs *Rooms) save(ctx context.Context, r *replica) error {
	t := rs.hist.Begin()
	if r.stored < len(r.ops) {
		signed := map[identity.DeviceID]bool{}
		for i, o := range r.ops {
			v := storedValue{Room: r.id, Op: o.Raw, Number: i, Learnt: o.learnt, Timely: o.timely}
			if !signed[o.Issuer] {
				signed[o.Issuer], v.Chain = true, r.signers[o.Issuer].Marshal()
			}
			if i >= r.stored {
				t.AddErr(rs.hist.SealValue(rs.hist.RoomKey(r.id, o.Hash[:]), v))
			}
		}
	}
	t.AddErr(rs.hist.SealValue(rs.hist.RoomKey(r.id, nil), storedValue{Room: r.id, State: &r.state}))
	addConversation(rs, t, r.in())
	if err := rs.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	r.stored = len(r.ops)
	return nil
}

// forget deletes a room. The create operation is deleted first, so that a crash cannot leave a
// partial room that would load.
func (rs *Rooms) forget(ctx context.Context, r *replica) error {
	t := rs.hist.Begin()
	for _, o := range r.ops {
		t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: rs.hist.RoomKey(r.id, o.Hash[:])})
	}
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: rs.hist.RoomKey(r.id, nil)})
	rs.hist.DropConv(t, r.in())
	if err := rs.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	delete(rs.replicas, r.id)
	rs.notifyChanged(r)
	return rs.recs.Forget(recKnown + r.id.String())
}
