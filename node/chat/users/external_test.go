package users

import (
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// This file serves the tests in package users_test, which may import node/mail.

// A FakeHost is a user on a node. Its Config lacks the agent and the stores.
type FakeHost struct {
	Name   string
	User   identity.UserID
	Keys   chat.Keys
	Config chat.Config
}

// FakeHosts makes a network with one node for each name.
func FakeHosts(t *testing.T, names ...string) (hosts []FakeHost) {
	w := newWorld(t)
	for _, name := range names {
		n := w.node(name)
		d := w.device(w.user(name), n)
		hosts = append(hosts, FakeHost{Name: name, User: d.user.id, Keys: d.keys, Config: chat.Config{
			Self: n.id, Network: w.network, TagKeys: [][32]byte{{1}}, MaxTTL: 24 * time.Hour, MaxDelay: 30 * 24 * time.Hour,
			Accounts: accounts{n}, Roster: roster{n}, Clock: clock{n},
		}})
	}
	return hosts
}

// KeyOfMessage names the key that a sent message is encrypted with. It is zero if the disk failed
// before the encryption.
func KeyOfMessage(s *Session, id chat.MessageID) (key envelope.Ref) {
	s.ifUnlocked(func() {
		if b := must(s.hist.Get(id)).Sealed; b != nil {
			key = envelope.Ref{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index}
		}
	})
	return key
}
