package api

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"

	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
)

// Observe reports, in full detail, each admitted request that can change something.
func Observe(observe func(wire.LoggedEvent)) Feature {
	return func(m *router) { m.observe = observe }
}

var (
	// accountPaths are the routes of users that say nothing about their conversations.
	accountPaths = []string{"/v1/session", "/v1/lock", "/v1/password", "/v1/credentials", "/v1/tokens", "/v1/apps", "/v1/linking", "/v1/recovery", "/v1/this-node"}
	// automaticPaths are called so often by clients that they would displace all other events.
	automaticPaths = []string{"/v1/typing", "/v1/fetched", "/v1/watch", "/v1/owntracks/", "/v1/traccar/", "/v1/uploads", "/v1/locations/live/position", "/v1/archive/", "/v1/conferences/{id}/seats/"}
)

// observed returns a copy of the table whose handlers report to observe.
func observed(table httpd.Table, observe func(wire.LoggedEvent)) httpd.Table {
	table = slices.Clone(table)
	for i, route := range table {
		method, path, _ := strings.Cut(route.Pattern, " ")
		under := func(prefix string) bool { return strings.HasPrefix(path, prefix) }
		if observe == nil || method == http.MethodGet || path == "" || slices.ContainsFunc(automaticPaths, under) {
			continue
		}
		messaging := route.Audience.Has(httpd.Users) && !slices.ContainsFunc(accountPaths, under)
		table[i].Handler = func(w http.ResponseWriter, r *httpd.Request) error {
			err := route.Handler(w, r)
			e := wire.LoggedEvent{Action: route.Pattern, Messaging: messaging, Address: listen.Source(r.Request), Platform: platform(r.Request)}
			if err != nil {
				e.Error = apierr.Classify(err).Code
			}
			if !r.User.IsZero() {
				e.User = r.User.String()
			}
			if ses := sessionOf(r); ses != nil {
				sum := sha256.Sum256(ses.key[:])
				e.Client = hex.EncodeToString(sum[:4])
			}
			if e.Error != "too_many_attempts" {
				observe(e)
			}
			return err
		}
	}
	return table
}

// platform is one of a few fixed words, so that no text of a client is stored.
func platform(r *http.Request) string {
	if listen.From(r).Operator {
		return "cli"
	}
	for _, p := range [][2]string{{"Android", "android"}, {"iPhone", "ios"}, {"iPad", "ios"}, {"Windows", "windows"}, {"Macintosh", "macos"}, {"Linux", "linux"}} {
		if strings.Contains(r.UserAgent(), p[0]) {
			return p[1]
		}
	}
	return "other"
}
