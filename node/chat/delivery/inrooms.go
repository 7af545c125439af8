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

// maySayIn is mayWriteIn for what people read: a member of a room who may not write
// there still asks for keys.
func (ob *outbox) maySayIn(c identity.Conversation) error {
	if c.Kind == chat.KindRoom {
		return cmp.Or(ob.mayWrite(), ob.rooms.MayWrite(c), ob.rules.mayReach(c))
	}
	if c == identity.With(ob.User) {
		return nil // a note
	}
	return cmp.Or(ob.mayWriteIn(c), ob.rules.mayReach(c))
}

// address fixes whom a new message to a room is for, and gives it the room's timers.
func (ob *outbox) address(r *history.Record) {
	if r.Kind != chat.KindRoom {
		return
	}
	for _, u := range ob.rules.readers(r) {
		r.Devices = append(r.Devices, history.DeviceRecord{User: u})
	}
	if r.Saved() {
		return // a drawer has its own rule
	}
	ttl, burn := ob.rooms.Timers(r.To(), r.TTL, r.Burn)
	r.TTL, r.Ends = ttl, r.Ends-r.TTL+ttl
	if r.Type == chat.TypeText || r.Type == chat.TypeFile {
		r.Burn = burn
	}
}

// addressees are the others whom a message is sealed for now. In a room those were
// members when it was written and still are: a newcomer never reads back, however
// often it is sealed.
func (ob *outbox) addressees(r *history.Record) []identity.UserID {
	others := ob.people.Others(r.To())
	if r.Kind != chat.KindRoom {
		return others
	}
	if !ob.rooms.Inside(r.To()) {
		return nil
	}
	meant := r.States()
	return slices.DeleteFunc(others, func(u identity.UserID) bool { _, is := meant[u]; return !is || ob.rules.apart(u) != "" })
}

// flashWaits is for how many seconds a FLASH waits for a room to catch up.
const flashWaits = 60

// awaitsMembers tells whether a message waits until a restored node knows who is in its room.
func (ob *outbox) awaitsMembers(r *history.Record) bool {
	return ob.rooms.CatchingUp(r.To()) && (r.Prec < bundle.Flash || ob.Elapsed()-(r.Ends-r.TTL) < flashWaits)
}

// excuse stops a message from waiting for those who are in its room no more, and fails one
// whose sender turns out to have been removed.
func (pr *progress) excuse(ctx context.Context, r *history.Record) error {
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
	left := slices.DeleteFunc(slices.Clone(r.Devices), gone)
	if len(still) == 0 || len(left) == len(r.Devices) || r.Sole && gone(r.Devices[0]) { // a purge is the receipt of the first
		return nil
	}
	r.Devices = left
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

// recallEpoch is where a recall is sealed. In a room that is where the message was, if it
// can be: some of its readers may have left, or its author.
func (ob *outbox) recallEpoch(ctx context.Context, r *history.Record) (envelope.EpochID, error) {
	if r.Kind == chat.KindRoom && r.Sealed != nil {
		if _, held := ob.epochs.Ring.Info(r.Sealed.Epoch); held && !ob.epochs.Ring.Spent(r.Sealed.Epoch) {
			return r.Sealed.Epoch, nil
		}
	}
	return ob.epochAmong(ctx, r, ob.people.Others(r.To()))
}

// endOutside ends the live shares to rooms that the user is in no more. They would go on
// unasked when somebody adds the user again.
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
