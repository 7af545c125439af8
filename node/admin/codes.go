package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/apierr"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// codeAlphabet is Crockford's base32: no letter that reads like a digit.
const codeAlphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"

const (
	codeLength = 10 // characters: 50 bits, far beyond what a limited rate of guesses finds in a day
	maxCodes   = 16 // at once
)

// Accounts brings users to their keys on this node (AccountService). Codes are
// kept in memory only: they end with the node, or with their time, or when
// they are spent, and nothing of them is ever written.
type Accounts struct {
	Doors
	office *Office

	mu    sync.Mutex
	codes []*code
}

// Doors is what Accounts needs beside the office.
type Doors struct {
	Links    identity.Clock             // by which links end
	Page     Page                       // where codes are typed
	Lock     func(user identity.UserID) // forgets a user's open keys
	NewVault func(user identity.UserID) // what opens a user's keys without the password has to open them anew

	// DeviceHere returns a user's device on this node, or zero if that is not known. It may be nil.
	DeviceHere func(user identity.UserID) identity.DeviceID
	// Unlinker returns what ends a device without an admin, or nil. It may be nil.
	Unlinker func(roster.Device) func() error
}

// Page is where the node's page is.
type Page interface {
	SecureURLs() []string // for every machine
	LocalURLs() []string  // for browsers on this one
}

var _ AccountService = (*Accounts)(nil)

// NewAccounts returns Accounts.
func NewAccounts(o *Office, d Doors) *Accounts { return &Accounts{Doors: d, office: o} }

// A code is an enrolment that waits for its user's password.
type code struct {
	digest  [32]byte
	user    identity.UserID
	name    string
	newKey  bool // the user has keys here; these replace them
	expires time.Time
	redeem  func(ctx context.Context, password []byte) error
}

// NewCode certifies a user with the admin's keys, or opens a join link, and
// keeps the rest for whoever brings the code.
func (a *Accounts) NewCode(ctx context.Context, q NewCode) (Code, error) {
	var c *code
	var err error
	if q.Link != "" {
		c, err = a.byLink(ctx, q)
	} else {
		c, err = a.byAdmin(ctx, q)
	}
	if err != nil {
		return Code{}, Sorted(err)
	}
	text := newCodeText()
	c.digest, c.expires = digestOf(text), time.Now().Add(q.TTL)
	if err := a.keep(c); err != nil {
		return Code{}, err
	}
	out := Code{Code: text, Name: c.name, NewKey: c.newKey, Expires: c.expires}
	if urls := a.Page.SecureURLs(); len(urls) > 0 {
		out.URL = urls[0] + "c/#CODE-" + text
	}
	if urls := a.Page.LocalURLs(); len(urls) > 0 {
		out.LocalURL = urls[0] + "c/#CODE-" + text
	}
	return out, nil
}

func newCodeText() string {
	var random [codeLength]byte
	rand.Read(random[:]) // never fails: crypto/rand
	text := make([]byte, 0, codeLength+1)
	for i, b := range random {
		if i == codeLength/2 {
			text = append(text, '-')
		}
		text = append(text, codeAlphabet[b%32]) // 256 is a multiple of 32: no character is likelier
	}
	return string(text)
}

// digestOf is a code as people type it, hashed: small letters, spaces, O for 0
// and I or L for 1 are all right.
func digestOf(text string) [32]byte {
	text = strings.Map(func(r rune) rune {
		switch r {
		case 'O':
			return '0'
		case 'I', 'L':
			return '1'
		}
		if strings.ContainsRune(codeAlphabet, r) {
			return r
		}
		return -1
	}, strings.ToUpper(text))
	return sha256.Sum256([]byte(text))
}

// keep enters a code. A user has one at a time.
func (a *Accounts) keep(c *code) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.codes = slices.DeleteFunc(a.codes, func(o *code) bool {
		return !time.Now().Before(o.expires) || o.user == c.user || typed.SameName(o.name, c.name)
	})
	if len(a.codes) >= maxCodes {
		return fmt.Errorf("admin: new code: %d setup codes are unused, which is the limit: %w", maxCodes, chat.ErrBusy)
	}
	a.codes = append(a.codes, c)
	return nil
}

// find returns the code that is still good.
func (a *Accounts) find(text string) (*code, error) {
	digest := digestOf(text)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.codes {
		if subtle.ConstantTimeCompare(c.digest[:], digest[:]) == 1 && time.Now().Before(c.expires) {
			return c, nil
		}
	}
	return nil, apierr.ErrCode
}

// take removes a code, so that nobody else spends it meanwhile.
func (a *Accounts) take(c *code) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	at := slices.Index(a.codes, c)
	if at < 0 {
		return false
	}
	a.codes = slices.Delete(a.codes, at, at+1)
	return true
}

// CheckCode is part of AccountService.
func (a *Accounts) CheckCode(_ context.Context, text string) (CodeInfo, error) {
	c, err := a.find(text)
	if err != nil {
		return CodeInfo{}, err
	}
	words, err := deeplink.Words()
	if err != nil {
		return CodeInfo{}, err
	}
	return CodeInfo{Name: c.name, NetworkName: a.office.Home.Network().Name, NewKey: c.newKey, Expires: c.expires, Words: words}, nil
}

// Redeem is part of AccountService. A code whose redeeming failed is good again:
// nothing was changed.
func (a *Accounts) Redeem(ctx context.Context, text string, password []byte, newKey bool) (identity.UserID, error) {
	c, err := a.find(text)
	if err != nil {
		return identity.UserID{}, err
	}
	if c.newKey && !newKey {
		return identity.UserID{}, apierr.ErrNewKey
	}
	if !a.take(c) {
		return identity.UserID{}, apierr.ErrCode
	}
	if err := c.redeem(ctx, password); err != nil {
		a.mu.Lock()
		a.codes = append(a.codes, c)
		a.mu.Unlock()
		return identity.UserID{}, Sorted(err)
	}
	a.office.Published()
	return c.user, nil
}

// byLink prepares what a join link is for: a user of this network whom the
// admin certified elsewhere.
func (a *Accounts) byLink(ctx context.Context, q NewCode) (*code, error) {
	h := a.office.Home
	j, _, err := deeplink.OpenJoin(ctx, q.Link, q.LinkPassword, a.Links)
	if err != nil {
		return nil, err
	}
	user := identity.UserID(j.Delegate.Subject)
	if j.Delegate.Roles&identity.RoleUser == 0 {
		return nil, errors.New("admin: new code: the link is for a node, not for a user")
	}
	if h.Hosts(user) {
		return a.nextByLink(j, user)
	}
	if err := h.CheckJoin(j); err != nil {
		return nil, err
	}
	link, linkPassword := q.Link, slices.Clone(q.LinkPassword)
	return &code{user: user, name: j.User, redeem: func(ctx context.Context, password []byte) error {
		_, _, err := h.Join(ctx, home.JoinRequest{Link: link, LinkPassword: linkPassword, Password: password}, a.Links)
		return err
	}}, nil
}

// nextByLink prepares the next keys of a user who lives here, by a link that
// the admin made for that (UserRequest.Generation).
func (a *Accounts) nextByLink(j deeplink.Join, user identity.UserID) (*code, error) {
	known, ok := a.office.Roster.User(user)
	for _, gone := range a.office.Roster.Gone(user.String()) {
		known, ok = roster.User{Name: gone.Name, Generation: gone.Generation}, true
	}
	switch {
	case j.Network != a.office.Home.Network().ID:
		return nil, fmt.Errorf("admin: new code: the link is for another network: %w", chat.ErrInvalid)
	case !ok:
		return nil, fmt.Errorf("admin: new code: an admin has to decide about this user first: %w", apierr.ErrConflict)
	case j.Delegate.Generation <= known.Generation:
		return nil, fmt.Errorf("admin: new code: the link was used already; new keys after a forgotten password need a new one (outrider user add NAME --again): %w", apierr.ErrConflict)
	}
	key, err := identity.NewPrivateKey()
	if err != nil {
		return nil, err
	}
	chain, err := j.CertifyUser(key.Public())
	if err != nil {
		return nil, err
	}
	return a.replacing(home.NewUser{ID: user, Key: key, Chain: chain, Name: cmp.Or(j.User, known.Name)}), nil
}

// replacing prepares the next keys of a user who lives here.
func (a *Accounts) replacing(u home.NewUser) *code {
	return &code{user: u.ID, name: u.Name, newKey: true, redeem: func(ctx context.Context, password []byte) error {
		a.Lock(u.ID)
		defer a.office.Home.Act()()
		return a.office.Home.ReplaceKeys(ctx, under(u, password))
	}}
}

// under gives a user a password, and leaves it out of what a code keeps: one whose
// redeeming failed waits on.
func under(u home.NewUser, password []byte) home.NewUser {
	u.Password = password
	return u
}

// byAdmin certifies a key made here: the first of a new user, or the next of
// one who lives on this node.
func (a *Accounts) byAdmin(ctx context.Context, q NewCode) (*code, error) {
	o := a.office
	if !o.Home.IsAdmin() {
		return nil, apierr.ErrNotAdmin
	}
	old, here, err := a.whoIs(q.Name)
	if err == nil && !here {
		err = home.CheckName(q.Name)
	}
	if err != nil {
		return nil, err
	}
	id, name := newUserID(), typed.Name(q.Name)
	if here {
		id, name = old.ID, old.Name
	}
	by, err := o.keys.OpenFor(ctx, q.AdminPassword, identity.RoleIssue)
	if err == nil {
		err = mayReplaceKeys(by, o.Roster, id)
	}
	if err != nil {
		return nil, err
	}
	now := time.Now()
	u, err := certifyUser(o.Home.Network().ID, by, id, identity.Certificate{
		Generation: old.Generation + 1, NotBefore: now.Add(-Backdate), NotAfter: now.Add(roster.UserLease),
	})
	if err != nil {
		return nil, err
	}
	u.Name = name
	if here {
		return a.replacing(u), nil
	}
	u.Roster = o.Roster
	return &code{user: id, name: name, redeem: func(ctx context.Context, password []byte) error {
		defer o.Home.Act()()
		return o.Home.Host(ctx, under(u, password))
	}}, nil
}

// whoIs finds the user a name stands for. One who lives elsewhere gets no
// second identity of the same name here.
func (a *Accounts) whoIs(name string) (u roster.User, here bool, err error) {
	o := a.office
	found := o.Roster.ByName(name)
	if id, err := identity.ParseUserID(name); err == nil {
		if known, ok := o.Roster.User(id); ok {
			found = []roster.User{known}
		}
	}
	if len(found) == 0 { // a revoked user comes back under their own name
		for _, gone := range o.Roster.Gone(name) {
			if o.Home.Hosts(gone.ID) {
				found = append(found, roster.User{ID: gone.ID, Name: gone.Name, Generation: gone.Generation})
			}
		}
	}
	switch {
	case len(found) == 0:
		defer o.Home.Act()()
		return u, false, o.Home.FreeName(name, o.Roster)
	case len(found) > 1:
		return u, false, fmt.Errorf("admin: new code: %d users have that name: give the id of the one who is meant (outrider status): %w", len(found), chat.ErrAmbiguous)
	case !o.Home.Hosts(found[0].ID):
		return u, false, fmt.Errorf("admin: new code: a user of that name lives on another node, where their code has to be made: %w", apierr.ErrConflict)
	}
	return found[0], true, nil
}
