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
// wrote. Only the author can do so, because no other member could prove authorship. It returns
// false if work remains.
func (sh *Shelf) Give(ctx context.Context) (done bool) {
	sh.noRescanNeeded = false // package drawer does the same for saved items
	if sh.membersServed == nil && !sh.findRooms() {
		return false
	}
	left := maxGiven
	for in, had := range sh.membersServed {
		members := slices.DeleteFunc(sh.people.Others(in), func(u identity.UserID) bool { return !sh.epochs.Reachable(identity.With(u)) })
		if slices.Equal(members, had) || sh.rooms.MayWrite(in) != nil {
			continue
		}
		if !sh.giveIn(ctx, in, members, &left) {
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

// giveIn does Give's work for one room, and counts each item against *left.
func (sh *Shelf) giveIn(ctx context.Context, in identity.Conversation, members []identity.UserID, left *int) bool {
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
		*left--
		if *left < 0 {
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
