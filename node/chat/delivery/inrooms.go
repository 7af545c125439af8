package delivery

import (
	"cmp"
	"context"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// maySayIn returns an error if the user may not send a message that people read to a
// conversation. It is stricter than mayWriteIn, which covers control messages, because a room
// member who may not post must still be able to request keys.
func (ob *outbox) maySayIn(c identity.Conversation) error {
	if c.Kind == chat.KindRoom {
		return cmp.Or(ob.mayWrite(), ob.rooms.MayWrite(c), ob.rules.mayReach(c))
	}
	if c == identity.With(ob.User) {
		return nil // a note to self
	}
	return cmp.Or(ob.mayWriteIn(c), ob.rules.mayReach(c))
}

// applyRoom records the recipients of a new room message and applies the room's lifetime and
// burn timers.
func (ob *outbox) applyRoom(r *history.Record) {
	if r.Kind != chat.KindRoom {
		return
	}
	for _, u := range ob.rules.readers(r) {
		r.Devices = append(r.Devices, history.DeviceRecord{User: u})
	}
	if r.Saved() {
		return // saved files have their own lifetime
	}
	ttl, burn := ob.rooms.Timers(r.To(), r.TTL, r.Burn)
	r.TTL, r.Ends = ttl, r.Ends-r.TTL+ttl
	if r.Type == chat.TypeText || r.Type == chat.TypeFile {
		r.Burn = burn
	}
}

// addressees returns the other users for whom r is to be encrypted now. In a room, these are
// the users who were members when r was written and are members still. So a new member never
// reads earlier messages, even if they are re-encrypted.
func (ob *outbox) addressees(r *history.Record) []identity.UserID {
	others := ob.people.Others(r.To())
	if r.Kind != chat.KindRoom {
		return others
	}
	if !ob.rooms.Inside(r.To()) {
		return nil
	}
	meant := r.States()
	return slices.DeleteFunc(others, func(u identity.UserID) bool { _, is := meant[u]; return !is || ob.rules.separatingGroup(u) != "" })
}

// flashWaitSeconds is how long a FLASH message waits for a restored node to learn its room's members.
const flashWaitSeconds = 60

// awaitsMembers reports whether a message must wait because this node was restored from a
// backup and does not know the room's current members yet.
func (ob *outbox) awaitsMembers(r *history.Record) bool {
	return ob.rooms.CatchingUp(r.To()) && (r.Prec < bundle.Flash || ob.Elapsed()-(r.Ends-r.TTL) < flashWaitSeconds)
}

// dropDepartedReaders makes a room message stop waiting for receipts from users who have left
// the room. If the sender turns out to have been removed, it marks the message as failed.
func (pr *progress) dropDepartedReaders(ctx context.Context, r *history.Record) error {
	if r.Kind != chat.KindRoom || !r.Out || r.Synced || r.Gone || r.Sealed == nil {
		return nil
	}
	if r.State != chat.StateRecalled && r.State != chat.StateExpired && !r.Unreceipted() && !r.AllGot() && pr.rooms.Silenced(r.To(), pr.User, r.SentMS-r.Ahead) {
		return pr.outbox.setState(ctx, r, chat.StateFailed, history.FailRemoved)
	}
	still, states := map[identity.UserID]bool{}, r.States()
	for _, u := range pr.outbox.addressees(r) {
		still[u] = true
	}
	gone := func(d history.DeviceRecord) bool { return !d.Own && !still[d.User] && states[d.User] == "" }
	remaining := slices.DeleteFunc(slices.Clone(r.Devices), gone)
	// If the message has a sole reader, the bundle's purge counts as the receipt of Devices[0].
	// So that entry must stay in its place.
	if len(still) == 0 || len(remaining) == len(r.Devices) || r.Sole && gone(r.Devices[0]) {
		return nil
	}
	r.Devices = remaining
	t := pr.hist.Begin()
	pr.delivered(t, r)
	if err := pr.hist.Commit(ctx, t); err != nil {
		return err
	}
	pr.afterReceipt(ctx, r)
	return nil
}

// wasFor tells whether a message was meant for a device's user.
func (ob *outbox) wasFor(r *history.Record, device identity.DeviceID) bool {
	d, _ := ob.Cfg.Roster.Device(device)
	return r.Kind != chat.KindRoom || d.User == ob.User || slices.Contains(r.People(), d.User)
}

// recallEpoch returns the epoch (the period of one key) in which to encrypt the recall of r. In
// a room it prefers the message's own epoch, because the author or some readers may have left
// since.
func (ob *outbox) recallEpoch(ctx context.Context, r *history.Record) (envelope.EpochID, error) {
	if r.Kind == chat.KindRoom && r.Sealed != nil {
		if _, held := ob.epochs.Ring.Info(r.Sealed.Epoch); held && !ob.epochs.Ring.Spent(r.Sealed.Epoch) {
			return r.Sealed.Epoch, nil
		}
	}
	return ob.epochAmong(ctx, r, ob.people.Others(r.To()))
}

// endOutside stops the live-location shares to rooms that the user has left. Otherwise they
// would resume unasked if the user were added again.
func (sh *shares) endOutside(ctx context.Context) {
	for to := range sh.LiveShares() {
		if sh.hist.Closed() || to.Kind != chat.KindRoom || sh.rooms.Inside(to) {
			continue
		}
		if _, err := sh.Stop(ctx, to); err != nil && !history.Quiet(err) {
			sh.Cfg.Log.Warn("chat: end a live share to a room that was left", "err", err)
		}
	}
}
