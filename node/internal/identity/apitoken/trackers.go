package apitoken

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
)

var errNotUnlocked = &chat.Plain{Text: "this token works only after its user has logged in on this node: connect the app again", Is: chat.ErrLocked}

// tracker reports whether a token is for an app that only sends positions and alarms.
func (r record) tracker() bool {
	app, _, _ := strings.Cut(r.Scope, " ")
	return r.Kind == wire.CredentialPhoneApp && (app == "owntracks" || app == "traccar")
}

// SendOnly reports whether the token holds none of its user's keys.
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

// A delegation lets a tracker's token sign reports. The key is derived from the token and the
// salt, so erasing the token's file destroys it.
type delegation struct {
	Device identity.DeviceID `json:"device"`
	Salt   string            `json:"salt"`
	Grant  []byte            `json:"grant"`
}

func reportKey(token, salt string) identity.PrivateKey {
	return identity.PrivateKeyFromSeed(derive(token, "report "+salt))
}

func delegate(token string, device identity.PrivateKey) *delegation {
	salt := secret()
	r := envelope.NewReporter(device, reportKey(token, salt))
	return &delegation{Device: r.Device, Salt: salt, Grant: r.Grant}
}

// Reporter verifies a send-only token, and returns the key with which it signs reports.
func (s *Store) Reporter(token string) (envelope.Reporter, error) {
	g, err := s.Verify(token)
	if err != nil {
		return envelope.Reporter{}, err
	}
	d := g.reports
	if d == nil {
		return envelope.Reporter{}, errNotUnlocked
	}
	return envelope.Reporter{Device: d.Device, Key: reportKey(token, d.Salt), Grant: d.Grant}, nil
}
