package home

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// maxGenerations is how many network secrets are kept: control objects were
// sealed under them.
const maxGenerations = 16

// A Signer is an admin's open key: it certifies.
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

// revokesNobody reports whether a secret followed older ones for its age alone.
// Its voucher then names no revocation, or one that an older secret followed
// already.
func (s Secret) revokesNobody(older []Secret) bool {
	v, err := identity.ParseVoucher(s.Voucher)
	return err == nil && (v.After == 0 || slices.ContainsFunc(older, func(o Secret) bool {
		before, err := identity.ParseVoucher(o.Voucher)
		return err == nil && before.Signer == v.Signer && before.After >= v.After
	}))
}

// Newest is the secret that everything is sealed under.
func (m *Membership) Newest() identity.NetworkSecret { return m.Secrets[0].plain() }

// All returns every secret that is kept, newest first.
func (m *Membership) All() (out []identity.NetworkSecret) {
	for _, s := range m.Secrets {
		out = append(out, s.plain())
	}
	return out
}

// Generations returns all secrets that are kept, newest first, in the roster's words.
func (m *Membership) Generations() (out []roster.Generation) {
	for _, s := range m.Secrets {
		out = append(out, s.generation())
	}
	return out
}

// Live returns the secrets that count at a time: the newest, and each older one
// for a while after it was replaced.
func (m *Membership) Live(now time.Time, grace time.Duration) (out []identity.NetworkSecret) {
	for i, s := range m.Secrets {
		if i == 0 || s.Retired == 0 || now.Before(time.Unix(s.Retired, 0).Add(grace)) {
			out = append(out, s.plain())
		}
	}
	return out
}

// withGenerations returns secrets with others added, newest first. What is
// replaced by a newer one is marked with the time; it never begins anew.
func withGenerations(have []Secret, news []roster.Generation, now time.Time) []Secret {
	out := slices.Clone(have)
	for _, g := range news {
		s := Secret{Generation: g.Secret.Generation, Secret: g.Secret.Secret, Voucher: g.Voucher, Admin: g.Admin}
		at := slices.IndexFunc(out, func(o Secret) bool { return o.plain() == g.Secret })
		if at < 0 {
			out = append(out, s)
			continue
		}
		if len(s.Voucher) > 0 { // a join link brings none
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

// AddGenerations keeps secrets that a neighbour has handed over.
func (h *Home) AddGenerations(news []roster.Generation, now time.Time) error {
	return h.change(func() error {
		h.state.Network.Secrets = withGenerations(h.state.Network.Secrets, news, now)
		return nil
	})
}

// StartGeneration keeps objects to be published and the network secret that
// follows a revocation. The objects are sealed under the secret that all have
// now: whoever was away must be able to read the revocation first.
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
	return g, h.attempt(func() error {
		if err := h.publish(objects...); err != nil {
			return err
		}
		h.state.Network.Secrets = withGenerations(h.state.Network.Secrets, []roster.Generation{g}, now)
		return nil
	})
}

// PageSecret returns the network and the secret that its page authority is made
// from: the first since somebody was revoked. One that followed for its age alone
// must not cost every phone the certificate that it has installed.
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
