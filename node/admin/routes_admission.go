package admin

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Admin is the service that admits, renews and revokes members. [Office] implements it. Calls
// that need the admin key take its password, unless UnlockAdmin was called before.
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
	Subject string // the user's id, or the ticket's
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
	Why  string // guest, conflict, no_renewer, away, login
}

// endingHints explains each value of Why to the admin, with the remedy.
var endingHints = map[string]string{
	"guest":      "a guest ends on the day that was set; a new link brings them back (outrider user add NAME --again --guest)",
	"conflict":   "the join link was used more than once: outrider admit accept, with the key and node of the right one",
	"no_renewer": "automatic renewal is not enabled yet: type the admin password once on the admin's node (outrider admit renew)",
	"away":       "the admin's node renews it after a contact or a sync by USB drive; check that it is up, and after months in storage confirm today's date there (outrider clock confirm)",
	"login":      "the user has not logged in for two months; the next login renews it",
}

// An Acceptance is a request to confirm an enrolment. In a conflict, UserKey and Node select
// the genuine ones.
type Acceptance struct {
	Who           string // name or id of the user
	UserKey       string
	Node          string
	AdminPassword []byte
}

type adminRoutes struct{ admin Admin }

func (a adminRoutes) add(t *httpd.Table) {
	t.Handle("POST /v1/network/revocations", httpd.Admins, a.revoke)
	t.Handle("GET /v1/network/enrolments", httpd.Monitors, a.enrolments)
	t.Handle("POST /v1/network/enrolments/accept", httpd.Admins, a.accept)
	t.Handle("POST /v1/network/enrolments/refuse", httpd.Admins, a.refuse)
	t.Handle("POST /v1/network/renew", httpd.Admins, a.renew)
	t.Handle("POST /v1/network/admin/unlock", httpd.Operator, a.unlock)
	t.Handle("POST /v1/network/admin/lock", httpd.Operator, a.lock)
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
	})
	return t
}
