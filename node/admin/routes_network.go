package admin

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/typed"
)

// Provision is the service behind NetworkRoutes: it describes the network, adds users and
// applies join links.
type Provision interface {
	// Network describes the network that this node belongs to. It returns ErrNoNetwork if there
	// is none yet.
	Network(ctx context.Context) (Network, error)
	AddUser(ctx context.Context, u NewUser) (AddedUser, error)
	// Join applies a join link on this node.
	Join(ctx context.Context, j NewJoin) (Joined, error)
	Admin
}

// Network describes a network.
type Network struct {
	ID          identity.NetworkID
	Name        string
	Preset      string
	Fingerprint string // words to compare by voice
	Admin       bool   // this node holds an admin key
}

// NewUser is a request to add a user. With Here, the user's keys are generated on this node and
// encrypted under Password. Otherwise a join link for another node is issued.
type NewUser struct {
	Name          string
	TTL           time.Duration // the join link's lifetime; 0 means 7 days
	Roles         []string
	Here          bool
	Again         bool // issue a link that gives an existing user new keys
	NoOperate     bool // the link does not grant the operation of the node that is set up with it
	Password      []byte
	AdminPassword []byte
	Addrs         []string // addresses for the link, best first; if empty, the node's own are used
}

// AddedUser is the outcome of AddUser.
type AddedUser struct {
	User     identity.UserID // zero while the user has not redeemed the link
	Name     string
	Link     string // outrider://c/#…
	PageLink string // https://<node>:7443/c/#…
	Password string // the link's password; send it by another channel than the link
	Expires  time.Time
	Addrs    []string // reachable addresses inside the link
	Operates bool     // the user may operate the node that is set up with the link
}

// NewJoin is a request to apply a join link. The link's user gets keys on this node, encrypted
// under UserPassword.
type NewJoin struct {
	Link         string
	Password     []byte // the link's password
	UserPassword []byte
}

// Joined is the outcome of Join.
type Joined struct {
	Network     identity.NetworkID
	NetworkName string
	User        identity.UserID
	Name        string
	Reached     bool   // a node of the network has answered already
	Hint        string // what to check if no node has answered
}

// NetworkRoutes returns the routes for the network and its users.
func NetworkRoutes(p Provision) (t httpd.Table) {
	r := networkRoutes{p}
	t.Handle("GET /v1/network", httpd.Monitors, r.network).Describe(httpd.Doc{
		Summary: "Get the network", Response: wire.Network{},
		Text: "Returns `id`, `name`, `preset`, a `fingerprint` of six words, and whether this node has an `admin` key. " +
			"`409 no_network` before the node has a network.",
	})
	t.Handle("POST /v1/network/users", httpd.Admins, r.addUser).Describe(httpd.Doc{
		Summary: "Add a user", Request: wire.NewUser{}, Response: wire.AddedUser{}, Status: 201,
		Text: "`name` has 1 to 256 bytes, and is given once, ignoring case: `409 exists` while a user or a usable link has it. " +
			"`roles` has at most 8 entries, by default `user`. With `here`, the user's keys are created on this node under " +
			"`password`, and the response has `name` and `user_id`.\n\n" +
			"Otherwise the response has `name`, the join `link` (`outrider://c/#…`), `page_link`, `expires`, `addrs` and the " +
			"link's `password`, which should be sent separately. `ttl_s` is the link's lifetime: 60 to 2,592,000 (30 days), " +
			"by default 604,800 (7 days), rounded up to a whole minute. `addrs` has at most 3 addresses for the link, best " +
			"first, by default the node's own. Unspecified and multicast addresses are refused, and loopback is for trials on " +
			"one machine.\n\n" +
			"`operates` says that the user may operate the node that is set up with the link. A full admin's link grants that, " +
			"unless it is for a guest, is issued with a token, or the request has `no_operate`.\n\n" +
			"With `again`, the link is for an existing user, by name or id, and replaces that user's unused link. It gives " +
			"the user new keys after a forgotten password, a lost node or a lost link. Contacts see `key_changed`. " +
			"A node operator stays one, and `operates` takes that into account. A revoked operator whose link grants nothing " +
			"is listed as operating no node.",
	})
	t.Handle("POST /v1/network/join", httpd.Operator, r.join).Describe(httpd.Doc{
		Summary: "Join a network", Request: wire.Join{}, Response: wire.Joined{}, Status: 201,
		Text: "Takes `link`, its `password`, and `user_password`, the new password for the user's keys on this node. Returns " +
			"`network` (`id`, `name`), `user_id`, `name`, `reached` and `hint`. Joining succeeds even if no node is " +
			"reachable. `reached` says whether a node of the network answered, and `hint` what to check.",
	})
	adminRoutes{p}.add(&t)
	return t
}

type networkRoutes struct{ Provision }

// network is GET /v1/network.
func (n networkRoutes) network(w http.ResponseWriter, r *httpd.Request) error {
	v, err := n.Network(r.Context())
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, wire.Network{ID: v.ID.String(), Name: v.Name, Preset: v.Preset, Fingerprint: v.Fingerprint, Admin: v.Admin})
	return nil
}

const (
	// MinLinkTTL and MaxLinkTTL bound the lifetime of a join link.
	MinLinkTTL = time.Minute
	MaxLinkTTL = 30 * 24 * time.Hour
	maxRoles   = 8
	maxAddrs   = 3
)

// addUser is POST /v1/network/users.
func (n networkRoutes) addUser(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewUser
	if err := r.Decode(&in); err != nil {
		return err
	}
	u := NewUser{
		Name: in.Name, Roles: in.Roles, Here: in.Here, Again: in.Again, Password: []byte(in.Password),
		AdminPassword: []byte(in.AdminPassword), Addrs: in.Addrs, NoOperate: in.NoOperate,
	}
	if in.TTLS != nil {
		if *in.TTLS < int64(MinLinkTTL/time.Second) || *in.TTLS > int64(MaxLinkTTL/time.Second) {
			return httpd.BadRequest("ttl_s must be %d to %d: a link can be valid from 1 minute to 30 days", int64(MinLinkTTL/time.Second), int64(MaxLinkTTL/time.Second))
		}
		u.TTL = time.Duration(*in.TTLS) * time.Second
	}
	switch {
	case in.Name == "" || len(in.Name) > httpd.MaxName:
		return httpd.BadRequest("name must have 1 to %d bytes", httpd.MaxName)
	case len(in.Roles) > maxRoles:
		return httpd.BadRequest("at most %d roles", maxRoles)
	case len(in.Password) > httpd.MaxPassword || len(in.AdminPassword) > httpd.MaxPassword:
		return httpd.BadRequest("a password must have at most %d bytes", httpd.MaxPassword)
	case in.AdminPassword == "":
		return httpd.BadRequest("admin_password is needed")
	case len(in.Addrs) > maxAddrs:
		return httpd.BadRequest("at most %d addresses fit into a link", maxAddrs)
	case in.Here && in.Password == "":
		return httpd.BadRequest("a user whose keys are made here needs a password")
	case in.Here:
		if err := httpd.CheckNewPassword(in.Password); err != nil {
			return err
		}
	}
	a, err := n.AddUser(r.Context(), u)
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, addedView(a))
	return nil
}

func addedView(a AddedUser) wire.AddedUser {
	out := wire.AddedUser{Name: a.Name}
	if !a.User.IsZero() {
		out.UserID = a.User.String()
	}
	if a.Link != "" {
		out.Link = a.Link
		out.Operates = a.Operates
		out.PageLink = &a.PageLink
		out.Password = &a.Password
		out.Expires = wire.At(a.Expires)
		out.Addrs = httpd.OrEmpty(a.Addrs)
	}
	return out
}

// join is POST /v1/network/join.
func (n networkRoutes) join(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.Join
	if err := r.Decode(&in); err != nil {
		return err
	}
	switch {
	case in.Link == "" || len(in.Link) > 16<<10 || in.Password == "" || len(in.Password) > httpd.MaxPassword:
		return httpd.BadRequest("link and its password are needed")
	case in.UserPassword == "" || len(in.UserPassword) > httpd.MaxPassword:
		return httpd.BadRequest("user_password, the user's new password on this node, is needed")
	}
	if err := httpd.CheckNewPassword(in.UserPassword); err != nil {
		return err
	}
	j, err := n.Join(r.Context(), NewJoin{
		Link: in.Link, Password: []byte(in.Password), UserPassword: []byte(in.UserPassword),
	})
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, wire.Joined{
		Network: wire.NetworkName{ID: j.Network.String(), Name: j.NetworkName}, UserID: j.User.String(), Name: j.Name, Reached: j.Reached, Hint: j.Hint,
	})
	return nil
}

// BatchRoutes returns the routes for inviting several people at once.
func BatchRoutes(invite func(context.Context, wire.NewUsers) (wire.AddedUsers, error)) (t httpd.Table) {
	t.Handle("POST /v1/network/users/batch", httpd.Admins, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.NewUsers
		if err := r.Decode(&in); err != nil {
			return err
		}
		if err := checkBatch(in); err != nil {
			return err
		}
		// The response is the only copy of the links, so it must not time out on a slow machine.
		rc := http.NewResponseController(w)
		_ = rc.SetWriteDeadline(time.Time{})
		out, err := invite(r.Context(), in)
		_ = rc.SetWriteDeadline(time.Now().Add(r.Pause))
		if err == nil {
			httpd.WriteJSON(w, http.StatusCreated, out)
		}
		return err
	}).Describe(httpd.Doc{
		Summary: "Invite several users", Request: wire.NewUsers{}, Response: wire.AddedUsers{}, Status: 201,
		Text: "Takes `people` (each with `name` and `guest`), `ttl_s`, `addrs`, `no_operate` and `admin_password`. Issues join links for all " +
			"of up to 100 new users, or for none. Returns `names` and `users`, each as from `POST /v1/network/users`.",
	})
	return t
}

// checkBatch validates a request to invite several people, and normalises their names in place.
func checkBatch(in wire.NewUsers) error {
	switch {
	case len(in.People) == 0 || len(in.People) > wire.MaxNewUsers:
		return httpd.BadRequest("people has 1 to %d entries", wire.MaxNewUsers)
	case in.TTLS != 0 && (in.TTLS < int64(MinLinkTTL/time.Second) || in.TTLS > int64(MaxLinkTTL/time.Second)):
		return httpd.BadRequest("ttl_s must be from 1 minute to 30 days")
	case in.AdminPassword == "" || len(in.AdminPassword) > httpd.MaxPassword:
		return httpd.BadRequest("admin_password is needed, of at most %d bytes", httpd.MaxPassword)
	case len(in.Addrs) > maxAddrs:
		return httpd.BadRequest("at most %d addresses fit into a link", maxAddrs)
	}
	seen := map[string]bool{}
	for i, p := range in.People {
		key := typed.NameKey(p.Name)
		if p.Name == "" || len(p.Name) > httpd.MaxName || seen[key] {
			return httpd.BadRequest("name %d must be unique and have 1 to %d bytes", i+1, httpd.MaxName)
		}
		seen[key], in.People[i].Name = true, typed.Name(p.Name)
	}
	return nil
}
