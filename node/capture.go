package node

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/admin/capture"
)

func (n *member) newEraser() *capture.Eraser {
	return &capture.Eraser{
		Self: n.home.ID(), Roster: n.roster, Policies: n.rules.State, Erase: n.erase,
		OpenKeys: func(ctx context.Context, user identity.UserID, password []byte) (chat.Keys, error) {
			return n.chat.OpenKeys(ctx, user, password)
		},
	}
}

func (n *member) standby() capture.Standby {
	return capture.Standby{Home: n.home, Roster: n.roster, Page: n.listeners.Page, Log: n.log}
}
