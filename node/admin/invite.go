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
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/warden"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// linkTTL is the default lifetime of a join link.
const linkTTL = 7 * 24 * time.Hour

// ErrLoopback means that this node has no address that another machine could reach, so a join
// link would be useless.
var ErrLoopback = errors.New("this node is reachable from this machine only, so a link to it would lead nowhere; name an address with --address, or set gossip.listen")

// A UserRequest describes a user to be added.
type UserRequest struct {
	Name          string
	AdminPassword []byte
	TTL           time.Duration // the link's lifetime; 0 means 7 days
	Addrs         []string      // for the link, best first; at most 3
	Guest         bool
	NoOperate     bool // the link does not grant the operation of the node that is set up with it

	// User and Generation are set if the link gives an existing user new keys, after a
	// forgotten password or a lost node.
	User       identity.UserID
	Generation uint32

	// Roster is checked for names that are taken. If it is nil, every name is free.
	Roster *roster.Roster

	reinviteOperator func(home.Signer, identity.UserID, bool) (bool, error) // see Deps.ReinviteOperator
}

// A UserLink is a join link with its password, to be given to the new user.
type UserLink struct {
	User     identity.UserID
	Name     string
	Frame    []byte // the encrypted join object; deeplink.Link formats it as a link
	Password string // six words
	Expires  time.Time
	Addrs    []string
	Operates bool // the user may operate the node that is set up with the link
}

// CanInvite returns an error if no user can be added from this data directory. Call it before
// prompting for a password.
func (k Keys) CanInvite() error {
	switch {
	case k.Home.Network() == nil:
		return Sorted(fmt.Errorf("admin: add user: %w", home.ErrNoNetwork))
	case !k.Home.IsAdmin():
		return fmt.Errorf("admin: add user: %w", apierr.ErrNotAdmin)
	}
	return nil
}

// AddUser creates a user on this node if u.Here is set, and otherwise issues a join link for
// another node. It copies the name, admin password, lifetime, addresses and role from u into q.
// For an existing user, the caller sets q.User.
func (k Keys) AddUser(ctx context.Context, c config.Config, u NewUser, q UserRequest) (AddedUser, error) {
	k.Roster, u.Name = cmp.Or(k.Roster, q.Roster), typed.Name(u.Name)
	q.Name = u.Name
	q.AdminPassword = u.AdminPassword
	q.TTL = u.TTL
	q.Addrs = u.Addrs
	q.NoOperate = u.NoOperate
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
	out := AddedUser{User: l.User, Name: l.Name, Link: deeplink.Link(l.Frame), Password: l.Password, Expires: l.Expires, Addrs: l.Addrs, Operates: l.Operates}
	out.PageLink = pageLink(c, l.Addrs[0], l.Frame)
	return out, nil
}

// linkAddrs returns the addresses to put in a join link. It defaults to the node's own
// addresses and port, and refuses unspecified and multicast addresses. Loopback is allowed,
// because a link for another node on this machine needs it.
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

// InviteUser issues a join link with which a user and that user's node enter the network.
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
	valid, err := k.validityOf(ctx, ttl, q.Guest)
	if err != nil {
		return UserLink{}, err
	}
	join, err := newTicket(ctx, m, a, q, valid)
	if err != nil {
		return UserLink{}, err
	}
	frame, words, err := sealTicket(ctx, &join, q.Name, a.Key, home.KeyCost())
	if err != nil {
		return UserLink{}, err
	}
	operates, err := q.settleOperation(a, join)
	if err != nil {
		return UserLink{}, err
	}
	if err := k.Home.Invited(a.Key, q.User, q.Name, join.Chain()); err != nil {
		return UserLink{}, err
	}
	return UserLink{User: q.User, Name: q.Name, Frame: frame, Password: words, Expires: join.Expiry, Addrs: q.Addrs, Operates: operates}, nil
}

// settleOperation reports whether the user will operate the node that is set up with a link. For an
// existing member, that also depends on the list of node operators, which this may change.
func (q UserRequest) settleOperation(a home.Signer, join deeplink.Join) (bool, error) {
	if q.reinviteOperator == nil || q.Guest {
		return join.GrantsOperation(), nil
	}
	return q.reinviteOperator(a, q.User, join.GrantsOperation())
}

// sealTicket encrypts a join link's content under a generated password, and returns the
// encrypted frame and the password. The frame includes the user's name if there is room.
func sealTicket(ctx context.Context, join *deeplink.Join, name string, by identity.PrivateKey, cost kdf.Params) (frame []byte, words string, err error) {
	if len(name) <= deeplink.MaxUser {
		join.User = name
	}
	content, err := deeplink.NewJoin(*join)
	if errors.Is(err, deeplink.ErrTooLarge) && join.User != "" {
		join.User = "" // the addresses matter more; the node learns the name from the network later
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

// checkInvite validates a request for a join link, and returns the link's lifetime.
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

// newTicket returns the content of a join link. The link's delegate key may certify one node
// and one key of the invited user. Unless q or an admin token rules that out, the link asks for
// the operation of that node, which [deeplink.Join.GrantsOperation] judges.
func newTicket(ctx context.Context, m *home.Membership, a home.Signer, q UserRequest, valid validity) (deeplink.Join, error) {
	key, err := identity.NewPrivateKey()
	if err != nil {
		return deeplink.Join{}, err
	}
	roles, end := identity.RoleUser|identity.RoleNode, valid.end.Add(identity.ProvisionalGrace)
	if q.Guest { // a guest's access ends with the link, whenever the link is used
		roles |= identity.RoleGuest
		end = valid.end
	}
	delegate, err := identity.Issue(m.ID, a.Key, identity.Certificate{
		Class: identity.ClassDelegate, Subject: q.User[:], Key: key.Public(), Roles: roles, Generation: q.Generation,
		NotBefore: valid.begin, NotAfter: end,
	})
	if err != nil {
		return deeplink.Join{}, err
	}
	j := deeplink.Join{
		Network: m.ID, Name: m.Name, Admin: a.Cert, Delegate: delegate, DelegateSeed: key.Seed(),
		Secret: m.Newest(), Addrs: q.Addrs, Expiry: valid.end,
	}
	_, err = rand.Read(j.TicketID[:])
	_, err2 := rand.Read(j.TicketSecret[:])
	if !q.NoOperate && !warden.ByToken(ctx) {
		j.GrantOperation()
	}
	return j, errors.Join(err, err2)
}

// HostUser creates a user whose keys are stored on this node. The admin key certifies the user
// at once, without a join link.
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
	now := k.now()
	c := identity.Certificate{Generation: 1, NotBefore: now.Add(-Backdate), NotAfter: now.Add(roster.UserLease)}
	if q.Guest {
		valid, err := k.validityOf(ctx, cmp.Or(q.TTL, linkTTL), true)
		if err != nil {
			return identity.UserID{}, err
		}
		c.Roles = identity.RoleGuest
		c.NotBefore, c.NotAfter = valid.begin, valid.end
	}
	u, err := certifyUser(m.ID, a, newUserID(), c)
	if err != nil {
		return identity.UserID{}, err
	}
	u.Name = q.Name
	u.Password = password
	u.Roster = q.Roster
	u.NamedBy = &a.Key
	return u.ID, k.Home.Host(ctx, u)
}

// certifyUser generates a user key and has the admin certify it, using c as the template.
func certifyUser(network identity.NetworkID, by home.Signer, id identity.UserID, c identity.Certificate) (u home.NewUser, err error) {
	key, err := identity.NewPrivateKey()
	if err != nil {
		return u, err
	}
	c.Class = identity.ClassUser
	c.Subject = id[:]
	c.Key = key.Public()
	cert, err := identity.Issue(network, by.Key, c)
	return home.NewUser{ID: id, Key: key, Chain: identity.Chain{cert, by.Cert}}, err
}

func newUserID() (id identity.UserID) {
	rand.Read(id[:]) // never fails: crypto/rand, since Go 1.24
	return id
}
