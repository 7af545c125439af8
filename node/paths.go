package node

import (
	"context"
	"slices"

	"outrider/mesh/cla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/base/paths/observe"
	"outrider/node/uplink"
)

func (n *member) newPaths() *paths.Service {
	cfg := paths.Config{Self: n.home.ID(), Floods: n.root.Preset() == identity.PresetOpsec}
	if class := n.cfg.LinkClass(); class == cla.Radio {
		cfg.ProfileBps = p2p.ProfileOf(class).RateBps
	}
	return paths.New(cfg, n.radios.Any())
}

// followPaths keeps the paths up to date until ctx ends.
func (n *member) followPaths(ctx context.Context) error {
	contacts, _ := n.reach.Contacts(ctx) // without them, the node assumes what its radios suggest
	notByRadio := func(k status.Contact) bool { return k.Class != cla.Radio.String() }
	if len(contacts) > 0 && !slices.ContainsFunc(contacts, notByRadio) {
		n.paths.RememberNearest(p2p.ProfileOf(cla.Radio).RateBps)
	}
	return n.paths.Run(ctx, n.observeContacts)
}

// observeContacts returns what the paths are derived from.
func (n *member) observeContacts() paths.State {
	s := observe.Media(n.agent.Neighbours(), n.agent.Channels(), uplink.CoreNode)
	s.Members = n.lanMembers()
	s.PacketRadio = n.radios.Any()
	if m := n.unit.Map(); m != nil {
		s.Map = m
	}
	return s
}

// linkClass returns the class of medium over which the node finds its neighbours: that of its
// profile, unless even the best path is slow.
func (n *member) linkClass() cla.Class {
	if n.paths.Nearest().Slow() {
		return cla.Radio
	}
	return n.cfg.LinkClass()
}

// contactsChanged is called when a contact, a radio or the access to the core has come or gone.
func (n *member) contactsChanged() {
	n.paths.Refresh()
	n.chat.Handle(chat.ContactsChanged{})
}
