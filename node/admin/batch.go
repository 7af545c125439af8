package admin

import (
	"context"
	"fmt"
	"net"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/offline/deeplink"
)

// InviteMany is Keys.InviteMany on a running node.
func (o *Office) InviteMany(ctx context.Context, q wire.NewUsers) (wire.AddedUsers, error) {
	defer o.Published()
	return o.keys.InviteMany(ctx, o.Settings, q)
}

// InviteMany issues join links for several new users, either all or none. It decrypts the admin
// key once and writes to disk once.
func (k Keys) InviteMany(ctx context.Context, c config.Config, in wire.NewUsers) (out wire.AddedUsers, err error) {
	defer func() { err = Sorted(err) }()
	defer k.Home.Act()()
	m, q := k.Home.Network(), UserRequest{TTL: time.Duration(in.TTLS) * time.Second, Generation: 1, NoOperate: in.NoOperate}
	if q.Addrs, err = linkAddrs(c, in.Addrs); err != nil {
		return out, err
	}
	for _, p := range in.People {
		q.Name = p.Name
		out.Names = append(out.Names, p.Name)
		if q.TTL, err = checkInvite(m, q); err != nil {
			return out, err
		}
	}
	a, err := k.OpenFor(ctx, []byte(in.AdminPassword), identity.RoleIssue)
	if err == nil {
		err = k.Home.FreeNames(out.Names, k.Roster)
	}
	if err != nil {
		return out, err
	}
	invited := make([]home.Invitee, len(in.People))
	out.Users = make([]wire.AddedUser, len(in.People))
	err = kdf.Series(ctx, len(in.People), func(ctx context.Context, i int) error {
		p := in.People[i]
		q := q
		q.User, q.Guest = newUserID(), p.Guest
		valid, err := k.validityOf(ctx, q.TTL, q.Guest)
		if err != nil {
			return err
		}
		join, err := newTicket(ctx, m, a, q, valid)
		if err != nil {
			return err
		}
		frame, words, err := sealTicket(ctx, &join, p.Name, a.Key, kdf.ForGenerated())
		if err != nil {
			return err
		}
		invited[i] = home.Invitee{User: q.User, Name: p.Name, Chain: join.Chain()}
		out.Users[i] = wire.AddedUser{
			UserID: q.User.String(), Name: p.Name, Link: deeplink.Link(frame), PageLink: new(pageLink(c, q.Addrs[0], frame)),
			Password: &words, Expires: wire.At(join.Expiry), Addrs: q.Addrs, Operates: join.GrantsOperation(),
		}
		return nil
	})
	if err != nil {
		return out, err
	}
	return out, k.Home.InvitedMany(a.Key, invited)
}

// pageLink returns a join link as a URL of the web app, which a phone's camera can open. It
// returns "" if addr cannot be put in a URL.
func pageLink(c config.Config, addr string, frame []byte) (link string) {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		link, _ = deeplink.WebLink(net.JoinHostPort(host, fmt.Sprint(c.PagePort())), frame)
	}
	return link
}
