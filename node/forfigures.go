package node

import (
	"encoding/hex"

	"outrider/mesh"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/figures"
)

// forFigures is what is asked for how this member is.
func (n *member) forFigures() figures.Member {
	return figures.Member{
		Cloned: func() bool { return n.near.Cloned() || n.fleet.Cloned() },
		Status: n.status, Neighbours: n.neighbours, Reach: n.reach, Hosted: n.chat.Hosted, Store: n.store, Failing: n.disk.Failing, Endings: n.endingKinds,
		Rest: func(h *wire.Health) {
			n.coreHealth(h)
			if signer, date := n.clock.Disputed(); !date.IsZero() {
				h.Clock.Disputed, h.Clock.DisputedBy = date, hex.EncodeToString(signer[:])
			}
			h.Channels = n.radioChannels()
			tak := n.bridge.Current().Stats()
			h.TAKRefused, h.TAKOldTLS, h.TAKLosses = tak.Refused, tak.OldTLS, n.bridge.Current().Losses()
			h.TAKFeeds = n.bridge.Current().Feeds()
			h.Calls, h.Archives, h.Carry = n.calls.Health(), archive.Health(n.chat.ArchiveHealth()), n.lastCarry.Load()
		},
	}
}

// status is the agent's, found anew only now and then.
func (n *member) status() mesh.Status { return n.agentStatus.get(n.agent.Status) }

// endingKinds counts the certificates that end soon or have ended and were not
// renewed.
func (n *member) endingKinds() map[string]int {
	count := map[string]int{}
	for _, e := range admin.Troubles(n.roster, n.clock.Now()) {
		count[e.Kind]++
	}
	return count
}
