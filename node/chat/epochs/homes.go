package epochs

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Knowing which nodes host a message's recipients lets the mesh route it to them. Certificates
// do not say which node hosts a device, so that is inferred in two ways. If a user has as many
// node certificates as devices, those nodes host the devices. And if a node has directly
// delivered a device's bundle as the bundle's origin, that node hosts the device. A wrong guess
// delays delivery by some seconds; see mesh/internal/router.

// Readers lists the nodes of all devices that read the messages of an epoch (the period of one
// key). It returns nil if one of those nodes is not known.
func (ep *Epochs) Readers(id envelope.EpochID) (nodes []identity.NodeID) {
	info, ok := ep.Ring.Info(id)
	if !ok {
		return nil
	}
	archives := 0
	for i, m := range info.Members {
		if i == info.Slot || ep.arch.isPlaceholder(m) {
			continue
		}
		if m.Flags&envelope.MemberCompliance != 0 {
			archives++
		}
		at := ep.nodesOf(m.User, m.Device)
		if len(at) == 0 {
			return nil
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
	}
}
