package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/apierr"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// linkTTL is how long a join link is valid, if nobody says otherwise.
const linkTTL = 7 * 24 * time.Hour

// ErrLoopback means that a link would lead nowhere from another machine.
var ErrLoopback = errors.New("this node is reachable from this machine only, so a link to it would lead nowhere; name an address with --address, or set gossip.listen")

// A UserRequest asks for a user.
type UserRequest struct {
	Name          string
	AdminPassword []byte
	TTL           time.Duration // of the link; 0 is 7 days
	Addrs         []string      // for the link, best first; at most 3
	Guest         bool

	// User and Generation are set for a link that brings a user there is their
	// next keys: after a forgotten password, or a lost node.
	User       identity.UserID
	Generation uint32

	// Roster tells which names are taken; without one every name is free.
	Roster *roster.Roster
}

// A UserLink is what a new user's node is handed.
type UserLink struct {
	User     identity.UserID
	Name     string
	Frame    []byte // sealed join object; deeplink.Link makes the link
	Password string // six words
	Expires  time.Time
	Addrs    []string
}

// CanInvite says why no user could be added on this folder, before anybody is
// asked for a password.
func (k Keys) CanInvite() error {
	switch {
	case k.Home.Network() == nil:
		return Sorted(fmt.Errorf("admin: add user: %w", home.ErrNoNetwork))
	case !k.Home.IsAdmin():
		return fmt.Errorf("admin: add user: %w", apierr.ErrNotAdmin)
	}
	return nil
}

// AddUser does what the API asks for: it makes a user on this node, or a link for
// another one. It completes q, whose User is set for one there is already.
func (k Keys) AddUser(ctx context.Context, c config.Config, u NewUser, q UserRequest) (AddedUser, error) {
	k.Roster, u.Name = cmp.Or(k.Roster, q.Roster), typed.Name(u.Name)
	q.Name, q.AdminPassword, q.TTL, q.Addrs = u.Name, u.AdminPassword, u.TTL, u.Addrs
	for _, r := range u.Roles {
		if r != "guest" {
			return AddedUser{}, fmt.Errorf("admin: add user: role %q is not known; known is guest: %w", r, chat.ErrInvalid)
		}
		q.Guest = true
	}
	if u.Here {
		id, err := k.HostUser(ctx, q, u.Password)
		return AddedUser{User: id, Name: u.Name}, Sorted(err)
	}
	var err error
	if q.Addrs, err = linkAddrs(c, q.Addrs); err != nil {
		return AddedUser{}, err
	}
	l, err := k.InviteUser(ctx, q)
	if err != nil {
		return AddedUser{}, Sorted(err)
	}
	out := AddedUser{User: l.User, Name: l.Name, Link: deeplink.Link(l.Frame), Password: l.Password, Expires: l.Expires, Addrs: l.Addrs}
	out.PageLink = pageLink(c, l.Addrs[0], l.Frame)
	return out, nil
}

// linkAddrs completes the addresses for a link: the node's own where none is given,
// and its port where one has none. It refuses those at which nobody can be reached.
// Loopback is let through: a link for another node of this machine needs it.
func linkAddrs(c config.Config, given []string) ([]string, error) {
	if len(given) == 0 {
		given = c.Reachable()
	}
	out := slices.Clone(given)
	for i, a := range out {
		host, _, err := net.SplitHostPort(a)
		if err != nil {
			host = strings.Trim(a, "[]")
			out[i] = net.JoinHostPort(host, fmt.Sprint(c.GossipAddr().Port()))
		}
		if ip, err := netip.ParseAddr(host); err == nil && (ip.Unmap().IsUnspecified() || ip.IsMulticast()) {
			return nil, fmt.Errorf("admin: nobody can be reached at %s; name an address of this machine that others reach: %w", host, chat.ErrInvalid)
		}
	}
	return out, nil
}

// InviteUser issues a join link that lets another node enter the network with
// the user on it.
func (k Keys) InviteUser(ctx context.Context, q UserRequest) (UserLink, error) {
	defer k.Home.Act()()
	m := k.Home.Network()
	ttl, err := checkInvite(m, q)
	if err != nil {
		return UserLink{}, err
	}
	a, err := k.OpenFor(ctx, q.AdminPassword, identity.RoleIssue)
	if err != nil {
		return UserLink{}, err
	}
	if q.User.IsZero() {
		if err := k.Home.FreeName(q.Name, q.Roster); err != nil {
			return UserLink{}, err
		}
		q.User, q.Generation = newUserID(), 1
	} else if err := mayReplaceKeys(a, cmp.Or(k.Roster, q.Roster), q.User); err != nil {
		return UserLink{}, err
	}
	now := time.Now()
	join, err := newTicket(m, a, q, now, wholeMinute(now.Add(ttl)))
	if err != nil {
		return UserLink{}, err
	}
	frame, words, err := sealTicket(ctx, &join, q.Name, a.Key, home.KeyCost())
	if err != nil {
		return UserLink{}, err
	}
	if err := k.Home.Invited(a.Key, q.User, q.Name, join.Chain()); err != nil {
		return UserLink{}, err
	}
	return UserLink{User: q.User, Name: q.Name, Frame: frame, Password: words, Expires: join.Expiry, Addrs: q.Addrs}, nil
}

// sealTicket makes the frame of a link and its password. The user's name is in it if
// there is room.
func sealTicket(ctx context.Context, join *deeplink.Join, name string, by identity.PrivateKey, cost kdf.Params) (frame []byte, words string, err error) {
	if len(name) <= deeplink.MaxUser {
		join.User = name
	}
	content, err := deeplink.NewJoin(*join)
	if errors.Is(err, deeplink.ErrTooLarge) && join.User != "" {
		join.User = "" // addresses matter more; the network tells the name later
		content, err = deeplink.NewJoin(*join)
	}
	if err != nil {
		return nil, "", err
	}
	if words, err = deeplink.Words(); err != nil {
		return nil, "", err
	}
	frame, err = deeplink.Seal(ctx, content, by, []byte(words), cost)
	return frame, words, err
}

func checkInvite(m *home.Membership, q UserRequest) (time.Duration, error) {
	if m == nil {
		return 0, fmt.Errorf("admin: add user: %w", home.ErrNoNetwork)
	}
	if err := home.CheckName(q.Name); err != nil {
		return 0, err
	}
	if len(q.Addrs) == 0 {
		return 0, fmt.Errorf("admin: add user: %w", ErrLoopback)
	}
	ttl := cmp.Or(q.TTL, linkTTL)
	if ttl < MinLinkTTL || ttl > MaxLinkTTL {
		return 0, fmt.Errorf("admin: add user: a link can be valid from 1 minute to %d days, not %v", int(MaxLinkTTL.Hours())/24, ttl)
	}
	return ttl, nil
}

// wholeMinute is the end of the minute that t is in: links count in minutes,
// and none ends before its time.
func wholeMinute(t time.Time) time.Time {
	return t.Add(time.Minute - 1).Truncate(time.Minute)
}

// newTicket makes a delegate that may certify one node and this user once.
func newTicket(m *home.Membership, a home.Signer, q UserRequest, now, expiry time.Time) (deeplink.Join, error) {
	key, err := identity.NewPrivateKey()
	if err != nil {
		return deeplink.Join{}, err
	}
	roles, end := identity.RoleUser|identity.RoleNode, expiry.Add(identity.ProvisionalGrace)
	if q.Guest { // a guest ends with the link, whenever it is used
		roles |= identity.RoleGuest
		expiry = guestEnd(now, expiry)
		end = expiry
	}
	delegate, err := identity.Issue(m.ID, a.Key, identity.Certificate{
		Class: identity.ClassDelegate, Subject: q.User[:], Key: key.Public(), Roles: roles, Generation: q.Generation,
		NotBefore: now.Add(-Backdate), NotAfter: end,
	})
	if err != nil {
		return deeplink.Join{}, err
	}
	j := deeplink.Join{
		Network: m.ID, Name: m.Name, Admin: a.Cert, Delegate: delegate, DelegateSeed: key.Seed(),
		Secret: m.Newest(), Addrs: q.Addrs, Expiry: expiry,
	}
	_, err = rand.Read(j.TicketID[:])
	_, err2 := rand.Read(j.TicketSecret[:])
	return j, errors.Join(err, err2)
}

// guestEnd is the day that was set for a guest, or the last that can be.
func guestEnd(now, set time.Time) time.Time {
	if last := now.Add(identity.GuestLease - Backdate).Truncate(time.Minute); last.Before(set) {
		return last
	}
	return set
}

// HostUser issues a user whose keys lie on this node, certified by the admin
// at once.
func (k Keys) HostUser(ctx context.Context, q UserRequest, password []byte) (identity.UserID, error) {
	defer k.Home.Act()()
	m := k.Home.Network()
	if m == nil {
		return identity.UserID{}, fmt.Errorf("admin: add user: %w", home.ErrNoNetwork)
	}
	if err := home.CheckName(q.Name); err != nil {
		return identity.UserID{}, err
	}
	a, err := k.OpenFor(ctx, q.AdminPassword, identity.RoleIssue)
	if err != nil {
		return identity.UserID{}, err
	}
	now := time.Now()
	c := identity.Certificate{Generation: 1, NotBefore: now.Add(-Backdate), NotAfter: now.Add(roster.UserLease)}
	if q.Guest {
		c.Roles, c.NotAfter = identity.RoleGuest, guestEnd(now, now.Add(cmp.Or(q.TTL, linkTTL)))
	}
	u, err := certifyUser(m.ID, a, newUserID(), c)
	if err != nil {
		return identity.UserID{}, err
	}
	u.Name, u.Password, u.Roster, u.NamedBy = q.Name, password, q.Roster, &a.Key
	return u.ID, k.Home.Host(ctx, u)
}

// certifyUser makes a key for a user and has the admin certify it.
func certifyUser(network identity.NetworkID, by home.Signer, id identity.UserID, c identity.Certificate) (u home.NewUser, err error) {
	key, err := identity.NewPrivateKey()
	if err != nil {
		return u, err
	}
	c.Class, c.Subject, c.Key = identity.ClassUser, id[:], key.Public()
	cert, err := identity.Issue(network, by.Key, c)
	return home.NewUser{ID: id, Key: key, Chain: identity.Chain{cert, by.Cert}}, err
}

func newUserID() (id identity.UserID) {
	rand.Read(id[:]) // never fails: crypto/rand, since Go 1.24
	return id
}
