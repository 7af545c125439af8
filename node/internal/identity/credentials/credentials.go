// Package credentials lists and ends everything that gives access to a user's account on this
// node, apart from logins, which package api adds. Whatever issues a credential is a Source, so
// that the list and a sign-out cannot disagree. Start with [Source] and [SignOut]. [Expiry]
// ends old credentials in a hardened network.
package credentials

import (
	"errors"
	"fmt"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// A Source issues credentials.
type Source interface {
	Credentials(identity.UserID) ([]Credential, error)
}

// A Credential is an entry of the list, with the means to end it.
type Credential struct {
	wire.Credential
	End func() error
	// Connected is set while a client has a connection open with it, which counts as use.
	Connected bool
	// Harden erases the keys that it may not hold in a hardened network. It is nil if there are none.
	Harden func() error
}

// Sources are all those of a node.
type Sources []Source

// Credentials also returns what it could list when a source fails.
func (s Sources) Credentials(user identity.UserID) (all []Credential, err error) {
	for _, source := range s {
		list, e := source.Credentials(user)
		all = append(all, list...)
		err = errors.Join(err, e)
	}
	return all, err
}

// End ends one of a user's credentials.
func End(s Source, user identity.UserID, id string) (wire.Credential, error) {
	all, err := s.Credentials(user)
	for _, c := range all {
		if c.ID == id {
			return c.Credential, c.End()
		}
	}
	if err == nil {
		err = &chat.Plain{Text: "the user has no credential with that id on this node", Is: chat.ErrNotFound}
	}
	return wire.Credential{}, err
}

// SignOut ends every credential that a client can hold, and goes on after a failure. Devices
// and the recovery copy stay: they are encrypted keys on nodes, and without them the user
// could not log in again or would lose messages.
func SignOut(s Source, user identity.UserID) ([]wire.Credential, error) {
	return endWhere(s, user, heldByClient)
}

// EndAll is SignOut, and also ends the user's linked devices and, with recovery, the recovery
// copy. The user must be logged in, because the devices' revocations are stored under their keys.
func EndAll(s Source, user identity.UserID, recovery bool) error {
	_, err := endWhere(s, user, func(c Credential) bool {
		return heldByClient(c) || c.Linked || recovery && c.Kind == wire.CredentialRecovery
	})
	return err
}

func heldByClient(c Credential) bool {
	return c.Kind != wire.CredentialDevice && c.Kind != wire.CredentialRecovery
}

func endWhere(s Source, user identity.UserID, selected func(Credential) bool) (ended []wire.Credential, err error) {
	ended = []wire.Credential{}
	all, err := s.Credentials(user)
	for _, c := range all {
		if !selected(c) {
			continue
		}
		if e := c.End(); e != nil {
			err = errors.Join(err, fmt.Errorf("end %s: %w", c.Kind, e))
		} else {
			ended = append(ended, c.Credential)
		}
	}
	return ended, err
}
