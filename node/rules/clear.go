package rules

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
)

// Clear reports whether a policy in force lets a room's messages be forwarded in the clear,
// that is, unencrypted. A policy that was accepted under an unconfirmed clock does not count.
// While any stored policy is lost to disk damage, the answer is false.
func (r *Rules) Clear(network identity.NetworkID, id envelope.ConversationID) bool {
	st := r.State()
	return !st.Lost && slices.ContainsFunc(st.Groups, func(g policy.Group) bool {
		return !g.Unverified && slices.ContainsFunc(g.Clear, func(title string) bool {
			return slices.Contains(g.Rooms, title) && id == room.Default(network, g.Group, title) ||
				slices.Contains(g.NetworkRooms, title) && id == room.Default(network, "", title)
		})
	})
}

// allowsForwarding reports whether a group's policy lets anything leave the network. Such
// options take effect only once the policy's dates have been checked by a confirmed clock.
func allowsForwarding(g policy.Group) bool {
	return len(g.Clear) > 0 || len(g.Switches.Bridges()) > 0 || g.Switches.TAKGateways != ""
}

// fillClear sets the rooms that may be forwarded unencrypted. A room that the policy no longer
// names is dropped from the list.
func fillClear(c *policy.Config, q NewConfig) (err error) {
	kept := slices.DeleteFunc(slices.Clone(c.Clear), func(title string) bool { return !c.Names(title) })
	if c.Clear, err = titles(kept, q.Clear); err != nil {
		return err
	}
	if slices.ContainsFunc(c.Clear, func(title string) bool { return !c.Names(title) }) {
		return &chat.Plain{Text: "only a default room of this policy may be forwarded unencrypted: name it with --room or --network-room too", Is: chat.ErrInvalid}
	}
	return nil
}

// clearChanges describes which rooms start or stop being forwarded unencrypted.
func clearChanges(before, after policy.State) (lines []string) {
	only := func(st, other policy.State, words string) {
		for _, g := range st.Groups {
			for _, title := range g.Clear {
				if !slices.ContainsFunc(other.Groups, func(o policy.Group) bool { return o.Group == g.Group && slices.Contains(o.Clear, title) }) {
					lines = append(lines, fmt.Sprintf("the room %q %s", title, words))
				}
			}
		}
	}
	only(after, before, "may leave the network IN THE CLEAR, by multicast or to a TAK server")
	only(before, after, "is no longer forwarded unencrypted")
	return lines
}
