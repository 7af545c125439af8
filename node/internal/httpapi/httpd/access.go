package httpd

import (
	"net/http"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

// An Audience is a set of kinds of caller. The zero value admits nobody.
type Audience uint16

// The kinds of caller.
const (
	Anonymous  Audience = 1 << iota // at a web listener, without a session
	Loopback                        // the same, from the node's own machine
	Operator                        // at the Unix socket
	AdminPage                       // with the admin page's session
	AdminToken                      // with an admin's read-only token
	Member                          // a logged-in user who is none of the following
	Guest                           // a user with a guest's certificate
	Blocked                         // a guest for whom the policy option guests is off, or who has expired
	Revoked                         // a user whose certificate was revoked
)

// Common audiences.
const (
	// Public routes need no session. They check a secret of their own, such as a password.
	Public = Anonymous | Loopback | Operator
	// Users may reach their own account and history, whatever has become of them.
	Users = Active | Blocked | Revoked
	// Active users may contact others.
	Active = Member | Guest
	// Insiders may learn about the node: its position, neighbours and equipment.
	Insiders = Operator | Member
	// Admins may manage the network. The admin key has its own password and roles.
	Admins = Operator | AdminPage
	// Monitors may read the admins' lists that hold no secret.
	Monitors = Admins | AdminToken
)

// Has reports whether the two sets overlap.
func (a Audience) Has(kinds Audience) bool { return a&kinds != 0 }

func (a Audience) String() string {
	var names []string
	for i, name := range []string{"anonymous", "loopback", "operator", "admin", "token", "member", "guest", "blocked", "revoked"} {
		if a.Has(1 << i) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// A Caller is an authenticated sender of a request.
type Caller struct {
	Kind Audience // two kinds for a user at the socket

	// These are zero without a user's session.
	User      identity.UserID
	Session   Session
	Policy    chat.Policy
	RevokedAt time.Time
}

var (
	errOperatorOnly = Fail(http.StatusForbidden, "operator_only", "this endpoint is for the node's operator", "use the outrider command on the node itself")
	errNotForAdmins = Fail(http.StatusForbidden, "operator_only", "an admin's session or token is not valid for this endpoint", "use the outrider command on the node itself")
	errMembersOnly  = Fail(http.StatusForbidden, "not_allowed", "this is for members of the network, not for guests", "ask an admin for a member's account")
	errGuestExpired = Fail(http.StatusForbidden, "not_allowed", "your access as a guest has expired", "ask an admin for a new join link")

	// ErrNoSession refuses a caller who has to log in first.
	ErrNoSession = Fail(http.StatusUnauthorized, "no_session", "you are not logged in", "log in with POST /v1/session")
)

// Require returns an error unless the caller is in the audience and has the switches on.
// The router calls it for each route. A handler calls it for a parameter that needs more.
func (c Caller) Require(audience Audience, switches ...Switch) error {
	switch {
	case audience.Has(c.Kind &^ Users): // policies bind users only
		return nil
	case c.Kind.Has(AdminPage | AdminToken):
		return errNotForAdmins
	case !audience.Has(Users):
		return errOperatorOnly
	case !c.Kind.Has(Users):
		return ErrNoSession
	case c.Kind.Has(Revoked) && !audience.Has(Revoked):
		return &chat.RevokedError{Since: c.RevokedAt}
	}
	for _, s := range switches {
		if err := s.check(c); err != nil {
			return err
		}
	}
	switch {
	case audience.Has(c.Kind):
		return nil
	case !audience.Has(Guest):
		return errMembersOnly
	case c.Policy.NoGuests == "":
		return errGuestExpired
	}
	return &chat.PolicyError{Group: c.Policy.NoGuests, Switch: "blocked"}
}
