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

// state is what is kept of a room beside its operations.
type state struct {
	// Given counts the operations that each device was sent, by this one or by another.
	Given map[identity.DeviceID]int `cbor:"1,keyasint,omitempty"`
	Owed  bool                      `cbor:"2,keyasint,omitempty"` // the members have not been sent our newest change
	Epoch envelope.EpochID          `cbor:"3,keyasint,omitzero"`  // in which tips were told last
	From  identity.UserID           `cbor:"4,keyasint,omitzero"`  // who brought the room here
	Once  [16]byte                  `cbor:"5,keyasint,omitzero"`  // keyed name of the act that made it
	Tell  []identity.UserID         `cbor:"6,keyasint,omitempty"` // who are to be told of an exit
	Out   int64                     `cbor:"7,keyasint,omitempty"` // since when this user is outside, s of Clock.Elapsed
	Exits map[identity.UserID]exit  `cbor:"8,keyasint,omitempty"`

	Recovery recovery `cbor:"9,keyasint,omitzero"`
}

func (s state) clone() state {
	given, exits := map[identity.DeviceID]int{}, map[identity.UserID]exit{}
	maps.Copy(given, s.Given)
	maps.Copy(exits, s.Exits)
	s.Given, s.Exits = given, exits
	return s
}

// A value lies sealed in the store: the state of a room, or one operation. The first
// operation of each device has its chain.
type value struct {
	Room   envelope.ConversationID `cbor:"1,keyasint"`
	State  *state                  `cbor:"2,keyasint,omitempty"`
	Op     []byte                  `cbor:"3,keyasint,omitempty"`
	Number int                     `cbor:"4,keyasint,omitempty"`
	Learnt int64                   `cbor:"5,keyasint,omitempty"`
	Chain  []byte                  `cbor:"6,keyasint,omitempty"`
	Timely bool                    `cbor:"7,keyasint,omitempty"`
}

// recGuests is the record of Rooms.guests.
const recGuests = "guests"

// Load reads the rooms. chain is this device's.
func (rs *Rooms) Load(chain identity.Chain) error {
	rs.chain = chain
	rs.recs.Read(recGuests, &rs.guests)
	rs.witnesses.load()
	values := map[envelope.ConversationID][]value{}
	for p, err := range rs.Cfg.Store.List(history.BucketChat, rs.hist.Key(history.KindRoom)) {
		if err != nil {
			return fmt.Errorf("chat: read rooms: %w", err)
		}
		var v value
		if rs.hist.OpenValue(p.Key, p.Value, &v) == nil { // else the other members have it, and are asked
			values[v.Room] = append(values[v.Room], v)
		}
	}
	for id, vs := range values {
		if r := rs.restore(id, vs); r.now != nil {
			rs.kept[id], rs.changed = r, true // a crash may have come before all was done that follows from it
		}
	}
	return nil
}

func (rs *Rooms) restore(id envelope.ConversationID, vs []value) *replica {
	r := rs.newReplica(id)
	slices.SortFunc(vs, func(a, b value) int { return a.Number - b.Number })
	for _, v := range vs {
		if v.State != nil {
			r.state = v.State.clone()
		}
		if chain, err := identity.ParseChain(v.Chain); err == nil {
			r.signers[chain.Leaf().Key.DeviceID()] = chain
		}
	}
	vs = slices.DeleteFunc(vs, func(v value) bool { return v.Op == nil })
	for _, v := range slices.Backward(vs) { // as room.Log.All has them
		_ = r.log.Add(v.Op) // seen below
	}
	r.lost = lossOf(r, len(vs))
	for i, v := range vs {
		s, err := envelope.ParseSignedOp(rs.Cfg.Network, v.Op)
		if err != nil || v.Number != i || r.log.Get(s.Hash) == nil {
			// The disk has lost one. Those that are left are numbered anew.
			r.ops = nil
			clear(r.Given)
			clear(r.Exits)
			break
		}
		r.ops = append(r.ops, heldOp{room.Held{Hash: s.Hash, Raw: r.log.Get(s.Hash), Issuer: s.Issuer}, v.Learnt, v.Timely})
	}
	r.stored = len(r.ops)
	rs.judge(r)
	return r
}

// save makes a room durable, and lists it among the conversations. The state goes last,
// so that it counts no operation that a crash has kept from the disk.
func (rs *Rooms) save(ctx context.Context, r *replica) error {
	t := rs.hist.Begin()
	if r.stored < len(r.ops) {
		signed := map[identity.DeviceID]bool{}
		for i, o := range r.ops {
			v := value{Room: r.id, Op: o.Raw, Number: i, Learnt: o.learnt, Timely: o.timely}
			if !signed[o.Issuer] {
				signed[o.Issuer], v.Chain = true, r.signers[o.Issuer].Marshal()
			}
			if i >= r.stored {
				t.AddErr(rs.hist.SealValue(rs.hist.RoomKey(r.id, o.Hash[:]), v))
			}
		}
	}
	t.AddErr(rs.hist.SealValue(rs.hist.RoomKey(r.id, nil), value{Room: r.id, State: &r.state}))
	enlist(rs, t, r.in())
	if err := rs.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	r.stored = len(r.ops)
	return nil
}

// forget deletes a room. Its first operation goes first: what a crash leaves is no room.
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
	delete(rs.kept, r.id)
	rs.tell(r)
	return rs.recs.Forget(recKnown + r.id.String())
}
