package admin

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Admin is the service that admits, renews and revokes members. [Office] implements it. Calls
// that need the admin key take the admin password, which may be empty after UnlockAdmin.
type Admin interface {
	// Revoke permanently revokes a user or a node.
	Revoke(ctx context.Context, r NewRevocation) (Revoked, error)
	// Enrolments lists the join links that are unused or await a decision.
	Enrolments(ctx context.Context) ([]Enrolment, error)
	// Endings lists the certificates that expire soon or have expired, and are not being
	// renewed automatically, earliest first.
	Endings(ctx context.Context) ([]Expiry, error)
	// Accept confirms an enrolment. Its join link cannot be used afterwards.
	Accept(ctx context.Context, a Acceptance) (Admitted, error)
	// Refuse revokes a link and everything that was made with it.
	Refuse(ctx context.Context, who string, adminPassword []byte) (Revoked, error)
	// Renew renews certificates that expire soon, and confirms enrolments that have no conflict.
	Renew(ctx context.Context, adminPassword []byte) (Admitted, error)
	// UnlockAdmin keeps the admin key in memory until LockAdmin is called or the node stops.
	// Meanwhile the node does Renew's work automatically.
	UnlockAdmin(ctx context.Context, adminPassword []byte) error
	LockAdmin(ctx context.Context) error
}

// The values of NewRevocation.Kind.
const (
	RevokeUser = "user"
	RevokeNode = "node"
)

// NewRevocation asks to revoke a user or a node.
type NewRevocation struct {
	Kind          string // RevokeUser or RevokeNode
	Who           string // name or id
	AdminPassword []byte
}

// Results that the API returns unchanged.
type (
	// Revoked describes a revoked user or node, and the new secret's generation.
	Revoked = wire.Revoked
	// Enrolled is a user key or a node that was made with a join link.
	Enrolled = wire.Enrolled
	// Admitted counts the users and nodes that were certified.
	Admitted = wire.Admitted
)

// An Enrolment is a join link with the user keys and nodes that were made with it.
type Enrolment struct {
	Subject string // the id of the user, or of the join link's ticket
	Name    string
	State   string    // EnrolmentUnused, EnrolmentWaiting or EnrolmentConflict
	Ends    time.Time // when the provisional certificates expire, unless they are confirmed
	Users   []Enrolled
	Nodes   []Enrolled
}

// The states of an enrolment.
const (
	EnrolmentUnused   = "unused"
	EnrolmentWaiting  = "waiting"
	EnrolmentConflict = "conflict" // used more than once: the users neither send nor receive
)

// An Expiry describes a certificate that expires soon or has expired, and why it is not renewed
// automatically.
type Expiry struct {
	Kind string // user, node, compliance, device
	ID   string // the user's, or the node's
	Name string
	Ends time.Time
	Why  string // guest, conflict, no_renewer, away, login, reset
}

// endingHints explains each value of Why to the admin, with the remedy.
var endingHints = map[string]string{
	"guest":      "a guest ends on the day that was set; a new link brings them back (outrider user add NAME --again --guest)",
	"conflict":   "the join link was used more than once: outrider admit accept, with the key and node of the right one",
	"no_renewer": "automatic renewal is not enabled yet: type the admin password once on the admin's node (outrider admit renew)",
	"away":       "the admin's node renews it after a contact or a sync by USB drive; check that it is up, and after months in storage confirm today's date there (outrider clock confirm)",
	"login":      "the user has not logged in for two months; the next login renews it",
	"reset":      "the user's new keys expired before an admin's node confirmed them, so the old keys count again: compare the key with the one that outrider admit list marks on their node, then outrider admit accept NAME",
}

// An Acceptance is a request to confirm an enrolment. If the join link was used more than once,
// UserKey and Node select the genuine user key and node.
type Acceptance struct {
	Who           string // name or id of the user
	UserKey       string
	Node          string
	AdminPassword []byte
}

type adminRoutes struct{ admin Admin }

func (a adminRoutes) add(t *httpd.Table) {
	t.Handle("POST /v1/network/revocations", httpd.Admins, a.revoke).Describe(httpd.Doc{
		Summary: "Revoke a user or node", Request: wire.AdminCall{}, Response: wire.Revoked{}, Status: 201,
		Text: "Takes `kind` (`user` or `node`), `who` (a name or id) and `admin_password`. An unused join link is revoked in " +
			"the same way. Returns `kind`, `id`, `name` and the `generation` of the new network secret, once this node " +
			"enforces the revocation. Other nodes do so as soon as they hear of it.\n\n" +
			"`404` for an unknown name. `409 wrong_state` if it is already revoked, if the name is not unique, or if its join " +
			"link was used more than once, so that it is unknown what else depends on that link.",
	})
	t.Handle("GET /v1/network/enrolments", httpd.Monitors, a.enrolments).Describe(httpd.Doc{
		Summary: "List pending enrolments", Response: wire.Enrolments{},
		Text: "`enrolments` lists join links, each with `id`, `name`, `state`, `ends`, `users` and `nodes`. `state` is " +
			"`unused`, `waiting` or `conflict` (used more than once: its users neither send nor receive). `users` and `nodes` " +
			"have the `id` of each user key and node that is not confirmed yet; `here` marks those of this node. The admin's " +
			"node confirms them automatically after an hour, except in a conflict.\n\n" +
			"`endings` lists the certificates that expire within 30 days or have expired, earliest first, each with `kind` " +
			"(`user`, `node`, `compliance` or `device`), the user's or node's `id`, `name`, `ends`, `why` and `hint`. `hint` " +
			"says what to do. `why` says why it is not renewed automatically: `guest` (it ends on the day that was set), " +
			"`conflict`, `no_renewer` (the admin password was not typed on this version), `away` (the admin's node was not " +
			"met), `login` (the user has not logged in for two months) or `reset` (new keys have expired unconfirmed).",
	})
	t.Handle("POST /v1/network/enrolments/accept", httpd.Admins, a.accept).Describe(httpd.Doc{
		Summary: "Accept enrolments", Request: wire.AdminCall{}, Response: wire.Admitted{}, Status: 201,
		Text: "Takes `who`, `user_key`, `node` and `admin_password`. Issues the final certificates, which closes the link, and " +
			"returns their numbers as `users` and `nodes`. `user_key` and `node` are needed only if there are several " +
			"(`409 wrong_state`).",
	})
	t.Handle("POST /v1/network/enrolments/refuse", httpd.Admins, a.refuse).Describe(httpd.Doc{
		Summary: "Refuse an enrolment", Request: wire.AdminCall{}, Response: wire.Revoked{}, Status: 201,
		Text: "Takes `who` and `admin_password`. Revokes the link and everything created with it, and responds as a revocation " +
			"does.",
	})
	t.Handle("POST /v1/network/renew", httpd.Admins, a.renew).Describe(httpd.Doc{
		Summary: "Renew certificates", Request: wire.AdminCall{}, Response: wire.Admitted{}, Status: 201,
		Text: "Takes `admin_password`. Confirms all enrolments without a conflict, and reissues the certificates of users and " +
			"nodes that expire within 60 days or have expired. Returns the counts `users` and `nodes`.",
	})
	t.Handle("POST /v1/network/admin/unlock", httpd.Operator, a.unlock).Describe(httpd.Doc{
		Summary: "Unlock the admin key", Request: wire.AdminCall{}, Response: wire.AdminKey{},
		Text: "Takes `admin_password`, and keeps the admin key in memory until it is locked or the node stops. Meanwhile the " +
			"node confirms and renews automatically, and the endpoints that add, revoke, accept, refuse and renew need no " +
			"password. Returns `unlocked`.",
	})
	t.Handle("POST /v1/network/admin/lock", httpd.Operator, a.lock).Describe(httpd.Doc{
		Summary: "Lock the admin key", Request: wire.AdminCall{}, Response: wire.AdminKey{},
	})
}

// maxWho is the longest name or id in a request, in bytes.
const maxWho = 256

// readAdminCall decodes and validates a request body. If needWho is true, the body must name a
// user or node.
func readAdminCall(r *httpd.Request, needWho bool) (in wire.AdminCall, err error) {
	if err := r.Decode(&in); err != nil {
		return in, err
	}
	switch {
	case len(in.AdminPassword) > httpd.MaxPassword:
		return in, httpd.BadRequest("a password must have at most %d bytes", httpd.MaxPassword)
	case needWho && (in.Who == "" || len(in.Who) > maxWho), len(in.UserKey) > maxWho, len(in.Node) > maxWho:
		return in, httpd.BadRequest("who must be a name or an id of 1 to %d bytes", maxWho)
	}
	return in, nil
}

func (a adminRoutes) revoke(w http.ResponseWriter, r *httpd.Request) error {
	in, err := readAdminCall(r, true)
	if err != nil {
		return err
	}
	if in.Kind != RevokeUser && in.Kind != RevokeNode {
		return httpd.BadRequest("kind must be user or node")
	}
	out, err := a.admin.Revoke(r.Context(), NewRevocation{Kind: in.Kind, Who: in.Who, AdminPassword: []byte(in.AdminPassword)})
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, out)
	return nil
}

func (a adminRoutes) enrolments(w http.ResponseWriter, r *httpd.Request) error {
	list, err := a.admin.Enrolments(r.Context())
	if err != nil {
		return err
	}
	endings, err := a.admin.Endings(r.Context())
	if err != nil {
		return err
	}
	out := wire.Enrolments{Enrolments: []wire.Enrolment{}, Endings: []wire.Ending{}}
	for _, e := range list {
		out.Enrolments = append(out.Enrolments, wire.Enrolment{
			ID: e.Subject, Name: e.Name, State: e.State, Ends: wire.At(e.Ends), Users: append([]Enrolled{}, e.Users...), Nodes: append([]Enrolled{}, e.Nodes...),
		})
	}
	for _, e := range endings {
		out.Endings = append(out.Endings, wire.Ending{Kind: e.Kind, ID: e.ID, Name: e.Name, Ends: wire.At(e.Ends), Why: e.Why, Hint: endingHints[e.Why]})
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

func (a adminRoutes) accept(w http.ResponseWriter, r *httpd.Request) error {
	in, err := readAdminCall(r, true)
	if err != nil {
		return err
	}
	if in.Node != "" {
		if _, err := identity.ParseNodeID(in.Node); err != nil {
			return httpd.BadRequest("node must be a node's id")
		}
	}
	out, err := a.admin.Accept(r.Context(), Acceptance{Who: in.Who, UserKey: in.UserKey, Node: in.Node, AdminPassword: []byte(in.AdminPassword)})
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, out)
	return nil
}

func (a adminRoutes) refuse(w http.ResponseWriter, r *httpd.Request) error {
	in, err := readAdminCall(r, true)
	if err != nil {
		return err
	}
	out, err := a.admin.Refuse(r.Context(), in.Who, []byte(in.AdminPassword))
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, out)
	return nil
}

func (a adminRoutes) renew(w http.ResponseWriter, r *httpd.Request) error {
	in, err := readAdminCall(r, false)
	if err != nil {
		return err
	}
	out, err := a.admin.Renew(r.Context(), []byte(in.AdminPassword))
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, out)
	return nil
}

func (a adminRoutes) unlock(w http.ResponseWriter, r *httpd.Request) error {
	in, err := readAdminCall(r, false)
	if err != nil {
		return err
	}
	if err := a.admin.UnlockAdmin(r.Context(), []byte(in.AdminPassword)); err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, wire.AdminKey{Unlocked: true})
	return nil
}

func (a adminRoutes) lock(w http.ResponseWriter, r *httpd.Request) error {
	if _, err := readAdminCall(r, false); err != nil {
		return err
	}
	if err := a.admin.LockAdmin(r.Context()); err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, wire.AdminKey{})
	return nil
}

// maxLost is the most users and devices that one request may name.
const maxLost = 256

// LossRoutes returns the routes for revoking a lost node, users and devices.
func LossRoutes(revoke func(context.Context, wire.Loss) (wire.LossReport, error)) (t httpd.Table) {
	t.Handle("POST /v1/admin/lost", httpd.Admins, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.Loss
		if err := r.Decode(&in); err != nil {
			return err
		}
		switch n := len(in.Users) + len(in.Devices); {
		case in.Node == "" && n == 0, n > maxLost:
			return httpd.BadRequest("name a node, or 1 to %d users and devices", maxLost)
		case !in.DryRun && in.AdminPassword == "", len(in.AdminPassword) > httpd.MaxPassword:
			return httpd.BadRequest("admin_password must have 1 to %d bytes", httpd.MaxPassword)
		}
		out, err := revoke(r.Context(), in)
		if err == nil {
			httpd.WriteJSON(w, http.StatusOK, out)
		}
		return err
	}).Describe(httpd.Doc{
		Summary: "Revoke a lost node or device", Request: wire.Loss{}, Response: wire.LossReport{},
		Text: "Takes `node`, `keep_user`, `users`, `devices`, `dry_run` and `admin_password`. One revocation covers a node, up " +
			"to 256 users and devices, or both. The user whose join link created the node is included unless `keep_user` is " +
			"set. A user's last device cannot be revoked alone (`409`). `dry_run` needs no password and changes nothing.\n\n" +
			"Returns `node`, `node_id`, `names`, `devices`, `generation` and `consequences`, each with `code`, `text` and " +
			"`next`, a command that deals with it. The codes are `archive`, `own_user`, `other_devices`, `rooms`, `user`, " +
			"`held_back`, `device`, `admin`, `renewals`, `agreement`, `node`, `only_gateway`, `gateway`, `core`, " +
			"`phone_cas`, `held`, `kept_device` and `unplaced`.",
	})
	return t
}
