package httpd

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Scopes name the sets of routes that an API token can be given. They are lists of
// patterns, so that a new route is closed to existing tokens until it is added here.
type Scopes map[string][]string

// UserScopes are those of a user's token. None reaches passwords, keys or other credentials.
var UserScopes = Scopes{
	"read": {
		"GET /v1/events", "GET /v1/events/messages", "GET /v1/conversations", "GET /v1/conversations/{id}/messages",
		"GET /v1/messages/{id}", "GET /v1/messages/{id}/why", "POST /v1/messages/{id}/read", "POST /v1/read", "POST /v1/fetched",
		"GET /v1/failures", "GET /v1/alerts", "GET /v1/obligations", "GET /v1/search", "GET /v1/files", "GET /v1/files/{id}",
		"GET /v1/drawer", "GET /v1/drawer/search", "GET /v1/drawer/files/{id}", "GET /v1/reports", "GET /v1/reports/forms", "GET /v1/reports/table",
		"GET /v1/users", "GET /v1/roster", "GET /v1/rooms", "GET /v1/rooms/{in}", "GET /v1/policy", "GET /v1/status",
	},
	"send": {
		"POST /v1/messages", "POST /v1/files", "POST /v1/photos", "POST /v1/typing", "GET /v1/files/path",
		"GET /v1/uploads/{name}", "POST /v1/uploads/{name}", "DELETE /v1/uploads/{name}",
	},
	// These return the message that they act on, which is why send does not have them.
	"edit": {
		"POST /v1/messages/{id}/edit", "POST /v1/messages/{id}/react", "POST /v1/messages/{id}/acknowledge",
		"POST /v1/messages/{id}/recall", "POST /v1/messages/{id}/retry", "DELETE /v1/messages/{id}", "POST /v1/reports/{id}/steps",
		"POST /v1/files/{id}/request",
	},
	"rooms": {
		"POST /v1/rooms", "POST /v1/rooms/join", "POST /v1/rooms/{in}/add", "POST /v1/rooms/{in}/remove",
		"POST /v1/rooms/{in}/role", "POST /v1/rooms/{in}/settings", "POST /v1/rooms/{in}/leave",
	},
	"map": {
		"GET /v1/locations", "POST /v1/locations", "GET /v1/tracks", "GET /v1/picture", "POST /v1/reports",
		"GET /v1/objects", "PUT /v1/objects/{id}", "DELETE /v1/objects/{id}",
	},
}

// RoomAccess lists the routes that can let somebody else into a room. In a hardened network they
// are closed to tokens.
var RoomAccess = []string{"POST /v1/rooms/{in}/add", "POST /v1/rooms/{in}/role", "POST /v1/rooms/{in}/settings"}

// AdminScopes are what an admin's token can do beyond the routes for [Monitors]. None reaches
// admins, tokens, 2FA or software updates. The patterns have no wildcards.
var AdminScopes = Scopes{
	"users":    {"POST /v1/network/users", "POST /v1/network/enrolments/accept", "POST /v1/network/renew"},
	"revoke":   {"POST /v1/network/revocations", "POST /v1/network/enrolments/refuse", "POST /v1/admin/revocations", "POST /v1/admin/signout", "POST /v1/admin/suspend", "POST /v1/admin/resume"},
	"policies": {"GET /v1/configs", "GET /v1/configs/switches", "POST /v1/configs"},
}

// Unscoped routes are open to every token of a user.
var Unscoped = []string{"GET /v1/session", "GET /v1/openapi.json", "GET /v1/docs"}

// Of returns the scope that a route belongs to, or "".
func (s Scopes) Of(pattern string) string {
	for name, patterns := range s {
		if slices.Contains(patterns, pattern) {
			return name
		}
	}
	return ""
}

// Normalize checks a space-separated list of scopes, and sorts it.
func (s Scopes) Normalize(list string) (string, error) {
	names := strings.Fields(list)
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return s[name] == nil }) {
		return "", BadRequest("scope must name one or more of: %s", strings.Join(slices.Sorted(maps.Keys(s)), " "))
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " "), nil
}

// Require returns an error unless one of the granted scopes has the route.
func (s Scopes) Require(granted, pattern string) error {
	switch need := s.Of(pattern); {
	case slices.Contains(Unscoped, pattern), slices.Contains(strings.Fields(granted), need):
		return nil
	case need == "":
		return Fail(http.StatusForbidden, "out_of_scope", "API tokens are not valid for this endpoint", "log in with the password")
	default:
		return Fail(http.StatusForbidden, "out_of_scope", "the token lacks the scope "+need, "create a token with that scope")
	}
}
