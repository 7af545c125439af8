package fakeapi

import (
	"slices"
	"time"

	"outrider/node/api"
	"outrider/node/api/apitest"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// SetName names the node.
func (s *Server) SetName(name string) {
	s.node.Edit(func(n *apitest.NodeState) { n.Status.Name = name })
}

// SetVersion changes the node's version, as an upgrade does.
func (s *Server) SetVersion(v string) {
	s.node.Edit(func(n *apitest.NodeState) { n.Status.Version = v })
}

// SetRadios sets the radio channels in the status.
func (s *Server) SetRadios(c ...wire.Channel) {
	s.node.Edit(func(n *apitest.NodeState) { n.Status.Channels = c })
}

// Warn makes the node warn of these and of nothing else. They may be of a later version.
func (s *Server) Warn(w ...Warning) {
	editAnswer(&s.faults, "/v1/status", func(st *wire.Status) { st.Warnings = append(st.Warnings, w...) })
}

// SetGateway sets the gateway in the status.
func (s *Server) SetGateway(g wire.Gateway) {
	s.node.Edit(func(n *apitest.NodeState) {
		n.Banner.Gateway = chat.Gateway{Node: s.nodeID(g.Node), Name: g.Name, Up: g.Up, Silent: g.Silent, Heard: g.Heard.Time, Synced: g.Synced.Time, Waiting: g.Waiting}
	})
}

// SetBanner changes the node's situation.
func (s *Server) SetBanner(b Banner) {
	s.node.Edit(func(n *apitest.NodeState) {
		n.Banner.State = chat.BannerState(b.State)
		n.Banner.Contacts = b.Contacts
		n.Banner.CoreLast = b.CoreLast.Time
		n.Status.Contacts = b.Contacts
	})
	s.user().Publish(chat.Update{Kind: chat.UpdateBanner, Banner: new(s.node.Banner())})
}

// SetContacts sets who was near, the newest first.
func (s *Server) SetContacts(contacts ...Contact) {
	var all []api.Contact
	for _, c := range contacts {
		all = append(all, api.Contact{Peer: s.nodeID(c.Node), Name: c.Name, Class: c.Class, Start: c.Start.Time, End: c.End.Time, TxBytes: c.TxBytes, RxBytes: c.RxBytes, Times: c.Times})
	}
	s.node.Edit(func(n *apitest.NodeState) { n.Contacts = all })
}

// SetLinks changes the neighbours.
func (s *Server) SetLinks(links ...Link) {
	s.node.Edit(func(n *apitest.NodeState) {
		before := n.Peers
		n.Links, n.Peers = nil, nil
		for _, l := range links {
			id := s.nodeID(l.Node)
			inReach := slices.ContainsFunc(before, func(p api.Peer) bool { return p.ID == id && p.InReach })
			n.Peers = append(n.Peers, api.Peer{ID: id, Name: l.Name, Addrs: []string{l.Addr}, Up: l.Up, InReach: inReach, Blocked: l.Blocked, LastHeard: l.LastHeard.Time})
			n.Links = append(n.Links, api.Link{
				Peer: id, Name: l.Name, Addr: l.Addr, Class: l.Class, Up: l.Up, Since: l.Since.Time,
				TxBytes: l.TxBytes, RxBytes: l.RxBytes, LastHeard: l.LastHeard.Time, Blocked: l.Blocked,
			})
		}
	})
	for _, l := range s.node.State().Links {
		s.running.Load().hub.Link(l)
	}
}

// SetInReach says which of the neighbours of SetLinks could be linked at once.
func (s *Server) SetInReach(nodes ...string) {
	s.node.Edit(func(n *apitest.NodeState) {
		n.Peers = slices.Clone(n.Peers)
		for i, p := range n.Peers {
			n.Peers[i].InReach = slices.ContainsFunc(nodes, func(text string) bool { return s.nodeID(text) == p.ID })
		}
	})
}

// SetFix says where the node is.
func (s *Server) SetFix(lat, lon float64) {
	s.position.Edit(func(p *apitest.PositionState) { p.Own = apitest.Fixed(lat, lon, 0, time.Now()) })
}

// Shares returns the live shares that go on.
func (s *Server) Shares() (all []Share) {
	for _, v := range get[wire.Shares](s, "/v1/locations/live").Shares {
		for _, asked := range s.position.State().Shares {
			if asked.In.String() == v.In {
				all = append(all, Share{v, orZero(v.Place).Lat, orZero(v.Place).Lon, int64(asked.Span.Seconds())})
			}
		}
	}
	return all
}

// Told returns what the account's device has said of where it is.
func (s *Server) Told() (all []Place) {
	for _, f := range s.position.State().Moves {
		all = append(all, Place{f.Lat, f.Lon, f.AccuracyM})
	}
	return all
}
