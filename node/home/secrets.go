package home

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// maxGenerations is how many network secrets are kept. The network secret is a key that all
// nodes share; each rotation makes a new generation of it. Old generations are needed to
// decrypt the control objects (certificates, revocations and the like) that were encrypted with
// them.
const maxGenerations = 16

// A Signer is an unlocked admin key with its certificate.
type Signer struct {
	Key  identity.PrivateKey
	Cert identity.Certificate
}

func (s Secret) plain() identity.NetworkSecret {
	return identity.NetworkSecret{Generation: s.Generation, Secret: s.Secret}
}

func (s Secret) generation() roster.Generation {
	return roster.Generation{Secret: s.plain(), Voucher: s.Voucher, Admin: s.Admin}
}

// revokesNobody reports whether s replaced olderSecrets in a routine rotation, rather than
// after a revocation. A secret's voucher is an admin's signature over it, and names the
// revocation that the secret follows. After a routine rotation the voucher names no revocation,
// or one that an older secret's voucher already covers.
func (s Secret) revokesNobody(olderSecrets []Secret) bool {
	v, err := identity.ParseVoucher(s.Voucher)
	return err == nil && (v.After == 0 || slices.ContainsFunc(olderSecrets, func(o Secret) bool {
		before, err := identity.ParseVoucher(o.Voucher)
		return err == nil && before.Signer == v.Signer && before.After >= v.After
	}))
}

// Newest returns the current network secret, with which new control objects are encrypted.
func (m *Membership) Newest() identity.NetworkSecret { return m.Secrets[0].plain() }

// All returns all stored network secrets, newest first.
func (m *Membership) All() (out []identity.NetworkSecret) {
	for _, s := range m.Secrets {
		out = append(out, s.plain())
	}
	return out
}

// Generations returns all stored network secrets with their vouchers, newest first.
func (m *Membership) Generations() (out []roster.Generation) {
	for _, s := range m.Secrets {
		out = append(out, s.generation())
	}
	return out
}

// Live returns the network secrets that are valid at the given time: the newest, and those that
// were replaced within the grace period.
func (m *Membership) Live(now time.Time, grace time.Duration) (out []identity.NetworkSecret) {
	for i, s := range m.Secrets {
		if i == 0 || s.Retired == 0 || now.Before(time.Unix(s.Retired, 0).Add(grace)) {
			out = append(out, s.plain())
		}
	}
	return out
}

// withGenerations merges the received secrets into the stored ones, and returns at most
// maxGenerations secrets, newest first. It marks each newly replaced secret as retired at the
// given time, and never resets that time.
func withGenerations(stored []Secret, received []roster.Generation, now time.Time) []Secret {
	out := slices.Clone(stored)
	for _, g := range received {
		s := Secret{Generation: g.Secret.Generation, Secret: g.Secret.Secret, Voucher: g.Voucher, Admin: g.Admin}
		at := slices.IndexFunc(out, func(o Secret) bool { return o.plain() == g.Secret })
		if at < 0 {
			out = append(out, s)
			continue
		}
		if len(s.Voucher) > 0 { // a secret from a join link has no voucher
			s.Retired = out[at].Retired
			out[at] = s
		}
	}
	slices.SortFunc(out, func(a, b Secret) int { return a.generation().Compare(b.generation()) })
	for i := range out[1:] {
		if s := &out[i+1]; s.Retired == 0 {
			s.Retired = max(1, now.Unix())
		}
	}
	return out[:min(len(out), maxGenerations)]
}

// AddGenerations stores network secrets received from a neighbour.
func (h *Home) AddGenerations(received []roster.Generation, now time.Time) error {
	return h.change(func() error {
		h.state.Network.Secrets = withGenerations(h.state.Network.Secrets, received, now)
		return nil
	})
}

// StartGeneration creates and stores the network secret that follows a revocation, and queues
// objects for publication in the same write. The objects are encrypted with the previous
// secret, because a node that was away must be able to read the revocation first.
func (h *Home) StartGeneration(by Signer, revocation roster.Object, objects []roster.Object, r *roster.Roster, now time.Time) (g roster.Generation, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	m := h.state.Network
	secret, err := r.NextSecret(m.Secrets[0].Generation, revocation)
	if err != nil {
		return g, err
	}
	v, err := secret.Vouch(m.ID, by.Key, revocation.Number, now)
	if err != nil {
		return g, fmt.Errorf("home: new network secret: %w", err)
	}
	g = roster.Generation{Secret: secret, Voucher: v.Raw(), Admin: by.Cert.Raw()}
	return g, h.changeLocked(func() error {
		if err := h.publish(objects...); err != nil {
			return err
		}
		h.state.Network.Secrets = withGenerations(h.state.Network.Secrets, []roster.Generation{g}, now)
		return nil
	})
}

// PageSecret returns the network's ID and the secret from which the web app's network-wide CA
// is derived. That is the first secret since the last revocation rather than the newest,
// because a routine rotation must not invalidate the CA that every phone has installed.
func (h *Home) PageSecret() (id identity.NetworkID, secret identity.NetworkSecret, ok bool) {
	m := h.Network()
	if m == nil {
		return id, secret, false
	}
	at := 0
	for at+1 < len(m.Secrets) && m.Secrets[at].revokesNobody(m.Secrets[at+1:]) {
		at++
	}
	return m.ID, m.Secrets[at].plain(), true
}
