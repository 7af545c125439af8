package apitoken

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
)

var errNotUnlocked = &chat.Plain{Text: "a send-only token works only after its user has logged in on this node", Is: chat.ErrLocked}

// tracker reports whether a token is for an app that only sends positions and alarms.
func (r record) tracker() bool {
	app, _, _ := strings.Cut(r.Scope, " ")
	return r.Kind == wire.CredentialPhoneApp && (app == "owntracks" || app == "traccar")
}

// SendOnly reports whether the token holds no key.
func (g Grant) SendOnly() bool { return empty(g.Keys) }

func empty(keys chat.Keys) bool { return keys.KEK == [32]byte{} }

// dropKeys makes a tracker's token send-only. The keys are overwritten first, so a crash can
// end the token but cannot leave them behind.
func (s *Store) dropKeys(id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	raw, err := os.ReadFile(s.path(id))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // revoked meanwhile
	}
	user, r, ok := parse(raw)
	if !ok {
		return err
	}
	if err := home.Disinherit(s.path(id)); err != nil {
		return err
	}
	r.Keys, r.SendOnly = nil, true
	return s.write(id, user, [32]byte{}, r)
}
