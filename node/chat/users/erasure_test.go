package users_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/users"
	"outrider/node/mail"
)

// A delayingAgent hides each arrived bundle from chat until it is released.
type delayingAgent struct {
	*mail.Post
	arrived  chan bundle.Bundle
	released sync.Map
}

func (a *delayingAgent) Load(ctx context.Context, id bundle.ID) (bundle.Bundle, error) {
	if b, ok := a.released.Load(id); ok {
		return b.(bundle.Bundle), nil
	}
	if b, err := a.Post.Load(ctx, id); err == nil {
		a.arrived <- b
	}
	return bundle.Bundle{}, chat.ErrNotFound
}

// wrappedAccounts passes each vault that it opens through wrap.
type wrappedAccounts struct {
	chat.Accounts
	wrap func(chat.Vault) chat.Vault
}

func (a wrappedAccounts) OpenVault(user identity.UserID, kek [32]byte) (chat.Vault, error) {
	v, err := a.Accounts.OpenVault(user, kek)
	return a.wrap(v), err
}

func TestMessageRecalledOnArrivalIsErased(t *testing.T) {
	for _, oneBatch := range []bool{true, false} {
		t.Run(fmt.Sprint("in one batch: ", oneBatch), func(t *testing.T) {
			p, ctx := newDiskPair(t), t.Context()
			p.send("hello")
			bob, agent := p.bob, &delayingAgent{arrived: make(chan bundle.Bundle, 100)}
			var files chat.Vault
			bob.stop()
			bob.adapt = func(cfg *chat.Config) {
				agent.Post = cfg.Agent.(*mail.Post)
				cfg.Agent = agent
				cfg.Accounts = wrappedAccounts{cfg.Accounts, func(v chat.Vault) chat.Vault {
					files = v
					return v
				}}
			}
			bob.start(bob.disk)
			p.link()
			next := func(kind envelope.Type) (b bundle.Bundle) {
				p.await("a bundle that the vault's files open", func() bool {
					select {
					case b = <-agent.arrived:
						return bob.OpensAs(bob.session, files, b, kind)
					default:
						return false
					}
				})
				return b
			}
			m := must(p.alice.session.Send(ctx, chat.Draft{To: identity.With(bob.User), Text: "wrong order"}))
			text := next(content.TypeText)
			must(p.alice.session.Recall(ctx, m.ID))
			recall := next(content.TypeRecall)
			agent.released.Store(text.ID(), text)
			agent.released.Store(recall.ID(), recall)
			if oneBatch {
				users.Receive(ctx, bob.session, text, recall)
			} else {
				users.Receive(ctx, bob.session, recall)
				users.Receive(ctx, bob.session, text)
			}
			if got := bob.shows("wrong order"); got != 0 {
				t.Errorf("the text is shown %d times, want 0", got)
			}
			if bob.OpensAs(bob.session, files, text, content.TypeText) {
				t.Error("the vault's files decrypt the text, want its key erased")
			}
		})
	}
}
