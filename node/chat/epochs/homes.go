package epochs

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// Certificates do not say on which node a device is. It is known of somebody for whom as
// many nodes were issued as there are devices, and of a device whose node has handed over
// something of it straight. A wrong guess costs some seconds: see mesh/internal/router.

// Readers lists the nodes of all devices that read in an epoch, nil if one is not known.
func (ep *Epochs) Readers(id envelope.EpochID) (nodes []identity.NodeID) {
	info, ok := ep.Ring.Info(id)
	if !ok {
		return nil
	}
	archives := 0
	for i, m := range info.Members {
		if i == info.Slot {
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
		return nil // the mesh can see that one of them is reached
	}
	return nodes
}

// nodesOf lists the nodes on one of which a device is, nil if they are not known.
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

// NoteHome notes the node that has handed over something of a device as its author's.
func (ep *Epochs) NoteHome(t *history.Tx, device identity.DeviceID, node identity.NodeID) {
	var home identity.NodeID
	if name := history.RecHome + device.String(); !node.IsZero() && !(ep.recs.Read(name, &home) && home == node) {
		ep.recs.Set(t, name, node)
	}
}
