// Package apitoken stores the API tokens of users, which work across restarts without a
// password. Phone apps and remembered browsers have tokens of their own kinds. Start with
// [Open], which returns the [Store].
//
// A token is a random secret that the node does not keep. Its file holds the user's id and a
// JSON record with the user's keys, encrypted under the secret and bound to the scope. As for
// TAK clients, package home passes on the vault's new key after a password change. A tracker's
// send-only token has none of those keys, only one that signs positions and alarms.
package apitoken

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/base/space"
	"outrider/node/internal/identity/credentials"
	"outrider/store/keep"
)

// Prefix begins every token, so that scanners find leaked ones.
const Prefix = "outrider_user_"

const (
	appPrefix = "outrider_app_"
	appLength = 64 // the longest topic of ntfy
	maxLabel  = 64
	idLength  = 32       // package home knows a client's file by it
	diskBytes = 32 << 10 // of a token's files, at most
)

// limits are per user. Each token in use takes one of the user's 16 sessions.
var limits = map[string]struct {
	most int
	name string
}{wire.CredentialAPIToken: {8, "API tokens"}, wire.CredentialPhoneApp: {4, "phone apps"}, wire.CredentialBrowser: {8, "remembered browsers"}}

// ErrInvalid means that a token is unknown, revoked, expired or damaged.
var ErrInvalid = errors.New("apitoken: invalid token")

// Accounts check passwords.
type Accounts interface {
	OpenKeys(ctx context.Context, user identity.UserID, password []byte) (chat.Keys, error)
}

// A Store is safe for concurrent use.
type Store struct {
	dir      string
	accounts Accounts
	budget   space.Budget
	expiry   *credentials.Expiry
	clock    Clock // may be nil

	mu      sync.Mutex
	used    map[string]time.Time // since the node started
	stuck   []string             // revoked, but the disk did not erase them
	revoked func(id string)
}

// Open returns the tokens of a data directory. floor is the disk space to leave free.
func Open(h *home.Home, accounts Accounts, floor int64, expiry *credentials.Expiry, clock Clock) *Store {
	return &Store{dir: h.Place("tokens"), accounts: accounts, expiry: expiry, clock: clock, budget: space.On(h.Place(), floor), used: map[string]time.Time{}, revoked: func(string) {}}
}

// OnRevoke sets the function that ends the open requests of a revoked token.
func (s *Store) OnRevoke(f func(id string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revoked = f
}

type record struct {
	Label   string    `json:"label"`
	Scope   string    `json:"scope"`
	Created time.Time `json:"created"`
	Keys    []byte    `json:"keys"`
	Kind    string    `json:"kind,omitempty"` // empty for an API token
	Browser Browser   `json:"browser,omitzero"`

	SendOnly bool        `json:"send_only,omitempty"` // Keys is empty
	Reports  *delegation `json:"reports,omitempty"`   // of a tracker, unless release 3 connected it
}

func (r record) kind() string { return cmp.Or(r.Kind, wire.CredentialAPIToken) }

func parse(raw []byte) (user identity.UserID, r record, ok bool) {
	n := copy(user[:], raw)
	ok = json.Unmarshal(raw[n:], &r) == nil
	return user, r, ok
}

func (r record) view(id string) wire.Credential {
	return wire.Credential{ID: id, Kind: r.kind(), Label: r.Label, Scope: r.Scope, Since: wire.At(r.Created), Expires: wire.At(r.Browser.End())}
}

func derive(token, purpose string) [32]byte {
	return identity.Derive(sha256.Sum256([]byte(token)), identity.LabelKeystoreVault, []byte("api token "+purpose))
}

func idOf(token string) string {
	id := derive(token, "id")
	return hex.EncodeToString(id[:idLength/2])
}

func (r record) key(token string) [32]byte { return derive(token, r.Kind+"key "+r.Scope) }

// Issue checks the user's password and creates a token, durably.
func (s *Store) Issue(ctx context.Context, user identity.UserID, q wire.NewAPIToken) (out wire.APIToken, err error) {
	if q.Label == "" || len(q.Label) > maxLabel || strings.ContainsFunc(q.Label, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return out, &chat.Plain{Text: "label must be a line of 1 to 64 bytes", Is: chat.ErrInvalid}
	}
	return s.add(ctx, user, q.Password, Prefix+secret(), record{Label: q.Label, Scope: q.Scope})
}

// IssueApp is Issue for a phone app. The caller defines what the scope means.
func (s *Store) IssueApp(ctx context.Context, user identity.UserID, q wire.NewAPIToken, sendOnly bool) (wire.APIToken, error) {
	return s.add(ctx, user, q.Password, (appPrefix + secret())[:appLength], record{Kind: wire.CredentialPhoneApp, Label: q.Label, Scope: q.Scope, SendOnly: sendOnly})
}

func secret() string { return strings.ToLower(rand.Text() + rand.Text()) }

func (s *Store) add(ctx context.Context, user identity.UserID, password, token string, r record) (out wire.APIToken, err error) {
	keys, err := s.accounts.OpenKeys(ctx, user, []byte(password))
	if err != nil {
		return out, err
	}
	r.Created = time.Now()
	id, key := idOf(token), r.key(token)
	if r.tracker() {
		r.Reports = delegate(token, keys.Device)
	}
	if !r.SendOnly {
		r.Keys, err = chat.WrapKeys(user, key, keys)
	}
	if err != nil {
		return out, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	existing, err := s.list(user)
	existing = slices.DeleteFunc(existing, func(c credentials.Credential) bool { return c.Kind != r.kind() || c.ID == id })
	switch limit := limits[r.kind()]; {
	case err != nil:
		return out, err
	case r.Kind == "" && slices.ContainsFunc(existing, func(c credentials.Credential) bool { return c.Label == r.Label }):
		return out, &chat.Plain{Text: "a token with that label exists: revoke it, or choose another label", Is: chat.ErrState}
	case len(existing) >= limit.most:
		return out, &chat.Plain{Text: fmt.Sprintf("a user can have %d %s: revoke one first", limit.most, limit.name), Is: chat.ErrState}
	case s.budget.Ask(diskBytes) != nil:
		return out, chat.ErrFull
	}
	out = wire.APIToken{Credential: r.view(id), Token: token}
	out.Expires = cmp.Or(s.expiry.Date(id, r.kind()), out.Expires)
	return out, s.write(id, user, key, r)
}

func (s *Store) path(id string) string { return filepath.Join(s.dir, id) }

func (s *Store) write(id string, user identity.UserID, key [32]byte, r record) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), keep.SyncDir(filepath.Dir(s.dir))); err != nil {
		return err
	}
	if !r.SendOnly {
		if err := home.Introduce(s.path(id), key); err != nil {
			return err
		}
	}
	return keep.Replace(s.path(id), bytes.Join([][]byte{user[:], raw}, nil))
}

// A Grant is what a valid token stands for.
type Grant struct {
	ID      string
	User    identity.UserID
	Scope   string
	Keys    chat.Keys // zero for a send-only token
	Kind    string
	Browser Browser

	reports *delegation // only of a send-only token
}

// Verify reads the token's file each time, so that a revocation applies at once.
func (s *Store) Verify(token string) (Grant, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := idOf(token)
	raw, err := os.ReadFile(s.path(id))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Grant{}, err
	}
	user, r, ok := parse(raw)
	if !ok || slices.Contains(s.stuck, id) || !s.expiry.Use(id, r.kind()) {
		return Grant{}, ErrInvalid
	}
	if r.SendOnly && r.tracker() { // the file's name proves the token
		s.used[id] = time.Now()
		return Grant{ID: id, User: user, Scope: r.Scope, Kind: r.Kind, reports: r.Reports}, nil
	}
	key := r.key(token)
	keys, err := chat.UnwrapKeys(user, key, r.Keys)
	if err != nil {
		return Grant{}, ErrInvalid
	}
	later, err := home.Inherit(s.path(id), key)
	if len(later) > 0 {
		keys.KEK = later[len(later)-1]
	}
	s.used[id] = time.Now()
	return Grant{id, user, r.Scope, keys, r.kind(), r.Browser, nil}, err
}

// Credentials implements credentials.Source.
func (s *Store) Credentials(user identity.UserID) ([]credentials.Credential, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list(user)
}

func (s *Store) list(user identity.UserID) (out []credentials.Credential, err error) {
	files, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, f := range files {
		id := f.Name()
		if len(id) != idLength || f.IsDir() {
			continue
		}
		raw, failed := os.ReadFile(s.path(id))
		err = errors.Join(err, failed)
		if owner, r, _ := parse(raw); r.Kind == wire.CredentialBrowser && s.expired(r.Browser) {
			err = errors.Join(err, s.erase(id))
		} else if owner == user { // a damaged one too, so that it can be removed
			c := r.view(id)
			c.Used = wire.At(s.used[id])
			entry := credentials.Credential{Credential: c, End: func() error { return s.revoke(id) }}
			if r.tracker() && !r.SendOnly {
				entry.Harden = func() error { return s.dropKeys(id) }
			}
			out = append(out, entry)
		}
	}
	slices.SortFunc(out, func(a, b credentials.Credential) int { return a.Since.Compare(b.Since.Time) })
	return out, err
}

func (s *Store) revoke(id string) error {
	s.mu.Lock()
	err := s.erase(id)
	revoked := s.revoked
	s.mu.Unlock()
	revoked(id)
	return err
}

// Erase revokes a token without calling the function of OnRevoke.
func (s *Store) Erase(id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.erase(id)
}

func (s *Store) erase(id string) error {
	delete(s.used, id)
	err := errors.Join(home.Disinherit(s.path(id)), keep.SyncDir(s.dir))
	if err != nil && !slices.Contains(s.stuck, id) {
		s.stuck = append(s.stuck, id)
	}
	return err
}
