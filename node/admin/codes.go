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
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// codeAlphabet is Crockford's base32, which has no letter that looks like a digit.
const codeAlphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"

const (
	codeLength = 10 // characters; 50 bits cannot be guessed in a day at the limited rate
	maxCodes   = 16 // the most unused codes that may exist at one time
)

// Accounts implements [AccountService]: setup codes, password changes and recovery phrases for
// the users of this node. Setup codes are never written to disk. A code ends when it is
// redeemed, when it expires or when the node stops.
type Accounts struct {
	Doors
	office *Office

	mu    sync.Mutex
	codes []*setupCode
}

// Doors holds the dependencies of Accounts, apart from the Office.
type Doors struct {
	Links    identity.Clock             // decides whether a join link has expired
	Page     Page                       // the web app, where codes are entered
	Lock     func(user identity.UserID) // locks a user's keys
	NewVault func(user identity.UserID) // called after a password change, so that services that unlock keys without the password can reopen them

	// DeviceHere returns a user's device on this node, or zero if that is not known. It may be nil.
	DeviceHere func(user identity.UserID) identity.DeviceID
	// Unlinker returns a function that removes a device without an admin, or nil if the device
	// cannot be removed that way. Unlinker itself may be nil.
	Unlinker func(roster.Device) func() error
	// NodeName returns the name of a linked device's node, or "". It may be nil.
	NodeName func(roster.Device) string
	// OpenKeys checks a user's password as a login does, counting wrong ones. If it is nil,
	// nothing counts them.
	OpenKeys func(ctx context.Context, user identity.UserID, password []byte) (chat.Keys, error)
	// Recovered is called when a recovery phrase has given a user of another node a device here. It may be nil.
	Recovered func(ctx context.Context, user identity.UserID) error
}

// Page gives the URLs of the node's web app.
type Page interface {
	SecureURLs() []string // reachable from other machines
	LocalURLs() []string  // for browsers on this machine
}

var _ AccountService = (*Accounts)(nil)

// NewAccounts returns the account service of o's node.
func NewAccounts(o *Office, d Doors) *Accounts {
	if d.OpenKeys == nil {
		d.OpenKeys = o.Home.Accounts.OpenKeys
	}
	return &Accounts{Doors: d, office: o}
}

// A setupCode is a prepared account that waits for its user to choose a password.
type setupCode struct {
	digest  [32]byte
	user    identity.UserID
	name    string
	newKey  bool // redeeming replaces the keys that the user has on this node
	expires time.Time
	redeem  func(ctx context.Context, password []byte) error
}

// NewCode prepares an account, certified by the admin key or by a join link, and returns the
// setup code with which the user completes it.
func (a *Accounts) NewCode(ctx context.Context, q NewCode) (Code, error) {
	var c *setupCode
	var err error
	if q.Link != "" {
		c, err = a.prepareByLink(ctx, q)
	} else {
		c, err = a.prepareByAdmin(ctx, q)
	}
	if err != nil {
		return Code{}, Sorted(err)
	}
	text := newCodeText()
	c.digest, c.expires = hashCode(text), time.Now().Add(q.TTL)
	if err := a.addCode(c); err != nil {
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

// hashCode normalises a typed code and hashes it. It accepts lower case, spaces, O for 0, and I
// or L for 1.
func hashCode(text string) [32]byte {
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

// addCode stores c. It replaces any earlier code for the same user or name.
func (a *Accounts) addCode(c *setupCode) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.codes = slices.DeleteFunc(a.codes, func(o *setupCode) bool {
		return !time.Now().Before(o.expires) || o.user == c.user || typed.SameName(o.name, c.name)
	})
	if len(a.codes) >= maxCodes {
		return fmt.Errorf("admin: new code: %d setup codes are unused, which is the limit: %w", maxCodes, chat.ErrBusy)
	}
	a.codes = append(a.codes, c)
	return nil
}

// findCode returns the unexpired code that matches text.
func (a *Accounts) findCode(text string) (*setupCode, error) {
	digest := hashCode(text)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.codes {
		if subtle.ConstantTimeCompare(c.digest[:], digest[:]) == 1 && time.Now().Before(c.expires) {
			return c, nil
		}
	}
	return nil, apierr.ErrCode
}

// removeCode removes c and reports whether it was still there, so that only one caller can redeem it.
func (a *Accounts) removeCode(c *setupCode) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	at := slices.Index(a.codes, c)
	if at < 0 {
		return false
	}
	a.codes = slices.Delete(a.codes, at, at+1)
	return true
}

// CheckCode is part of [AccountService].
func (a *Accounts) CheckCode(_ context.Context, text string) (CodeInfo, error) {
	c, err := a.findCode(text)
	if err != nil {
		return CodeInfo{}, err
	}
	words, err := deeplink.Words()
	if err != nil {
		return CodeInfo{}, err
	}
	return CodeInfo{Name: c.name, NetworkName: a.office.Home.Network().Name, NewKey: c.newKey, Expires: c.expires, Words: words}, nil
}

// Redeem is part of [AccountService]. If redeeming fails, nothing has changed and the code
// stays valid.
func (a *Accounts) Redeem(ctx context.Context, text string, password []byte, newKey bool) (identity.UserID, error) {
	c, err := a.findCode(text)
	if err != nil {
		return identity.UserID{}, err
	}
	if c.newKey && !newKey {
		return identity.UserID{}, apierr.ErrNewKey
	}
	if !a.removeCode(c) {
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

// prepareByLink prepares the account of a user who has a join link to this network.
func (a *Accounts) prepareByLink(ctx context.Context, q NewCode) (*setupCode, error) {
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
		return a.prepareRekeyByLink(j, user)
	}
	if err := h.CheckJoin(j); err != nil {
		return nil, err
	}
	link, linkPassword := q.Link, slices.Clone(q.LinkPassword)
	return &setupCode{user: user, name: j.User, redeem: func(ctx context.Context, password []byte) error {
		_, _, err := h.Join(ctx, home.JoinRequest{Link: link, LinkPassword: linkPassword, Password: password}, a.Links)
		return err
	}}, nil
}

// prepareRekeyByLink prepares new keys for a user of this node, from a join link that the admin
// issued for that purpose (see UserRequest.Generation).
func (a *Accounts) prepareRekeyByLink(j deeplink.Join, user identity.UserID) (*setupCode, error) {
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
	return a.prepareRekey(home.NewUser{ID: user, Key: key, Chain: chain, Name: cmp.Or(j.User, known.Name)}), nil
}

// prepareRekey returns a code that replaces the keys of a user of this node with u's.
func (a *Accounts) prepareRekey(u home.NewUser) *setupCode {
	return &setupCode{user: u.ID, name: u.Name, newKey: true, redeem: func(ctx context.Context, password []byte) error {
		a.Lock(u.ID)
		defer a.office.Home.Act()()
		return a.office.Home.ReplaceKeys(ctx, withPassword(u, password))
	}}
}

// withPassword returns a copy of the new user with the password set. The original must not hold
// the password, because it stays in memory with the setup code if redeeming fails.
func withPassword(u home.NewUser, password []byte) home.NewUser {
	u.Password = password
	return u
}

// prepareByAdmin generates a user key and certifies it with the admin key. It is the first key
// of a new user, or the next key of a user of this node.
func (a *Accounts) prepareByAdmin(ctx context.Context, q NewCode) (*setupCode, error) {
	o := a.office
	if !o.Home.IsAdmin() {
		return nil, apierr.ErrNotAdmin
	}
	old, here, err := a.findLocalUser(q.Name)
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
	now := o.Clock.Now()
	u, err := certifyUser(o.Home.Network().ID, by, id, identity.Certificate{
		Generation: old.Generation + 1, NotBefore: now.Add(-Backdate), NotAfter: now.Add(roster.UserLease),
	})
	if err != nil {
		return nil, err
	}
	u.Name = name
	if here {
		return a.prepareRekey(u), nil
	}
	u.Roster = o.Roster
	return &setupCode{user: id, name: name, redeem: func(ctx context.Context, password []byte) error {
		defer o.Home.Act()()
		return o.Home.Host(ctx, withPassword(u, password))
	}}, nil
}

// findLocalUser returns the user of this node with the given name or id. If nobody has the
// name, exists is false. If the user belongs to another node, it returns an error, so that the
// name does not get a second identity on this node.
func (a *Accounts) findLocalUser(name string) (u roster.User, exists bool, err error) {
	o := a.office
	found := o.Roster.ByName(name)
	if id, err := identity.ParseUserID(name); err == nil {
		if known, ok := o.Roster.User(id); ok {
			found = []roster.User{known}
		}
	}
	if len(found) == 0 { // a revoked user is invited again under the same name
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
