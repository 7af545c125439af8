package delivery

import (
	"context"
	"math"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// Releases 1 to 4 exchange no repair notes. They ask for messages with content.NeedRekey, and
// expect to be asked that way. This file sends and answers those requests. Between later releases
// they only start a room's epoch after a restore, or report a reused index or a retired machine.

// hasEarlierRelease reports whether a conversation has a device that exchanges no repair notes.
func (ob *outbox) hasEarlierRelease(in identity.Conversation) bool {
	earlier := func(u identity.UserID) bool { return len(ob.Cfg.Roster.Devices(u)) > 0 && !supportsRepair(ob.Cfg, u) }
	ownOther := len(ob.Cfg.Roster.Devices(ob.User)) > 1 && earlier(ob.User)
	return ownOther || slices.ContainsFunc(ob.people.Others(in), earlier)
}

// askEarlierReleases requests the messages of a tag's epoch whose keys were given up.
func (c *copies) askEarlierReleases(ctx context.Context, t identity.Tag) {
	if e, ok := c.epochs.EpochOf(t); ok && c.outbox.hasEarlierRelease(c.epochs.OfEpoch(e)) {
		c.epochs.AskRekey(ctx, t, content.RekeyKeyGone)
	}
}

// takeTurn counts a request against its device's limit of one a day, and reports whether it may be
// answered now. A device's first restore is free.
func (c *copies) takeTurn(m *envelope.Opened, n content.NeedRekey) bool {
	device := history.DeviceIn(m.Device, c.epochs.OfEpoch(m.Epoch))
	if n.Restored == 0 {
		return n.Reason == content.RekeyCloned || c.epochs.RekeyDue("by/"+device)
	}
	var given uint32
	c.recs.Read(epochs.RecBackGiven+device, &given)
	return given == 0 || given >= n.Restored || supportsRepair(c.Cfg, m.User) || c.epochs.RekeyDue("give/"+device)
}

// requestAllMissing sends a resend request to the conversations that have an author of an earlier
// release. Every room gets one too, because it starts the epoch that this device needs for positions.
func (c *copies) requestAllMissing(ctx context.Context) error {
	for _, v := range append(c.people.Acquainted(), c.roomWithoutChat()...) {
		if c.hist.Closed() || ctx.Err() != nil {
			return nil
		}
		var asked uint32
		again := c.recs.Read(epochs.RecBackAsked+history.RecordName(v), &asked) && asked >= c.board.Back.At
		if again && !c.requestLost(v) || c.arch.Archives() || c.outbox.mayWriteIn(v) != nil || !c.epochs.Reachable(v) {
			continue
		}
		if v.Kind == identity.Direct && !c.outbox.hasEarlierRelease(v) {
			continue
		}
		// A repeated request is sent in a new epoch, which uses the partners' new prekeys.
		if again {
			if err := c.epochs.Ring.Refresh(c.epochs.SealedAs(v)); err != nil {
				return err
			}
		}
		if err := c.requestMissing(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// roomWithoutChat returns the built-in room if it has no chat here, but may carry TAK positions
// and map objects, for which a restored device needs the current key. In a small network the room
// may also have come into use after the backup was made. Two users send positions directly.
func (c *copies) roomWithoutChat() []identity.Conversation {
	in := rooms.BuiltIn(c.Cfg)
	users := len(c.Cfg.Roster.Users())
	used := len(c.epochs.Ring.Epochs(c.epochs.SealedAs(in))) > 0
	if c.hist.Convs[c.hist.ConvOf(in)] == nil && (used || users > 2 && users <= epochs.MaxUsersToAskAll) {
		return []identity.Conversation{in}
	}
	return nil
}

// recAskedAmong, followed by a conversation's name, names the record that holds the
// conversation's restoreSum at the time of this device's last resend request.
const recAskedAmong = "back/among/"

// requestLost reports whether another member's device was restored while this device's resend
// request may have been in transit. That device may have lost the prekey that decrypts the
// request.
func (c *copies) requestLost(in identity.Conversation) bool {
	if c.Elapsed()-c.board.Back.Elapsed >= int64(epochs.ReceiptLife/time.Second) {
		return false
	}
	var then uint32
	c.recs.Read(recAskedAmong+history.RecordName(in), &then)
	return then != c.restoreSum(in)
}

// restoreSum returns a number that changes when a device of another member is restored.
func (c *copies) restoreSum(in identity.Conversation) (sum uint32) {
	for _, u := range c.people.Others(in) {
		for _, d := range c.Cfg.Roster.Devices(u) {
			sum += prekey.RestoredAt(newestNumber(d))
		}
	}
	return sum
}

// requestMissing tells the devices of a conversation, including this user's other devices,
// which of their messages this device holds, so that they resend the rest.
func (c *copies) requestMissing(ctx context.Context, in identity.Conversation) error {
	n := content.NeedRekey{Reason: content.RekeyCloned, Restored: c.board.Back.At}
	for _, e := range c.epochs.Ring.Epochs(c.epochs.SealedAs(in)) {
		n.Have = append(n.Have, c.epochs.Ring.Received(e)...)
	}
	n.Have = epochs.Trim(n.Have)
	// The sum is read first, because the roster may change while the request is encrypted.
	among := c.restoreSum(in)
	if err := c.epochs.SendRekey(ctx, n, in); err != nil {
		return err
	}
	if err := c.putRecord(recAskedAmong+history.RecordName(in), among); err != nil {
		return err
	}
	return c.putRecord(epochs.RecBackAsked+history.RecordName(in), c.board.Back.At)
}

func (c *copies) putRecord(name string, at uint32) error {
	b, err := identity.Marshal(at)
	if err != nil {
		return err
	}
	return c.recs.PutRecord(name, b)
}

// contactRestored contacts the restored devices of other users, because they may have forgotten
// their conversations with this user.
func (c *copies) contactRestored(ctx context.Context) error {
	for _, v := range c.hist.Convs {
		in := v.To()
		for _, u := range c.people.Others(in) {
			for _, d := range c.Cfg.Roster.Devices(u) {
				if c.hist.Closed() || u == c.User {
					continue
				}
				if err := c.contactIfRestored(ctx, in, d); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *copies) contactIfRestored(ctx context.Context, in identity.Conversation, d chat.Device) error {
	name := history.DeviceIn(d.ID, in)
	at := prekey.RestoredAt(newestNumber(d))
	if at == 0 {
		return nil
	}
	var seen, given uint32
	c.recs.Read(epochs.RecBackSeen+name, &seen)
	c.recs.Read(epochs.RecBackGiven+name, &given)
	if isLaterRestore(at, max(seen, given)) && !c.arch.Archives() && c.epochs.Reachable(in) && c.mustContact(in) {
		if err := c.epochs.Ring.Refresh(c.epochs.SealedAs(in)); err != nil {
			return err
		}
		// The recheck brings it the messages. A room that it has forgotten needs no contact by every
		// member: the others stand in by turns, in case the moderators are away or have forgotten it too.
		if supportsRepair(c.Cfg, d.User) && !c.contactsForRoom(in) {
			rooms.GiveAgain(c.rooms, in, d.ID)
		} else if err := c.epochs.SendRekey(ctx, content.NeedRekey{Reason: content.RekeyCloned}, in); err != nil {
			return err
		}
	}
	if at > seen {
		return c.putRecord(epochs.RecBackSeen+name, at)
	}
	return nil
}

// mustContact reports whether this user is responsible for contacting a restored device. In a
// large room only two members are responsible, because each contact starts an epoch whose key
// must be encrypted for every member.
func (c *copies) mustContact(in identity.Conversation) bool {
	return !c.epochs.InLarge(in) || c.contactsForRoom(in)
}

// contactsForRoom reports whether this user is one of the first two of a room's owner and moderators.
func (c *copies) contactsForRoom(in identity.Conversation) bool {
	few := c.people.Removers(in)
	return slices.Contains(few[:min(2, len(few))], c.User)
}

// handleRequest handles another device's NeedRekey message about a restore or about reused
// message keys.
func (c *copies) handleRequest(ctx context.Context, m *envelope.Opened, n content.NeedRekey) error {
	in := c.epochs.OfEpoch(m.Epoch)
	switch {
	case c.board.Back.Retired > 0 || in.IsZero():
		return nil
	case n.Restored > 0 && supportsRepair(c.Cfg, m.User):
		// The recheck finds what it lacks. It needs no contact, since it has started an epoch.
		c.epochs.Offered[m.Device] = n.Prekeys
		c.progress.lookAgain()
		return c.putRecord(epochs.RecBackGiven+history.DeviceIn(m.Device, in), n.Restored)
	case n.Restored > 0:
		return c.resendToRestored(ctx, in, m.Device, n)
	case m.User == c.User:
		return nil
	case c.epochs.Ring.Ahead(n.Have):
		c.handleRollback(ctx, false)
	}
	if len(n.Epochs) > 0 {
		if err := c.outbox.rekeyAll(ctx, in, m.Device, n); err != nil {
			return err
		}
	} else if len(n.Missing) == 0 {
		// An empty request means that the sender is contacting a restored device, or has
		// finished resending.
		var asked uint32
		if c.board.Back.At == 0 {
			return nil
		}
		// If this device has already asked, the empty request marks the end of the sender's answer.
		if c.recs.Read(epochs.RecBackAsked+history.RecordName(in), &asked) && asked >= c.board.Back.At {
			if supportsRepair(c.Cfg, m.User) {
				return nil // that sender's answer is the recheck
			}
			defer c.screens.Tell(chat.Update{Kind: chat.UpdateContact})
			return c.putRecord(epochs.HeardName(in, m.User), c.board.Back.At)
		}
		return c.requestMissing(ctx, in)
	}
	return c.resendMissing(ctx, in, m.Device, n)
}

// resendMissing re-encrypts the messages that a device could not read because another message
// had already used the same chain index (the message's number in its sender's key chain).
func (c *copies) resendMissing(ctx context.Context, in identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	var again []*history.Record
	for _, chain := range n.Missing {
		for i := range epochs.News(chain.Ranges, nil) {
			r, err := c.hist.At(c.hist.Begin(), c.hist.PlaceKey(chain.Epoch, chain.Slot, i))
			if err != nil {
				return err
			}
			if r != nil && r.To() == in && c.outbox.canReseal(r) && !r.BurnedOn(device) && r.Sealed.Epoch == chain.Epoch && r.Sealed.Index == i {
				again = append(again, r)
			}
		}
	}
	if len(again) == 0 {
		return nil
	}
	c.epochs.Offered[device] = n.Prekeys
	if err := c.epochs.Renew(in); err != nil {
		return err
	}
	return c.resend(ctx, device, again)
}

// resend re-encrypts messages for all of their devices. It first clears the receipts of the
// given device, which has lost the messages.
func (c *copies) resend(ctx context.Context, device identity.DeviceID, again []*history.Record) error {
	for _, r := range again {
		for i, d := range r.Devices {
			if d.ID == device {
				r.NoteFileLoss(&r.Devices[i])
				r.Devices[i].Got = false
				r.Devices[i].Read = false
				r.Devices[i].File = false
				r.Devices[i].Lost = r.Kind == chat.KindRoom
			}
		}
		if r.File != nil {
			r.File.Arrived = false
		}
		if err := c.outbox.reseal(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// resendToRestored sends a restored device the unexpired messages and the recalls that it
// lacks. Messages that were burned after reading on that device are not resent.
func (c *copies) resendToRestored(ctx context.Context, in identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	var given uint32
	if c.recs.Read(epochs.RecBackGiven+history.DeviceIn(device, in), &given) && given >= n.Restored {
		return nil
	}
	c.epochs.Offered[device] = n.Prekeys
	if err := c.epochs.Renew(in); err != nil {
		return err
	}
	lacking, toErase, err := c.diffWithDevice(in, device, n.Have)
	if err != nil {
		return err
	}
	for _, r := range toErase {
		if err := c.outbox.sendRecall(ctx, r, refsOf(r)); err != nil {
			return err
		}
	}
	if err := c.resend(ctx, device, lacking); err != nil {
		return err
	}
	if len(toErase)+len(lacking) > 0 || !c.epochs.InLarge(in) {
		// An empty request marks the end of the answer.
		if err := c.epochs.SendRekey(ctx, content.NeedRekey{Reason: content.RekeyCloned}, in); err != nil {
			return err
		}
	}
	return c.putRecord(epochs.RecBackGiven+history.DeviceIn(device, in), n.Restored)
}

// refsOf returns the references under which r was encrypted, up to the limit of one recall.
func refsOf(r *history.Record) (refs []envelope.Ref) {
	for _, b := range r.Sealings() {
		if !b.Epoch.IsZero() && len(refs) < content.MaxRecalls {
			refs = append(refs, envelope.Ref{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index})
		}
	}
	return refs
}

// diffWithDevice compares this device's messages in a conversation with the ranges that another
// device holds. The first result lists the messages that the other device lacks. The second
// lists those that it holds but must erase. Both are sorted oldest first.
func (c *copies) diffWithDevice(in identity.Conversation, device identity.DeviceID, have []envelope.ChainRanges) (lacking, toErase []*history.Record, err error) {
	for r, err := range c.hist.Newest(c.hist.RemarksOf(in), c.hist.ConvOf(in)) {
		if err != nil {
			return nil, nil, err
		}
		if !r.Out || r.Synced || c.Elapsed() >= r.Ends || !c.outbox.wasFor(r, device) {
			continue
		}
		held := slices.ContainsFunc(r.Sealings(), func(b history.SealedRecord) bool { return rangesContain(have, b) })
		burned := r.BurnedOn(device)
		switch {
		case held && (burned || r.State == chat.StateRecalled):
			toErase = append(toErase, r)
		case !held && !burned && c.outbox.canReseal(r):
			lacking = append(lacking, r)
		}
	}
	return Reversed(lacking), Reversed(toErase), nil
}

// rangesContain reports whether have includes the chain index of b.
func rangesContain(have []envelope.ChainRanges, b history.SealedRecord) bool {
	return slices.ContainsFunc(have, func(c envelope.ChainRanges) bool {
		return c.Epoch == b.Epoch && c.Slot == b.Slot &&
			slices.ContainsFunc(c.Ranges, func(r envelope.Range) bool { return r.From <= b.Index && b.Index <= r.To })
	})
}

// maxResealed limits how many messages one rekey request can cause to be resent.
const maxResealed = 500

// rekey answers a device that cannot decrypt this device's messages. It starts a new epoch (a
// new key) for the conversation and re-encrypts the messages that the device has not
// acknowledged.
func (ob *outbox) rekey(ctx context.Context, c identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	// The offered prekeys are not trusted yet. Their signatures are checked when they are used.
	ob.epochs.Offered[device] = n.Prekeys
	if err := ob.epochs.Renew(c); err != nil {
		return err
	}
	old := make(map[envelope.EpochID]bool)
	for _, e := range n.Epochs {
		old[e] = true
	}
	for _, chain := range n.Missing {
		old[chain.Epoch] = true
	}
	again, err := ob.unacknowledged(c, device, old)
	if err != nil {
		return err
	}
	for _, r := range again {
		if err := ob.reseal(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// unacknowledged lists this device's messages in a conversation that the given device has not
// confirmed, oldest first. It lists only messages that were encrypted in one of the given
// epochs.
func (ob *outbox) unacknowledged(c identity.Conversation, device identity.DeviceID, inEpochs map[envelope.EpochID]bool) ([]*history.Record, error) {
	var out []*history.Record
	before := uint64(math.MaxUint64)
	for pages := 0; pages < 50 && len(out) < maxResealed; pages++ {
		rows, err := ob.Cfg.Store.Rows(ob.User, ob.hist.ConvOf(c), before, chat.MaxPage)
		if err != nil || len(rows) == 0 {
			return Reversed(out), err
		}
		for _, row := range rows {
			before = row.Order
			if r, err := ob.hist.Read(row); err == nil && r.Wanted(device, inEpochs) && ob.Elapsed() < r.Ends {
				out = append(out, r)
			}
		}
	}
	return Reversed(out), nil
}

// rekeyAll is like rekey, but also covers remarks (edits, reactions and acknowledgements).
func (ob *outbox) rekeyAll(ctx context.Context, c identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	if err := ob.rekey(ctx, c, device, n); err != nil {
		return err
	}
	again, err := ob.remarks.Lacking(c, device, n)
	for _, r := range again {
		if err := ob.reseal(ctx, r); err != nil {
			return err
		}
	}
	return err
}
