package node

import (
	"context"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/archive"
	"outrider/node/chat"
	"outrider/node/chat/users"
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

func serveVerification(service *users.Service) api.Feature {
	return api.ServeVerification(func(ctx context.Context, from, to identity.UserID, step content.VerifyStep, fingerprint, once string) (chat.Message, error) {
		s, ok := service.Session(from)
		if !ok {
			return chat.Message{}, chat.ErrLocked
		}
		return users.Verify(ctx, s, to, step, fingerprint, once)
	})
}
