package node

import (
	"context"

	"outrider/mesh/cla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/base/paths/observe"
	"outrider/node/uplink"
	"outrider/store"
)

// The store keeps the kind of the last path to a neighbour, for a node that is alone after a restart.
const (
	bucketPaths, keyNearest  = "paths", "nearest"
	nearestSlow, nearestFast = "slow", "fast"
)

func (n *member) newPaths() *paths.Service {
	cfg := paths.Config{Self: n.home.ID(), Floods: n.root.Preset() == identity.PresetOpsec}
	if class := n.cfg.LinkClass(); class == cla.Radio {
		cfg.ProfileBps = p2p.ProfileOf(class).RateBps
	}
	s := paths.New(cfg, n.radios.Any())
	switch n.storedNearest() {
	case nearestSlow:
		s.RememberNearest(p2p.ProfileOf(cla.Radio).RateBps)
	case nearestFast:
		s.RememberNearest(0)
	}
	return s
}

// storedNearest returns "" if nothing is stored or readable. The node then assumes what its radios suggest.
func (n *member) storedNearest() string {
	value, _ := n.store.Get(bucketPaths, keyNearest)
	return string(value)
}

// keepNearest stores whether the best path to a neighbour is slow, until ctx ends.
func (n *member) keepNearest(ctx context.Context) error {
	stored := n.storedNearest()
	for {
		changed := n.paths.Changed()
		nearest, kind := n.paths.Nearest(), nearestFast
		if nearest.Slow() {
			kind = nearestSlow
		}
		if nearest.Known && kind != stored {
			// After an error, the next change tries again.
			if n.store.Stage(ctx, store.PutKV{Bucket: bucketPaths, Key: keyNearest, Value: []byte(kind)}) == nil {
				stored = kind
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// observeContacts returns what the paths are derived from.
func (n *member) observeContacts() paths.State {
	s := observe.Media(n.agent.Neighbours(), n.agent.Channels(), uplink.CoreNode)
	s.Members = n.lanMembers()
	s.PacketRadio = n.radios.Any()
	s.JoiningBps = n.reach.JoiningRate()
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
