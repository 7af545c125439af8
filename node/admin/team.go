package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// InviteTeam issues one join link that holds a ticket for each of several people. A ticket lets
// one user and one node join. The number of tickets limits the link's uses, so no node has to
// be reachable to count them.
func (c Council) InviteTeam(ctx context.Context, q wire.NewTeam) (wire.TeamLink, error) {
	out, err := c.inviteTeam(ctx, q)
	return out, Sorted(err)
}

func (c Council) inviteTeam(ctx context.Context, q wire.NewTeam) (out wire.TeamLink, err error) {
	defer c.Home.Act()()
	if out.Names, err = c.teamNames(q); err != nil {
		return out, err
	}
	if out.Addrs, err = linkAddrs(c.Settings, q.Addrs); err != nil {
		return out, err
	}
	m := c.Home.Network()
	request := UserRequest{Name: out.Names[0], TTL: time.Duration(min(max(q.TTLS, -1), 1<<32)) * time.Second, Addrs: out.Addrs, Guest: q.Guest, NoOperate: q.NoOperate, Generation: 1}
	ttl, err := checkInvite(m, request)
	if err != nil {
		return out, err
	}
	a, err := c.KeyFor(ctx, []byte(q.AdminPassword), identity.RoleIssue)
	if err != nil {
		return out, err
	}
	valid, err := c.keys.validityOf(ctx, ttl, q.Guest)
	if err != nil {
		return out, err
	}
	m = c.Home.Network() // decrypting the admin key may have rotated the network secret
	joins := make([]deeplink.Join, len(out.Names))
	for i, name := range out.Names {
		request.User = newUserID()
		if joins[i], err = newTicket(ctx, m, a, request, valid); err != nil {
			return out, err
		}
		joins[i].User = name
	}
	if out.Password, err = deeplink.Words(); err != nil {
		return out, err
	}
	frame, err := deeplink.SealTeam(ctx, joins, a.Key, []byte(out.Password), home.KeyCost())
	if err != nil {
		return out, err
	}
	defer c.Published()
	for _, j := range joins {
		if err := c.Home.Invited(a.Key, j.Delegate.UserID(), j.User, j.Chain()); err != nil {
			return out, err
		}
	}
	out.Link, out.Expires = deeplink.Link(frame), wire.At(joins[0].Expiry)
	out.Operates = joins[0].GrantsOperation()
	return out, nil
}

// teamNames returns the names of a team's members, after checking that each is valid and free.
func (c Council) teamNames(q wire.NewTeam) (names []string, err error) {
	n := max(q.Uses, len(q.Names))
	if n < 1 || n > deeplink.MaxTeam || q.Uses != 0 && len(q.Names) > 0 {
		return nil, &chat.Plain{Text: fmt.Sprintf("a team has 1 to %d people, given as a number of uses or by their names", deeplink.MaxTeam), Is: chat.ErrInvalid}
	}
	for i := range n {
		name := fmt.Sprintf("%s-%d", q.Name, i+1)
		if len(q.Names) > 0 {
			name = q.Names[i]
		}
		name = typed.Name(name)
		switch err = home.CheckName(name); {
		case err != nil:
		case len(name) > deeplink.MaxUser:
			err = &chat.Plain{Text: fmt.Sprintf("a name in a team's link has at most %d bytes", deeplink.MaxUser), Is: chat.ErrInvalid}
		case slices.ContainsFunc(names, func(other string) bool { return typed.SameName(other, name) }):
			err = &chat.Plain{Text: "that name is in the list twice", Is: chat.ErrInvalid}
		default:
			err = c.Home.FreeName(name, c.Roster)
		}
		if err != nil {
			return nil, fmt.Errorf("person %d of the team: %w", i+1, err)
		}
		names = append(names, name)
	}
	return names, nil
}
