package node

import (
	"context"

	"outrider/mesh"
	"outrider/mesh/egress"
	"outrider/mesh/identity"
	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/messaging/textbridge"
	"outrider/node/internal/transport/packetradio"
	"outrider/node/internal/transport/silence"
)

func (n *Node) newWiFi() *hostwifi.Client {
	return hostwifi.NewClient(hosthelper.Socket(n.box.HostHelper), func() []identity.NetworkSecret { return n.home.Network().All() }, n.log)
}

func (n *Node) openSilence() *silence.Service {
	d := silence.For(n.home, n.log)
	d.Interfaces = n.interfaceNames
	d.Host = n.wifi.Tell
	if n.around.Interfaces == nil {
		d.Block = egress.Block
	}
	return silence.Open(d)
}

func (n *Node) interfaceNames() (names []string) {
	if n.around.Interfaces == nil {
		return silence.Interfaces()
	}
	for _, i := range n.around.Interfaces() {
		names = append(names, i.Name)
	}
	return names
}

func (n *member) openRadios() *packetradio.Service {
	return packetradio.Open(packetradio.Deps{
		Dir: n.home.Place(packetradio.Dir), Shelf: n.home.Shelf(), Agent: n.agent, Open: n.around.Radio,
		Serve:      func(ctx context.Context, c mesh.ChannelConfig) error { return n.reach.ServeRadio(ctx, c) },
		Changed:    n.contactsChanged,
		Interfaces: n.interfaceNames, Silent: n.silence.On, Now: n.clock.Now, Log: n.log,
	})
}

func (n *member) silenceHooks() silence.Hooks {
	return silence.Hooks{
		Before: func() {
			n.contactsChanged()
			n.radios.SilenceChanged()
		},
		After: n.reach.SilenceChanged, Warnings: n.radios.SilenceWarnings,
	}
}

func (n *member) newTextBridge() *textbridge.Service {
	s := textbridge.New(textbridge.Deps{
		Node: n.home.ID(), Radios: n.radios, File: n.home.Place(packetradio.Dir, "bridges"), Shelf: n.home.Shelf(), Log: n.log,
		Allowed: func(channel string) []identity.Conversation {
			return n.rules.BridgedRooms(n.root.ID(), n.home.ID(), channel)
		},
		Session: func(user identity.UserID) (textbridge.Session, bool) { return n.session(user) },
	})
	n.radios.OnText(s.Hear)
	n.radios.OnChange(s.RadioChanged)
	return s
}
