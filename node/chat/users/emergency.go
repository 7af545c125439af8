package users

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// A network with more users than a room can have has no room of all users, and nodes of earlier
// releases would accept no larger one. An emergency goes to its sender's groups and rooms there,
// as one item in each. Clients show the items of one key as one emergency.

// isEmergency reports whether a draft raises or updates an emergency.
func isEmergency(d chat.ItemDraft) bool {
	return d.Personal && d.Precedence == bundle.Flash && len(d.Body) > 0
}

var errNoStandIn = &chat.Plain{
	Text: fmt.Sprintf("the network has more than %d users, so an emergency goes to your groups and rooms, and you are in none in which you can write", chat.MaxInRoom),
	Is:   chat.ErrRoomState,
}

// putEmergency sends an emergency in such a network, and returns its item in the first
// conversation that took it. It fails only if none did. The caller holds the lock.
func (si *sharedItems) putEmergency(ctx context.Context, d chat.ItemDraft) (chat.Item, error) {
	targets, err := si.emergencyTargets(d)
	if err != nil {
		return chat.Item{}, err
	}
	var sent []chat.Item
	var failed error
	for _, d.To = range targets {
		item, err := si.put(ctx, d)
		if si.hist.Closed() {
			return chat.Item{}, chat.ErrLocked
		}
		if err == nil {
			sent = append(sent, item)
		}
		failed = cmp.Or(failed, err)
	}
	if len(sent) == 0 {
		return chat.Item{}, cmp.Or(failed, error(errNoStandIn))
	}
	if failed != nil {
		si.Cfg.Log.Warn("chat: an emergency was not sent to some rooms", "rooms", len(targets)-len(sent))
	}
	return sent[0], nil
}

// emergencyTargets returns the conversations that get a version of an emergency. A version for one
// of the rooms that have the emergency goes to the others too, unless it replaces one given version.
func (si *sharedItems) emergencyTargets(d chat.ItemDraft) ([]identity.Conversation, error) {
	targets := []identity.Conversation{d.To}
	switch {
	case d.IfVersion != 0:
		return targets, nil
	case d.To == rooms.BuiltIn(si.Cfg):
		return rooms.StandIns(si.rooms), nil
	}
	copies, err := si.items.List(d.Space, d.Key)
	copies = slices.DeleteFunc(copies, func(i chat.Item) bool { return !i.StandIn || i.Deleted })
	if !slices.ContainsFunc(copies, func(i chat.Item) bool { return i.In == d.To }) {
		return targets, err
	}
	for _, i := range copies {
		if i.In != d.To {
			targets = append(targets, i.In)
		}
	}
	return targets, err
}
