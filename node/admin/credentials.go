package admin

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/identity/credentials"
)

// Credentials lists a user's setup code and recovery copy on this node, and their devices on all nodes.
func (a *Accounts) Credentials(user identity.UserID) (out []credentials.Credential, _ error) {
	add := func(c wire.Credential, end func() error) {
		out = append(out, credentials.Credential{Credential: c, End: end})
	}
	a.mu.Lock()
	for _, c := range a.codes {
		if c.user == user && time.Now().Before(c.expires) {
			add(wire.Credential{ID: "code", Kind: wire.CredentialCode, Expires: wire.At(c.expires)}, func() error { a.removeCode(c); return nil })
		}
	}
	a.mu.Unlock()
	if a.office.Home.Accounts.HasRecovery(user) {
		add(wire.Credential{ID: "recovery", Kind: wire.CredentialRecovery}, func() error { return a.EndSheet(context.Background(), user) })
	}
	for _, d := range a.office.Roster.Devices(user) {
		if a.Unlinker != nil {
			if end := a.Unlinker(d); end != nil {
				c := wire.Credential{ID: d.ID.String(), Kind: wire.CredentialDevice, Linked: true, Expires: wire.At(d.Chain.Until())}
				if a.NodeName != nil {
					c.Label = a.NodeName(d)
				}
				add(c, end)
				continue
			}
		}
		here := a.DeviceHere != nil && a.DeviceHere(user) == d.ID
		add(wire.Credential{ID: d.ID.String(), Kind: wire.CredentialDevice, Current: here, Expires: wire.At(d.Chain.Until())}, func() error {
			return &chat.Plain{Text: "only an admin can end a device: outrider revoke device " + d.ID.String(), Is: chat.ErrRole}
		})
	}
	return out, nil
}

// FindUser returns the one user with the given name or id.
func (a *Accounts) FindUser(who string) (identity.UserID, error) { return a.office.knownUser(who) }
