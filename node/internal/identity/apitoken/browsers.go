package apitoken

import (
	"bytes"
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
	Account *uint32   `json:"account,omitempty"` // of a browser on this machine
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
