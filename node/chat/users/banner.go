package users

import (
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A banner tracks the connection status that all screens show.
type banner struct {
	cfg   *chat.Config
	mu    sync.Mutex
	shown chat.Banner
}

func (bn *banner) now() chat.Banner {
	c := bn.cfg.Agent.Contacts()
	b := chat.Banner{State: chat.BannerAlone, Contacts: c.Neighbours, CoreLast: c.CoreLast, Gateway: c.Gateway, Silence: c.Silence}
	if b.Gateway != (chat.Gateway{}) {
		b.Gateway.Name = bn.cfg.Roster.NodeName(b.Gateway.Node)
	}
	switch {
	case c.Core:
		b.State = chat.BannerCore
	case c.Neighbours > 0:
		b.State = chat.BannerContact
	}
	return b
}

// refresh tells everybody when the banner has changed.
func (bn *banner) refresh() {
	b := bn.now()
	bn.mu.Lock()
	same := bn.shown.State == b.State && bn.shown.Contacts == b.Contacts && bn.shown.Silence == b.Silence && (b.State == chat.BannerCore || b.CoreLast.Sub(bn.shown.CoreLast) < time.Second)
	bn.shown = b
	bn.mu.Unlock()
	if !same {
		bn.cfg.Notify(identity.UserID{}, chat.Update{Kind: chat.UpdateBanner, Banner: &b})
	}
}
