package users_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/blob"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/users"
	"outrider/node/mail"
)

// These wrappers call hold before each operation that syncs by itself.
type (
	heldRoster struct {
		chat.Roster
		hold func(string)
	}
	heldBlobs struct {
		chat.Blobs
		hold func(string)
	}
	heldAgent struct {
		*mail.Post
		hold func(string)
	}
	heldVault struct {
		chat.Vault
		hold func(string)
	}
)

func (h heldRoster) PublishPrekeys(ctx context.Context, d identity.DeviceID, keys []prekey.Publication) error {
	h.hold("prekeys")
	return h.Roster.PublishPrekeys(ctx, d, keys)
}

func (h heldBlobs) Drop(ctx context.Context, root blob.Root) error {
	h.hold("deletion")
	return h.Blobs.Drop(ctx, root)
}

func (h heldAgent) Steer(ctx context.Context, root blob.Root, c steer.Change) error {
	h.hold("schedule")
	return h.Post.Steer(ctx, root, c)
}

func (h heldVault) Commit() error {
	h.hold("vault")
	return h.Vault.Commit()
}

func TestSessionLockIsFreeDuringCallsThatSync(t *testing.T) {
	t.Run("journal", func(t *testing.T) { checkLockIsFree(t, false) })
	t.Run("trial", func(t *testing.T) { checkLockIsFree(t, true) })
}

func checkLockIsFree(t *testing.T, onTrial bool) {
	p, ctx := startDiskPair(t, onTrial), t.Context()
	alice := p.alice
	var held sync.Map
	loggedIn := make(chan struct{})
	hold := func(call string) {
		if call == "prekeys" {
			<-loggedIn
		}
		select {
		case <-loggedIn:
		default:
			return // the login writes the vault before there is a session
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := wait.Poll(ctx, "the lock", func() (bool, error) { return users.LockIsFree(alice.session), nil }); err != nil {
			t.Errorf("%s: the session's lock is held, want it free", call)
		}
		held.Store(call, true)
	}
	wasHeld := func(call string) {
		p.await(call, func() bool {
			_, ok := held.LoadAndDelete(call)
			return ok
		})
	}
	alice.stop()
	alice.adapt = func(cfg *chat.Config) {
		cfg.Roster = heldRoster{cfg.Roster, hold}
		cfg.Blobs = heldBlobs{cfg.Blobs, hold}
		cfg.Agent = heldAgent{cfg.Agent.(*mail.Post), hold}
		cfg.Accounts = wrappedAccounts{cfg.Accounts, func(v chat.Vault) chat.Vault { return heldVault{v, hold} }}
	}
	alice.start(alice.disk)
	close(loggedIn)
	wasHeld("prekeys")

	m := must(alice.session.SendFile(ctx, chat.FileDraft{To: identity.With(p.bob.User), Name: "map"}, strings.NewReader("a map")))
	must(alice.session.Talk().Transfers().Steer(ctx, m.ID, steer.Change{State: new(steer.Paused)}))
	wasHeld("schedule")
	must(alice.session.Recall(ctx, m.ID))
	wasHeld("deletion")
	wasHeld("vault")
	alice.svc.Lock(alice.User)
	if !onTrial { // only a log leaves something to write at the logout
		wasHeld("vault")
	}
}
