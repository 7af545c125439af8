package apitoken

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/store/keep"
)

// Browser is what the node needs to restore a browser's session. Its token is the session's cookie.
type Browser struct {
	Expires time.Time `json:"expires"`
	Input   time.Time `json:"input"` // the user's last
	Locked  bool      `json:"locked"`
	Watch   bool      `json:"watch"`
	Phone   bool      `json:"phone,omitempty"`   // see wire.Remember
	Account *uint32   `json:"account,omitempty"` // of a browser on this machine

	// ConfirmedEnd is Expires by the node's confirmed time, or zero if the session has never had
	// that time. Expires and Input are by the machine's clock, which may stop while it is off.
	ConfirmedEnd time.Time `json:"confirmed_end,omitzero"`
}

// End returns the best known date of the session's expiry.
func (b Browser) End() time.Time { return cmp.Or(b.ConfirmedEnd, b.Expires) }

// A Clock is the node's clock for credentials.
type Clock interface {
	Now() time.Time
	Corroborated() bool
	Suspect() bool
}

// ConfirmedTime returns the node's time, and whether it is certain enough to count downtime by.
func (s *Store) ConfirmedTime() (now time.Time, ok bool) {
	if s.clock == nil || !s.clock.Corroborated() || s.clock.Suspect() {
		return time.Time{}, false
	}
	return s.clock.Now(), true
}

// expired reports whether a browser's session is over by the machine's clock or the confirmed time.
func (s *Store) expired(b Browser) bool {
	if time.Now().After(b.Expires) {
		return true
	}
	now, ok := s.ConfirmedTime()
	return ok && !b.ConfirmedEnd.IsZero() && now.After(b.ConfirmedEnd)
}

// Remember checks the user's password and stores their keys under a session's token.
func (s *Store) Remember(ctx context.Context, user identity.UserID, password, token, label string, b Browser) (id string, err error) {
	out, err := s.add(ctx, user, password, token, record{Kind: wire.CredentialBrowser, Label: label, Browser: b})
	return out.ID, err
}

// Update replaces the state of a remembered browser.
func (s *Store) Update(id string, b Browser) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	raw, err := os.ReadFile(s.path(id))
	user, r, ok := parse(raw)
	if !ok {
		return errors.Join(ErrInvalid, err)
	}
	r.Browser = b
	if raw, err = json.Marshal(r); err != nil {
		return err
	}
	return keep.Replace(s.path(id), bytes.Join([][]byte{user[:], raw}, nil))
}

// ForgetBrowsers revokes a user's remembered browsers, including those that have not returned since a restart.
func (s *Store) ForgetBrowsers(user identity.UserID) error {
	all, err := s.Credentials(user)
	for _, c := range all {
		if c.Kind == wire.CredentialBrowser {
			err = errors.Join(err, c.End())
		}
	}
	return err
}
