package mission

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
)

// A role is what somebody may do in a mission. The node that takes a request checks it.
type role string

const (
	outsider role = ""
	reader   role = "MISSION_READONLY_SUBSCRIBER"
	writer   role = "MISSION_SUBSCRIBER"
	owner    role = "MISSION_OWNER"
)

var ranks = map[role]int{reader: 1, writer: 2, owner: 3}

func roleOf(word string) (role, error) {
	if word != "" && ranks[role(word)] == 0 {
		return outsider, refuse(http.StatusBadRequest, "a role is %s, %s or %s", owner, writer, reader)
	}
	return role(word), nil
}

func (r role) view() object {
	may := []string{"MISSION_READ", "MISSION_WRITE", "MISSION_DELETE", "MISSION_SET_ROLE", "MISSION_SET_PASSWORD", "MISSION_UPDATE_GROUPS", "MISSION_MANAGE_LAYERS"}
	if r != owner {
		may = may[:ranks[r]]
	}
	return object{"type": r, "permissions": may}
}

// A grant gives a role to the person whose uid is its key.
type grant struct {
	Role    role   `json:"role"`
	Invited bool   `json:"invited,omitempty"`
	Creator string `json:"creator,omitempty"`
}

// A subscription's key is its user's uid, a blank, and the uid of the device.
type subscription struct{}

func (m mission) defaultRole() role { return cmp.Or(m.DefaultRole, writer) }

// closed tells whether a mission is for fewer people than its room.
func (m mission) closed() bool { return m.InviteOnly || m.Password != nil }

func (m mission) grants(ctx context.Context) (map[string]record[grant], error) {
	list, err := standing[grant](ctx, m.s, m.in(), m.space(roles))
	out := map[string]record[grant]{}
	for _, g := range list {
		if ranks[g.is.Role] > 0 {
			out[g.Key] = g
		}
	}
	return out, err
}

// role is the user's. secret is a password or a token, if the request has one.
func (m mission) role(ctx context.Context, secret string) (role, error) {
	grants, err := m.grants(ctx)
	if g, ok := grants[m.s.Self().UID]; ok || err != nil {
		return g.is.Role, err
	}
	if m.InviteOnly {
		return outsider, nil
	}
	if m.Password != nil { // who has subscribed has given it: the stream carries none
		if uids, err := m.ownDevices(ctx); err != nil || len(uids) == 0 && !m.opens(secret) {
			return outsider, err
		}
	}
	return m.defaultRole(), nil
}

func (m mission) opens(secret string) bool {
	return secret != "" && (hmac.Equal([]byte(secret), []byte(m.token())) || hmac.Equal(hashOf(m.in(), m.Name, secret), m.Password))
}

// hashOf keeps a password, which people use elsewhere too, from being read off the item.
func hashOf(in, name, password string) []byte {
	key, err := pbkdf2.Key(sha256.New, password, []byte(guidOf(in, name, 0)), 50_000, 16)
	if err != nil {
		panic(err) // 16 bytes are always to be had
	}
	return key
}

// token stands for the password, for one user. Clients want one of every mission.
func (m mission) token() string {
	h := hmac.New(sha256.New, m.Password)
	h.Write([]byte(m.guid() + m.s.Self().UID))
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// subscriptions leaves out those that somebody else has written in a user's name.
func (m mission) subscriptions(ctx context.Context) ([]record[subscription], error) {
	list, err := standing[subscription](ctx, m.s, m.in(), m.space(devices))
	return slices.DeleteFunc(list, func(r record[subscription]) bool { return !strings.HasPrefix(r.Key, r.Author.UID+" ") }), err
}

func deviceOf(r record[subscription]) string { return r.Key[len(r.Author.UID)+1:] }

func (m mission) ownDevices(ctx context.Context) (uids []string, err error) {
	list, err := m.subscriptions(ctx)
	for _, r := range list {
		if r.Author.UID == m.s.Self().UID {
			uids = append(uids, deviceOf(r))
		}
	}
	return uids, err
}

// subscribers describes the subscriptions as clients want them.
func (m mission) subscribers(ctx context.Context) ([]object, error) {
	grants, err := m.grants(ctx)
	if err != nil {
		return nil, err
	}
	list, err := m.subscriptions(ctx)
	out := []object{}
	for _, r := range list {
		out = append(out, object{
			"clientUid": deviceOf(r), "username": r.Author.Name, "createTime": stamp(r.Changed), "role": cmp.Or(grants[r.Author.UID].is.Role, m.defaultRole()).view(),
		})
	}
	return out, err
}

func (c call) subscribe() error {
	uid := cmp.Or(c.param("uid"), c.param("topic"))
	if err := checkName("uid", uid); err != nil {
		return err
	}
	self := c.s.Self()
	if err := c.put(c.ctx, devices, self.UID+" "+uid, subscription{}); err != nil {
		return err
	}
	view, err := c.view()
	if err != nil {
		return err
	}
	return c.answer(http.StatusCreated, subscriptionType, object{
		"token": c.token(), "clientUid": uid, "username": self.Name, "createTime": stamp(c.s.Now()), "role": c.as.view(), "mission": view,
	})
}

const subscriptionType = "com.bbn.marti.sync.model.MissionSubscription"

func (c call) unsubscribe() error {
	return c.erase(c.ctx, devices, c.s.Self().UID+" "+cmp.Or(c.param("uid"), c.param("topic")))
}

func (c call) subscription() error {
	list, err := c.subscribers(c.ctx)
	if err != nil {
		return err
	}
	for _, s := range list {
		if s["clientUid"] == c.param("uid") && s["username"] == c.s.Self().Name {
			s["token"] = c.token()
			return c.ok(subscriptionType, s)
		}
	}
	return refuse(http.StatusNotFound, "that device has not subscribed to the mission")
}

func (c call) subscribedUIDs() error {
	list, err := c.subscriptions(c.ctx)
	if err != nil {
		return err
	}
	uids := []string{}
	for _, r := range list {
		uids = append(uids, deviceOf(r))
	}
	return c.ok("MissionSubscription", uids)
}

func (c call) subscribedRoles() error {
	list, err := c.subscribers(c.ctx)
	if err != nil {
		return err
	}
	return c.ok("MissionSubscription", list)
}

// contacts are the subscribers under the uids by which a client can write to them.
func (c call) contacts() error {
	list, err := c.subscriptions(c.ctx)
	if err != nil {
		return err
	}
	rows, seen := []object{}, map[string]bool{}
	for _, r := range list {
		if !seen[r.Author.UID] {
			seen[r.Author.UID] = true
			rows = append(rows, object{"filterGroups": nil, "notes": "", "callsign": r.Author.Name, "team": "", "role": "", "takv": "Outrider", "uid": r.Author.UID})
		}
	}
	return c.json(http.StatusOK, rows)
}

func (c call) ownRole() error { return c.ok("com.bbn.marti.sync.model.MissionRole", c.as.view()) }

// whom finds somebody by a subscribed device, or as the bridge does.
func (c call) whom(word string) (Person, error) {
	if p, err := c.s.Person(c.ctx, word); err == nil {
		return p, nil
	}
	list, err := c.subscriptions(c.ctx)
	if i := slices.IndexFunc(list, func(r record[subscription]) bool { return deviceOf(r) == word }); i >= 0 {
		return list[i].Author, nil
	}
	return Person{}, cmp.Or(err, refuse(http.StatusNotFound, "nobody of that name or uid is known at this node"))
}

func (c call) setRole() error {
	p, err := c.whom(cmp.Or(c.param("username"), c.param("clientUid")))
	if err != nil {
		return err
	}
	to, err := roleOf(cmp.Or(c.param("role"), "none"))
	if err != nil {
		return err
	}
	if p.UID == c.s.Self().UID && to != owner {
		return refuse(http.StatusBadRequest, "the mission could be left without an owner: make another the owner, who then changes your role")
	}
	if err := c.put(c.ctx, roles, p.UID, grant{Role: to, Creator: c.creator()}); err != nil {
		return err
	}
	return c.ok("com.bbn.marti.sync.model.MissionRole", to.view())
}

// invitee is the person of /invite/TYPE/INVITEE, with the role that they have.
func (c call) invitee() (Person, grant, error) {
	if kind := strings.ToLower(c.args[0]); kind == "group" || kind == "team" {
		return Person{}, grant{}, refuse(http.StatusBadRequest, "a mission is for the people of its room: invite them one by one, or make it without inviteOnly")
	}
	p, err := c.whom(c.args[1])
	if err != nil {
		return p, grant{}, err
	}
	grants, err := c.grants(c.ctx)
	return p, grants[p.UID].is, err
}

func (c call) invite() error {
	p, has, err := c.invitee()
	if err != nil || has.Role != outsider && !has.Invited {
		return err
	}
	to, err := roleOf(cmp.Or(c.param("role"), string(c.defaultRole())))
	if err != nil {
		return err
	}
	if ranks[to] > ranks[c.as] {
		return refuse(http.StatusForbidden, "you can give no higher role than your own")
	}
	return c.put(c.ctx, roles, p.UID, grant{Role: to, Invited: true, Creator: c.creator()})
}

// uninvite takes an open invitation back. Clients drop their own once they have seen it,
// and keep its role.
func (c call) uninvite() error {
	p, has, err := c.invitee()
	if err != nil || !has.Invited {
		return err
	}
	if p.UID == c.s.Self().UID {
		return c.put(c.ctx, roles, p.UID, grant{Role: has.Role})
	}
	if c.as == reader {
		return refuse(http.StatusForbidden, "a read-only member cannot withdraw another's invitation")
	}
	if open, err := c.invitations(c.ctx, p.UID); err != nil || len(open) == 0 {
		return err
	}
	return c.erase(c.ctx, roles, p.UID)
}

// invitations returns the open ones of a person, or with no uid of all. Subscribing closes one.
func (m mission) invitations(ctx context.Context, uid string) ([]object, error) {
	subscribed, err := m.subscriptions(ctx)
	if err != nil {
		return nil, err
	}
	inside := map[string]bool{}
	for _, r := range subscribed {
		inside[r.Author.UID] = true
	}
	list, err := standing[grant](ctx, m.s, m.in(), m.space(roles))
	out := []object{}
	for _, g := range list {
		if g.is.Invited && !inside[g.Key] && (uid == "" || g.Key == uid) {
			out = append(out, object{
				"missionName": m.Name, "missionGuid": m.guid(), "invitee": g.Key, "type": "clientUid", "creatorUid": g.is.Creator,
				"createTime": stamp(g.Changed), "token": m.token(), "role": g.is.Role.view(),
			})
		}
	}
	return out, err
}

func (c call) invited() error {
	list, err := c.invitations(c.ctx, "")
	if err != nil {
		return err
	}
	return c.ok("MissionInvitation", list)
}

// ownInvitations answers with the user's invitations, or with their missions' names.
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
