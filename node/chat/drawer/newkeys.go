package drawer

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/rooms"
)

// newKeys returns the keys of those who have new ones. One that replaces a verified key gets
// nothing until the user has looked at it.
func (d *Drawers) newKeys(others []identity.UserID) map[identity.UserID][4]byte {
	keys := map[identity.UserID][4]byte{}
	for _, u := range others {
		if key, is := d.shelf.NewKey(u); is && !d.people.Outgrown(u) {
			keys[u] = key
		}
	}
	return keys
}

// owedToKeys returns whose new keys lack a version, if it is for this device to send it.
func (d *Drawers) owedToKeys(r *history.Record, others []identity.UserID, keys map[identity.UserID][4]byte) (lacking []identity.UserID) {
	met := func(u identity.UserID) bool {
		return r.Kind == identity.Direct || slices.Contains(r.Item.Met, history.Short(u))
	}
	for u, key := range keys {
		if met(u) && !slices.Contains(r.Item.Met, key) {
			lacking = append(lacking, u)
		}
	}
	if len(lacking) == 0 || r.From == d.Device {
		return lacking
	}
	if last, valid := d.epochs.LookupDevice(r.From); valid && (last.User == d.User || slices.Contains(others, last.User) && !slices.Contains(lacking, last.User)) {
		return nil
	}
	// Its last sender is gone, or has lost it. One member stands in: a moderator if there is one, and the lowest id.
	keeps := rooms.Keeps(d.rooms, r.To(), d.User)
	for _, u := range others {
		other := rooms.Keeps(d.rooms, r.To(), u)
		if met(u) && !slices.Contains(lacking, u) && (other && !keeps || other == keeps && u.Compare(d.User) < 0) {
			return nil
		}
	}
	return lacking
}
