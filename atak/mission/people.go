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
	"strconv"
	"strings"

	"outrider/atak/internal/marti"
)

// A role is a person's level of access to a mission. The node that receives a request enforces it.
type role string

const (
	outsider role = "" // no access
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

// A grant gives a person a role. It is stored as a replicated item whose key is that person's uid.
type grant struct {
	Role    role   `json:"role"`
	Invited bool   `json:"invited,omitempty"` // the role comes from an invitation that the person has not dismissed
	Creator string `json:"creator,omitempty"` // uid of the device or user that gave the role
}

// A subscription records that a device follows the mission. It is an item without data, whose
// key joins the user's uid and the device's uid with a blank.
type subscription struct{}

func (m mission) defaultRole() role { return cmp.Or(m.DefaultRole, writer) }

// closed reports whether a mission is restricted to some of its room's members.
func (m mission) closed() bool { return m.InviteOnly || m.Password != nil }

// grants returns the mission's valid grants, by person's uid.
func (m mission) grants(ctx context.Context) (map[string]record[grant], error) {
	list, err := liveRecords[grant](ctx, m.s, m.roomID(), m.space(roles))
	out := map[string]record[grant]{}
	for _, g := range list {
		if ranks[g.decoded.Role] > 0 {
			out[g.Key] = g
		}
	}
	return out, err
}

// role returns the user's role. secret is the request's password or token, if any.
func (m mission) role(ctx context.Context, secret string) (role, error) {
	grants, err := m.grants(ctx)
	if g, ok := grants[m.s.Self().UID]; ok || err != nil {
		return g.decoded.Role, err
	}
	if m.InviteOnly {
		return outsider, nil
	}
	if m.Password != nil { // a subscriber gave the password when subscribing, and an event stream cannot carry a password
		if uids, err := m.ownDevices(ctx); err != nil || len(uids) == 0 && !m.acceptsSecret(secret) {
			return outsider, err
		}
	}
	return m.defaultRole(), nil
}

func (m mission) acceptsSecret(secret string) bool {
	return secret != "" && (hmac.Equal([]byte(secret), []byte(m.token())) || hmac.Equal(hashOf(m.roomID(), m.Name, secret), m.Password))
}

// hashOf returns the salted hash under which a mission's password is stored. The password
// itself is not stored, because all of the room's members can read the mission's items, and
// people reuse passwords.
func hashOf(in, name, password string) []byte {
	key, err := pbkdf2.Key(sha256.New, password, []byte(guidOf(in, name, 0)), 50_000, 16)
	if err != nil {
		panic(err) // PBKDF2 can always produce 16 bytes
	}
	return key
}

// token returns the access token that the user's clients may send in place of the password.
// Clients expect a token even for a mission without a password.
func (m mission) token() string {
	h := hmac.New(sha256.New, m.Password)
	h.Write([]byte(m.guid() + m.s.Self().UID))
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// subscriptions returns the mission's subscriptions, except any that somebody wrote in another
// user's name.
func (m mission) subscriptions(ctx context.Context) ([]record[subscription], error) {
	list, err := liveRecords[subscription](ctx, m.s, m.roomID(), m.space(devices))
	return slices.DeleteFunc(list, func(r record[subscription]) bool { return !strings.HasPrefix(r.Key, r.Author.UID+" ") }), err
}

func deviceOf(r record[subscription]) string { return r.Key[len(r.Author.UID)+1:] }

// ownDevices returns the uids of the user's devices that subscribe to the mission.
func (m mission) ownDevices(ctx context.Context) (uids []string, err error) {
	list, err := m.subscriptions(ctx)
	for _, r := range list {
		if r.Author.UID == m.s.Self().UID {
			uids = append(uids, deviceOf(r))
		}
	}
	return uids, err
}

// subscribers returns the subscriptions in the JSON form that clients expect.
func (m mission) subscribers(ctx context.Context) ([]object, error) {
	grants, err := m.grants(ctx)
	if err != nil {
		return nil, err
	}
	list, err := m.subscriptions(ctx)
	out := []object{}
	for _, r := range list {
		out = append(out, object{
			"clientUid": deviceOf(r), "username": r.Author.Name, "createTime": marti.Time(r.Changed), "role": cmp.Or(grants[r.Author.UID].decoded.Role, m.defaultRole()).view(),
		})
	}
	return out, err
}

func (c call) subscribe() error {
	uid := cmp.Or(c.param("uid"), c.param("topic"))
	if err := checkName("uid", uid); err != nil {
		return err
	}
	if _, err := c.span(); err != nil {
		return err
	}
	if version, _ := strconv.Atoi(c.r.Header.Get("API_VERSION")); version >= 3 || c.query.Get("secago", "start", "end") != "" {
		c.query.Set("changes", "true")
		c.query.Set("logs", "true")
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
		"token": c.token(), "clientUid": uid, "username": self.Name, "createTime": marti.Time(c.s.Now()), "role": c.userRole.view(), "mission": view,
	})
}

const subscriptionType = "com.bbn.marti.sync.model.MissionSubscription"

// unsubscribe ends a device's subscription. With disconnectOnly=false, the user's last device also
// gives up the role, unless it is the owner's or is below the default.
func (c call) unsubscribe() error {
	uid, self := c.query.Get("uid", "topic"), c.s.Self().UID
	if err := checkName("uid", uid); err != nil {
		return err
	}
	err := c.erase(c.ctx, devices, self+" "+uid)
	demoted := !c.InviteOnly && ranks[c.userRole] < ranks[c.defaultRole()]
	if err != nil || c.query.Bool("disconnectOnly", true) || c.userRole == owner || demoted {
		return err
	}
	if others, err := c.ownDevices(c.ctx); err != nil || len(others) > 0 {
		return err
	}
	return c.erase(c.ctx, roles, self)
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

// contacts lists the subscribers under the uids at which a client can write to them.
func (c call) contacts() error {
	list, err := c.subscriptions(c.ctx)
	if err != nil {
		return err
	}
	contacts, err := c.s.contacts(c.ctx)
	if err != nil {
		return err
	}
	rows, seen := []object{}, map[string]bool{}
	for _, r := range list {
		if !seen[r.Author.UID] {
			seen[r.Author.UID] = true
			p := marti.Contact{Callsign: r.Author.Name}
			if i := slices.IndexFunc(contacts, func(p marti.Contact) bool { return p.UID == r.Author.UID }); i >= 0 {
				p = contacts[i]
			}
			p.ShownUID = r.Author.UID
			rows = append(rows, p.Row())
		}
	}
	return c.json(http.StatusOK, rows)
}

func (c call) ownRole() error { return c.ok("com.bbn.marti.sync.model.MissionRole", c.userRole.view()) }

// findPerson finds a person by uid, name or callsign, or else by the uid of a subscribed device.
func (c call) findPerson(word string) (Person, error) {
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
	p, err := c.findPerson(cmp.Or(c.param("username"), c.param("clientUid")))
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

// contacts lists the other users, or none if the host has no directory.
func (s Service) contacts(ctx context.Context) ([]marti.Contact, error) {
	if dir := marti.DirectoryOf(s.Host); dir != nil {
		return dir.Contacts(ctx)
	}
	return nil, nil
}
