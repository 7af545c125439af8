package items

import (
	"context"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// maxGiven bounds what one call seals again while the session is locked.
const maxGiven = 200

// Give sends the items that this device wrote last in rooms to members who have come
// since, deletions too. Only their author can: nobody else could prove whose they are.
// It reports whether all is done.
func (sh *Shelf) Give(ctx context.Context) (done bool) {
	sh.calm = false // package drawer gives what is saved
	if sh.given == nil && !sh.findRooms() {
		return false
	}
	left := maxGiven
	for in, had := range sh.given {
		members := slices.DeleteFunc(sh.people.Others(in), func(u identity.UserID) bool { return !sh.epochs.Reachable(identity.With(u)) })
		if slices.Equal(members, had) || sh.rooms.MayWrite(in) != nil {
			continue
		}
		if !sh.giveIn(ctx, in, members, &left) {
			return false
		}
		sh.given[in] = members
	}
	return true
}

// findRooms notes the rooms in which this device has items.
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
	sh.given = found
	return true
}

func (sh *Shelf) giveIn(ctx context.Context, in identity.Conversation, members []identity.UserID, left *int) bool {
	for r, err := range sh.hist.Newest(sh.hist.RemarksOf(in)) {
		if err != nil {
			return false
		}
		if r.Item == nil || !r.Out || r.Synced || r.Saved() || sh.over(r) {
			continue
		}
		meant := r.States()
		lacking := slices.DeleteFunc(slices.Clone(members), func(u identity.UserID) bool { _, is := meant[u]; return is })
		if len(lacking) == 0 {
			continue
		}
		if *left--; *left < 0 {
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
