package reach

import (
	"context"
	"maps"

	"outrider/mesh"
	"outrider/mesh/identity"
)

type onRadio struct {
	peer  identity.NodeID
	radio string
}

// ServeRadio runs the broadcast link on a packet radio, with this node's key and admission.
// Its neighbours count as contacts, but are still dialled: any IP link is faster.
func (r *Reach) ServeRadio(ctx context.Context, cfg mesh.ChannelConfig) error {
	c := r.channels
	cfg.Key, cfg.Trust = c.key, c.trust
	cfg.Contact = func(peer identity.NodeID, up bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.packet, onRadio{peer, cfg.Name})
		if up {
			c.packet[onRadio{peer, cfg.Name}] = true
		}
		c.signal()
	}
	err := c.agent.ServeChannel(ctx, cfg)
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.packet, func(n onRadio, _ bool) bool { return n.radio == cfg.Name })
	c.signal()
	return err
}

// radioPeers returns the neighbours on packet radios, each with the name of one.
func (c *channels) radioPeers() map[identity.NodeID]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[identity.NodeID]string{}
	for n := range c.packet {
		out[n.peer] = max(out[n.peer], n.radio)
	}
	return out
}

// linkedOverIP reports whether there is a contact that is not owed to a packet radio.
func (r *Reach) linkedOverIP() bool {
	byRadio := r.channels.radioPeers()
	for _, peer := range r.m.Linked() {
		if byRadio[peer] == "" || r.d.Layers.Connected(peer) {
			return true
		}
	}
	return len(r.channels.peers()) > 0
}
