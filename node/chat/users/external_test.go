package users

import (
	"context"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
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

// LockIsFree reports whether nobody holds a session's lock.
func LockIsFree(s *Session) (free bool) {
	s.mu.Peek(func() { free = true })
	return free
}

// Receive opens bundles as one batch.
func Receive(ctx context.Context, s *Session, batch ...bundle.Bundle) {
	var events []chat.Arrived
	for _, b := range batch {
		events = append(events, chat.Arrived{ID: b.ID(), Tag: b.Header.Tag, Kind: b.Header.Kind})
	}
	s.receive(ctx, events)
}

type readOnlyVault struct{ chat.Vault }

func (readOnlyVault) Put([16]byte, []byte) error { return nil }
func (readOnlyVault) Shred([16]byte) error       { return nil }
func (readOnlyVault) Commit() error              { return nil }

// OpensAs reports whether the keys in a vault's files decrypt a bundle to a message of a type.
func (h FakeHost) OpensAs(s *Session, files chat.Vault, b bundle.Bundle, want envelope.Type) (opens bool) {
	s.ifUnlocked(func() {
		ring := must(envelope.NewKeyring(readOnlyVault{files}, s.parts.Recs, envelope.Self{
			Kinds: epochs.Kinds(s.Cfg), Network: s.Cfg.Network, TagKeys: s.Cfg.TagKeys, User: s.User, Device: s.Device, Key: h.Keys.Device,
			NotAfter: h.Keys.Chain.Leaf().NotAfter, MaxDelay: s.Cfg.MaxDelay, Lookup: envelope.LookupFunc(s.parts.Epochs.LookupSigner), Elapsed: s.Cfg.Clock.Elapsed,
		}, s.Cfg.Clock.Now))
		m, err := ring.Open(b.Header.Tag, b.Header.Raw(), b.Payload)
		opens = err == nil && m.Inner.Type == want
	})
	return opens
}
