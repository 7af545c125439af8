package mission

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"outrider/atak/internal/marti"
)

// An invitation names whom to invite, as in the body of POST invite.
type invitation struct {
	Type, Invitee string
	Role          struct{ Type string }
}

func (i invitation) isCollective() bool {
	return strings.EqualFold(i.Type, "team") || strings.EqualFold(i.Type, "group")
}

// invitees returns the uids of the people whom an invitation names. A team or a group stands for
// those who are in it now.
func (c call) invitees(in invitation, contacts []marti.Contact) (uids []string, err error) {
	kind := strings.ToLower(in.Type)
	switch kind {
	case "clientuid", "callsign", "username":
		p, err := c.findPerson(in.Invitee)
		return []string{p.UID}, err
	case "team", "group":
		for _, p := range contacts {
			if kind == "team" && p.Team != "" && strings.EqualFold(p.Team, in.Invitee) || kind == "group" && slices.Contains(p.Groups, in.Invitee) {
				uids = append(uids, p.UID)
			}
		}
		return uids, nil
	}
	return nil, refuse(http.StatusBadRequest, "an invitation's type is clientUid, callsign, userName, team or group")
}

// members returns those of uids who are not known to be outside the mission's room. Nothing of the
// mission reaches the others, so it is an error if nobody is left.
func (c call) members(uids []string, contacts []marti.Contact) ([]string, error) {
	group, err := c.group(c.ctx)
	uids = slices.DeleteFunc(uids, func(uid string) bool {
		return slices.ContainsFunc(contacts, func(p marti.Contact) bool { return p.UID == uid && !slices.Contains(p.Groups, group) })
	})
	if err == nil && len(uids) == 0 {
		err = refuse(http.StatusNotFound, "nobody of that name, team or group is in the mission's room: add them to the room first")
	}
	return uids, err
}

func (c call) inviteOne() error {
	in := invitation{Type: c.args[0], Invitee: c.args[1]}
	in.Role.Type = c.param("role")
	return c.invite([]invitation{in})
}

// inviteMany serves POST invite. Older clients name uids in the parameter "contacts", in the URL
// or in a form.
func (c call) inviteMany() error {
	b, err := marti.ReadBody(c.r.Body)
	if err != nil {
		return err
	}
	var list []invitation
	if json.Unmarshal(b, &list) != nil {
		list = nil
		c.query.AddForm(b)
	}
	for _, uid := range c.query.List("contacts") {
		list = append(list, invitation{Type: "clientUid", Invitee: uid})
	}
	if len(list) == 0 || len(list) > MaxContents {
		return refuse(http.StatusBadRequest, "the body is a JSON list of 1 to %d invitations, each with a type and an invitee", MaxContents)
	}
	return c.invite(list)
}

// invite gives people a role by invitation. It checks all invitations before it writes any. A
// person keeps a role that is not marked as an invitation.
func (c call) invite(list []invitation) error {
	contacts, err := c.s.contacts(c.ctx)
	if err != nil {
		return err
	}
	wanted := map[string]role{}
	for _, in := range list {
		to, err := roleOf(cmp.Or(in.Role.Type, string(c.defaultRole())))
		if err != nil {
			return err
		}
		if ranks[to] > ranks[c.userRole] {
			return refuse(http.StatusForbidden, "you can give no higher role than your own")
		}
		uids, err := c.invitees(in, contacts)
		if err == nil {
			uids, err = c.members(uids, contacts)
		}
		if err != nil {
			return err
		}
		for _, uid := range uids {
			if wanted[uid] == outsider || !in.isCollective() {
				wanted[uid] = to
			}
		}
	}
	if len(wanted) > MaxContents {
		return errMany
	}
	grants, err := c.grants(c.ctx)
	for uid, to := range wanted {
		if has := grants[uid].decoded; err == nil && (has.Role == outsider || has.Invited) {
			err = c.put(c.ctx, roles, uid, grant{Role: to, Invited: true, Creator: c.creator()})
		}
	}
	return err
}

// uninvite withdraws open invitations. Clients also delete their own user's invitation after
// they have seen it. In that case the user keeps the role that the invitation gave.
func (c call) uninvite() error {
	contacts, err := c.s.contacts(c.ctx)
	if err != nil {
		return err
	}
	uids, err := c.invitees(invitation{Type: c.args[0], Invitee: c.args[1]}, contacts)
	if err != nil {
		return err
	}
	grants, err := c.grants(c.ctx)
	for _, uid := range uids {
		if has := grants[uid].decoded; err == nil && has.Invited {
			err = c.withdrawInvitation(uid, has)
		}
	}
	return err
}

func (c call) withdrawInvitation(uid string, has grant) error {
	if uid == c.s.Self().UID {
		return c.put(c.ctx, roles, uid, grant{Role: has.Role})
	}
	if c.userRole == reader {
		return refuse(http.StatusForbidden, "a read-only member cannot withdraw another's invitation")
	}
	if open, err := c.invitations(c.ctx, uid); err != nil || len(open) == 0 {
		return err
	}
	return c.erase(c.ctx, roles, uid)
}

// invitations returns one person's open invitations, or everybody's if uid is empty. Subscribing
// closes an invitation.
func (m mission) invitations(ctx context.Context, uid string) ([]object, error) {
	subscribed, err := m.subscriptions(ctx)
	if err != nil {
		return nil, err
	}
	inside := map[string]bool{}
	for _, r := range subscribed {
		inside[r.Author.UID] = true
	}
	list, err := liveRecords[grant](ctx, m.s, m.roomID(), m.space(roles))
	out := []object{}
	for _, g := range list {
		if g.decoded.Invited && !inside[g.Key] && (uid == "" || g.Key == uid) {
			out = append(out, object{
				"missionName": m.Name, "missionGuid": m.guid(), "invitee": g.Key, "type": "clientUid", "creatorUid": g.decoded.Creator,
				"createTime": marti.Time(g.Changed), "token": m.token(), "role": g.decoded.Role.view(),
			})
		}
	}
	return out, err
}

// invited responds with all open invitations to the mission.
func (c call) invited() error {
	list, err := c.invitations(c.ctx, "")
	if err != nil {
		return err
	}
	return c.ok("MissionInvitation", list)
}

// ownInvitations responds with the user's invitations, or with only the names of their missions.
func (c call) ownInvitations(asNames bool) error {
	all, err := c.s.missions(c.ctx)
	if err != nil {
		return err
	}
	out := []any{}
	for _, m := range all {
		list, err := m.invitations(c.ctx, c.s.Self().UID)
		switch {
		case err != nil:
			return err
		case len(list) > 0 && asNames:
			out = append(out, m.Name)
		case len(list) > 0:
			out = append(out, list[0])
		}
	}
	return c.ok("MissionInvitation", out)
}
