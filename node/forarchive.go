package node

import (
	"context"
	"net/netip"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/archive"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/config"
)

func (n *member) recorder() archive.Recorder {
	return archive.Recorder{Network: n.root.ID(), Node: n.home.ID().Short(), People: n.roster}
}

func (n *member) logbook() archive.Logbook {
	return archive.Logbook{Recorder: n.recorder(), Rules: n.rules, Notaries: n.seals, Of: func(id identity.UserID) (chat.Logbook, error) {
		s, ok := n.chat.Session(id)
		if !ok {
			return nil, chat.ErrLocked
		}
		return users.Logbook(s), nil
	}}
}

// callAddress returns where the node takes media. For a wildcard that is its best address.
func callAddress(c config.Config) func() netip.AddrPort {
	return func() netip.AddrPort {
		at := c.CallsAddr()
		for _, s := range c.Reachable() {
			if a, err := netip.ParseAddrPort(s); err == nil && at.Addr().IsUnspecified() {
				at = netip.AddrPortFrom(a.Addr(), at.Port())
			}
		}
		return at
	}
}

func serveVerification(service *users.Service) api.Feature {
	return api.ServeVerification(func(ctx context.Context, from, to identity.UserID, step content.VerifyStep, fingerprint, once string) (chat.Message, error) {
		s, ok := service.Session(from)
		if !ok {
			return chat.Message{}, chat.ErrLocked
		}
		return users.Verify(ctx, s, to, step, fingerprint, once)
	})
}
