package rules

import (
	"cmp"
	"context"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/typed"
)

// People lists the users of the network and the people with an unused join link, with their
// security groups.
func (d Service) People(context.Context) (out wire.Roll, err error) {
	if d.Roster == nil {
		return out, configError(ErrNoRootYet)
	}
	st, links := d.Rules.State(), d.invited()
	out.People = []wire.Listed{}
	for _, id := range d.everybody() {
		p := wire.Listed{UserID: id.String(), Name: d.nameOf(id), State: wire.ListedJoined, Groups: st.Policy(id).Groups}
		u, joined := d.Roster.User(id)
		roles := u.Roles
		switch {
		case !joined:
			p.State, roles = wire.ListedInvited, links[id].Roles
		case u.Ended:
			p.State = wire.ListedEnded
		}
		p.Guest = roles&identity.RoleGuest != 0
		p.Suspended, _ = d.Roster.Suspended(id)
		out.People = append(out.People, p)
	}
	return out, nil
}

// invited returns, by invited user, the certificates of the delegate keys that open join links
// carry. Each certificate states the roles that its user will get.
func (d Service) invited() map[identity.UserID]identity.Certificate {
	links := map[identity.UserID]identity.Certificate{}
	for _, e := range d.Roster.Enrolments() {
		if e.Delegate.Roles&identity.RoleUser != 0 {
			links[identity.UserID(e.Subject)] = e.Delegate
		}
	}
	return links
}

// everybody returns all users, all invited people and the users in the given lists, sorted by name.
func (d Service) everybody(more ...[]identity.UserID) []identity.UserID {
	all := slices.Concat(more...)
	for _, u := range d.Roster.Users() {
		all = append(all, u.ID)
	}
	for id := range d.invited() {
		all = append(all, id)
	}
	keys := make(map[identity.UserID]string, len(all))
	for _, id := range all {
		keys[id] = typed.NameKey(d.nameOf(id))
	}
	slices.SortFunc(all, func(a, b identity.UserID) int { return cmp.Or(cmp.Compare(keys[a], keys[b]), a.Compare(b)) })
	return slices.Compact(all)
}
