package items

import (
	"context"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// maxGiven limits how many items one call of Give re-encrypts while it holds the session's lock.
const maxGiven = 200

// Give sends new room members the items, including deletions, whose current version this device
// wrote. Only the author can send an item, because no other member could prove who wrote it.
// Give returns false if work remains.
func (sh *Shelf) Give(ctx context.Context) (done bool) {
	sh.noRescanNeeded = false // makes package drawer look for new members too, for saved items
	if sh.membersServed == nil && !sh.findRooms() {
		return false
	}
	budget := maxGiven
	for in, had := range sh.membersServed {
		members := slices.DeleteFunc(sh.people.Others(in), func(u identity.UserID) bool { return !sh.epochs.Reachable(identity.With(u)) })
		if slices.Equal(members, had) || sh.rooms.MayWrite(in) != nil {
			continue
		}
		if !sh.giveIn(ctx, in, members, &budget) {
			return false
		}
		sh.membersServed[in] = members
	}
	return true
}

// findRooms initialises membersServed with the rooms in which this device has written items.
func (sh *Shelf) findRooms() bool {
	found := map[identity.Conversation][]identity.UserID{}
	for r, err := range sh.hist.Items(nil) {
		if err != nil {
			return false
		}
		if r.Out && !r.Synced && r.Kind == chat.KindRoom {
			found[r.To()] = nil
		}
	}
	sh.membersServed = found
	return true
}

// giveIn does Give's work for one room, and subtracts each item from the budget.
func (sh *Shelf) giveIn(ctx context.Context, in identity.Conversation, members []identity.UserID, budget *int) bool {
	for r, err := range sh.hist.Newest(sh.hist.RemarksOf(in)) {
		if err != nil {
			return false
		}
		if r.Item == nil || !r.Out || r.Synced || r.Saved() || sh.expired(r) {
			continue
		}
		meant := r.States()
		lacking := slices.DeleteFunc(slices.Clone(members), func(u identity.UserID) bool { _, is := meant[u]; return is })
		if len(lacking) == 0 {
			continue
		}
		*budget--
		if *budget < 0 {
			return false
		}
		if err := sh.rows.Give(ctx, r, lacking); err != nil || sh.hist.Closed() {
			if err != nil && !history.Quiet(err) {
				sh.Cfg.Log.Warn("chat: items wait to be given to a new member", "err", err)
			}
			return false
		}
	}
	return true
}
