package rules

import (
	"slices"
	"strings"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
)

// bridgesOf returns a group's Meshtastic bridges that are in force.
func bridgesOf(g policy.Group) []policy.Bridge {
	return slices.DeleteFunc(g.Switches.Bridges(), func(b policy.Bridge) bool { return g.Unverified || !slices.Contains(g.Rooms, b.Title()) })
}

// BridgedRooms returns the rooms that a node may bridge to a Meshtastic channel. It returns
// none while a policy is lost.
func (r *Rules) BridgedRooms(network identity.NetworkID, node identity.NodeID, channel string) (rooms []identity.Conversation) {
	st := r.State()
	for _, g := range st.Groups {
		for _, b := range bridgesOf(g) {
			if !st.Lost && strings.EqualFold(b.Channel, channel) && strings.HasPrefix(node.String(), b.Node) {
				rooms = append(rooms, identity.Conversation{Kind: chat.KindRoom, ID: room.Default(network, g.Group, b.Title())})
			}
		}
	}
	return rooms
}

// withoutBridgeRooms returns the default rooms of c, except those that belong to its bridges.
func withoutBridgeRooms(c policy.Config) []string {
	return slices.DeleteFunc(slices.Clone(c.Rooms), func(title string) bool {
		return slices.ContainsFunc(c.Switches.Bridges(), func(b policy.Bridge) bool { return b.Title() == title })
	})
}

// addBridgeRooms adds each bridge's room to the default rooms, so that earlier releases have
// the room too.
func addBridgeRooms(c *policy.Config) {
	for _, b := range c.Switches.Bridges() {
		if !slices.Contains(c.Rooms, b.Title()) {
			c.Rooms = append(slices.Clip(c.Rooms), b.Title())
		}
	}
}
