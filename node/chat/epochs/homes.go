package epochs

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Knowing which nodes host a message's recipients lets the mesh route it to them. A device states
// its node with its prekeys. For a device of an earlier release or of an opsec network, the node
// is inferred in two ways. If a user has as many node certificates as devices, those nodes host the
// devices. And if a node has directly delivered a device's bundle as the bundle's origin, that node
// hosts the device. A wrong node delays only that device's mail; see mesh/internal/router.

// unknownShare limits the readers on unknown nodes that a room's routing leaves out: one in so many.
const unknownShare = 8

// Readers lists the nodes of the devices that read the messages of an epoch (the period of one
// key). It returns nil, for which the mesh floods, if the node of one is not known. In a room, a few
// such readers are left out instead: they get the copies that the mesh spreads after a wait.
func (ep *Epochs) Readers(id envelope.EpochID) (nodes []identity.NodeID) {
	info, ok := ep.Ring.Info(id)
	if !ok {
		return nil
	}
	mayLeaveOut := 0
	if info.Group.Kind == chat.KindRoom && info.Border.IsZero() && len(info.Members) > 2 {
		mayLeaveOut = max(1, len(info.Members)/unknownShare)
	}
	archives := 0
	for i, m := range info.Members {
		if i == info.Slot || ep.arch.isPlaceholder(m) {
			continue
		}
		archive := m.Flags&envelope.MemberCompliance != 0
		if archive {
			archives++
		}
		at := ep.nodesOf(m.User, m.Device)
		if len(at) == 0 {
			if archive || mayLeaveOut == 0 {
				return nil
			}
			mayLeaveOut--
		}
		for _, n := range at {
			if !slices.Contains(nodes, n) {
				nodes = append(nodes, n)
			}
		}
	}
	if archives > 1 {
		return nil // the mesh can track delivery to only one archive device
	}
	return nodes
}

// NodesOf returns the nodes that may host a device, or nil if they are unknown.
func (ep *Epochs) NodesOf(d chat.Device) []identity.NodeID { return ep.nodesOf(d.User, d.ID) }

// nodesOf returns the nodes that may host the device, or nil if they are unknown.
func (ep *Epochs) nodesOf(user identity.UserID, device identity.DeviceID) []identity.NodeID {
	if d, ok := ep.Cfg.Roster.Device(device); ok && !d.Node.IsZero() {
		return []identity.NodeID{d.Node}
	}
	if nodes := ep.Cfg.Roster.NodesOf(user); len(nodes) > 0 && len(nodes) == len(ep.Cfg.Roster.Devices(user)) {
		return nodes
	}
	var home identity.NodeID
	if ep.recs.Read(history.RecHome+device.String(), &home) {
		return []identity.NodeID{home}
	}
	return nil
}

// NoteHome records node as the host of device, after node delivered one of the device's bundles
// as its origin. A zero node is ignored.
func (ep *Epochs) NoteHome(t *history.Tx, device identity.DeviceID, node identity.NodeID) {
	var home identity.NodeID
	if name := history.RecHome + device.String(); !node.IsZero() && !(ep.recs.Read(name, &home) && home == node) {
		ep.recs.Set(t, name, node)
		t.Then(func() { clear(ep.destinations.byEpoch) })
	}
}
