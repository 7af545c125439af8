package api

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpd"
)

// peopleRoutes serves the endpoints that list users and manage trust in their keys.
type peopleRoutes struct{}

func (p peopleRoutes) add(m *router) {
	m.Handle("GET /v1/users", httpd.Users, p.users, httpd.PerItem("guests"))
	m.Handle("POST /v1/users/{id}/key", httpd.Active, p.trustKey)
	m.Handle("POST /v1/users/{id}/release", httpd.Active, release)
}

func (peopleRoutes) users(w http.ResponseWriter, r *httpd.Request) error {
	people, err := r.Session.People(r.Context())
	if err != nil {
		return err
	}
	out := wire.Users{Users: make([]wire.User, len(people))}
	for i, p := range people {
		out.Users[i] = userView(p)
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
