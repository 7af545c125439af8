package api

import (
	"context"
	"net/http"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/apitoken"
)

// peopleRoutes serves the endpoints that list users and manage trust in their keys.
type peopleRoutes struct {
	announcements func(context.Context, identity.UserID) []wire.Announcement // Config.Announcements
}

func (p peopleRoutes) add(m *router) {
	m.Handle("GET /v1/users", httpd.Users, p.users, httpd.PerItem("guests")).Describe(httpd.Doc{
		Summary: "List users", Response: wire.Users{},
		Text: "`here` says that the user's keys are on this node, and `has_keys` that a message could be encrypted to the user " +
			"now. `last_seen` is when one of the user's clients was last known to be active; it is absent if unknown or " +
			"forbidden by policy. `guest`, `bot` and `tag` (`COLOUR:NAME`) are present where they apply.\n\n" +
			"`fingerprint` is six groups of five digits from a hash of the user's id and key, to be compared by voice or in " +
			"person. `verified` says that the caller has done so. The first key seen for a person is trusted. When another " +
			"replaces it, as after a new enrolment or an impersonation, `key_changed` is true until the caller takes note. " +
			"`frozen` says that the user's join link was used twice: the user's messages are not accepted until an admin " +
			"resolves the conflict.\n\n" +
			"`announcements` lists the caller's new devices, tokens and TAK certificates, and with `contact` the new devices " +
			"of verified users. Each stays for 14 days after it was first listed. One with `expiring` expires within a week. " +
			"API tokens get no announcements.",
	})
	m.Handle("POST /v1/users/{id}/key", httpd.Active, p.trustKey).Describe(httpd.Doc{
		Summary: "Verify a user's key", Request: wire.Trust{}, Response: wire.User{},
		Text: "Takes `fingerprint` and `verified`. `true` says that the fingerprint was compared. `false` takes note of this " +
			"key, or withdraws the verification. `409 other_key` if the fingerprint is no longer that of the person's key.",
	})
	m.Handle("POST /v1/users/{id}/release", httpd.Active, release).Describe(httpd.Doc{
		Summary: "Release a user's held messages", Response: wire.Released{},
		Text: "Returns the counts `opened` and `left`. From a revoked or expired key, texts, files and single positions are " +
			"opened with the reason `unverified`. From a key that was only replaced, everything takes effect.",
	})
}

func (p peopleRoutes) users(w http.ResponseWriter, r *httpd.Request) error {
	people, err := r.Session.People(r.Context())
	if err != nil {
		return err
	}
	out := wire.Users{Users: make([]wire.User, len(people))}
	for i, person := range people {
		out.Users[i] = userView(person)
	}
	if token, _ := tokenOf(r.Request); p.announcements != nil && !strings.HasPrefix(token, apitoken.Prefix) {
		out.Announcements = p.announcements(r.Context(), r.User)
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// trustKey is POST /v1/users/{id}/key.
func (peopleRoutes) trustKey(w http.ResponseWriter, r *httpd.Request) error {
	id, err := identity.ParseUserID(r.PathValue("id"))
	if err != nil {
		return httpd.BadRequest("the path must name a user by the id")
	}
	var in wire.Trust
	if err := r.Decode(&in); err != nil {
		return err
	}
	if in.Fingerprint == "" || in.Verified == nil {
		return httpd.BadRequest("fingerprint and verified are needed")
	}
	p, err := r.Session.Trust(r.Context(), id, in.Fingerprint, *in.Verified)
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, userView(p))
	return nil
}

func personView(p chat.Person) wire.Person { return talk.Person(p) }

func userView(p chat.Person) wire.User {
	return wire.User{
		Person: personView(p), Self: p.Self, Here: p.Here, HasKeys: p.HasKeys, Devices: p.Devices, LastSeen: wire.At(p.LastSeen),
		Fingerprint: p.Fingerprint, Verified: p.Verified, KeyChanged: p.KeyChanged, Frozen: p.Frozen,
		Guest: p.Guest, Bot: p.Bot, Tag: p.Tag,
	}
}
