package node

import (
	"context"
	"net/netip"
	"slices"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/calls"
	"outrider/node/cameras"
	"outrider/node/internal/messaging/rtsp"
	"outrider/node/nets"
	"outrider/node/uplink"
)

// newCalls creates the service for voice and video calls.
func (n *member) newCalls() *calls.Calls {
	return calls.New(calls.Deps{
		Settings: n.cfg, Node: n.home.ID(), Hosted: n.home.Accounts.Users, Now: n.clock.Shown, Log: n.log,
		Bus: n.bus, Roster: n.people, Policies: n.rules, Seated: n.hub.Seated,
		Changed: func(c calls.Call) {
			n.hub.Call(c)
			n.pocket.CallChanged()
		},
		Name: func(id identity.UserID) (string, bool) {
			u, ok := n.roster.User(id)
			return u.Name, ok
		},
		Session: n.session,
		Radios: func() ([]mesh.ChannelStatus, bool) {
			hasLink := func(o mesh.Neighbour) bool { return o.Rx > 0 && o.Peer != uplink.CoreNode } // only links count bytes
			return n.agent.Channels(), slices.ContainsFunc(n.agent.Neighbours(), hasLink)
		},
	})
}

// newNets creates the push-to-talk service.
func (n *member) newNets() *nets.Nets {
	return nets.New(nets.Deps{
		Bus: n.bus, Key: n.home.Key(), Rules: n.rules, Roster: n.people,
		Session: n.session,
	})
}

// newCameras creates the service that manages IP cameras and access to them.
func (n *member) newCameras() *cameras.Cameras {
	var rtspPort uint16
	if addr, on := n.cfg.RTSPAddr(); on {
		rtspPort = addr.Port()
	}
	return cameras.New(n.cfg.Calls.Cameras, cameras.Deps{
		Forwarder: n.calls.Forwarder(), Path: n.home.Place(cameras.FileName), Shelf: n.home.Shelf(), RTSPPort: rtspPort, May: n.viewers().May,
	})
}

// viewers returns the policy check for users who want to watch a camera.
func (n *member) viewers() cameras.Viewers {
	return cameras.Viewers{Roster: n.people, Policies: n.rules, Unlocked: n.unlocked}
}

// serveRTSP runs the RTSP server for cameras and players until ctx ends. It returns at once if
// RTSP or calls are off.
func (n *member) serveRTSP(ctx context.Context) error {
	addr, on := n.cfg.RTSPAddr()
	if !on || n.cameras == nil {
		return nil
	}
	return rtsp.Run(ctx, rtsp.Config{
		Addr: addr.String(), Forwarder: n.calls.Forwarder(), MaxRate: int64(n.cfg.Calls.RTSPKbps) * 1000, Log: n.log,
		Admit: func(l rtsp.Login) bool {
			if l.Publish {
				return n.cameras.Admit(l.Camera, l.Password, cameras.Send) == nil
			}
			return n.cameras.Admit(l.Camera, l.Password, cameras.Watch) == nil || n.bridge.Current().AdmitsViewer(l.Camera, l.User, l.Password)
		},
		Thin: func(to netip.Addr) bool { return n.near.Path(to).Thin },
	})
}
