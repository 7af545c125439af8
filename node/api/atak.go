package api

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/devices"
	"outrider/node/api/wire"
	"outrider/offline/typed"
)

// ATAK is what the operator may do with clients of the TAK bridge. While the
// bridge is off every call wraps ErrATAKOff.
type ATAK interface {
	// Enroll makes a connection package: a zip file with a certificate and
	// its key. It is nowhere else.
	Enroll(ctx context.Context, c NewTAKClient) (pkg []byte, made TAKClient, err error)
	Clients(ctx context.Context) ([]TAKClient, error)
	// Withdraw makes a certificate worthless.
	Withdraw(ctx context.Context, id string) error
}

// ErrATAKOff means that the settings leave the bridge off.
var ErrATAKOff = errors.New("api: the TAK bridge is off")

// ErrATAKPort means that the port for enrolment cannot be opened.
var ErrATAKPort = errors.New("api: the port for enrolment cannot be opened")

// NewTAKClient asks for a certificate.
type NewTAKClient struct {
	Name     string // of a user of this node, or the id
	Password []byte // of that user
	Host     string // where clients reach this node; empty: the node's best address
	Layout   string // of the package; empty: ATAK's
}

// A TAKClient is one certificate.
type TAKClient struct {
	ID      string // 32 hexadecimal digits
	User    identity.UserID
	Name    string
	Since   time.Time
	Gateway bool // the node itself has it, for feeds
}

// Wire writes a client.
func (c TAKClient) Wire() wire.TAKClient {
	return wire.TAKClient{ID: c.ID, User: c.User.String(), Name: c.Name, Since: wire.At(c.Since), Gateway: c.Gateway}
}

// ServeATAK adds the calls about TAK clients.
func ServeATAK(a ATAK) Feature {
	return func(m *router) {
		r := atakRoutes{a}
		m.operator("GET /v1/atak/clients", r.clients)
		m.operator("POST /v1/atak/clients", r.enroll)
		m.operator("DELETE /v1/atak/clients/{id}", r.withdraw)
		if b, ok := a.(devices.Bridge); ok {
			user, operator := devices.Calls(b)
			for pattern, call := range user {
				m.user(pattern, func(w http.ResponseWriter, r *http.Request, ses *session) error { return m.device(w, r, ses.id, call) })
			}
			for pattern, call := range operator {
				m.operator(pattern, func(w http.ResponseWriter, r *http.Request) error { return m.device(w, r, identity.UserID{}, call) })
			}
		}
	}
}

// device makes a call of package devices. Users name nobody but themselves.
func (m *router) device(w http.ResponseWriter, r *http.Request, user identity.UserID, call devices.Call) error {
	out, err := call(devices.Request{Request: r, User: user, Guess: func(try func(wire.NewTAKClient) (any, error)) (out any, err error) {
		var in wire.NewTAKClient
		if err := secretBody(r, &in); err != nil {
			return nil, err
		}
		if !user.IsZero() {
			in.Name = user.String()
		}
		if err := checkTAKClient(in); err != nil {
			return nil, err
		}
		err = m.logins.attempt(r, typed.NameKey(in.Name), "too many wrong passwords", func() (err error) { out, err = try(in); return err })
		return out, err
	}})
	switch pkg, isZip := out.([]byte); {
	case err != nil:
		return atakError(err)
	case isZip:
		w.Header().Set("Content-Type", "application/zip")
		w.Header().Set("Content-Disposition", `attachment; filename="outrider-trust.zip"`)
		_, _ = w.Write(pkg) // who has gone asks again
	case out == nil:
		w.WriteHeader(http.StatusNoContent)
	default:
		writeJSON(w, http.StatusOK, out)
	}
	return nil
}

func checkTAKClient(in wire.NewTAKClient) error {
	if in.Name == "" || len(in.Name) > maxName || len(in.Password) > maxPassword || len(in.Host) > 253 {
		return badRequest("name, password and host must have at most %d, %d and 253 bytes; a name is needed", maxName, maxPassword)
	}
	return nil
}

type atakRoutes struct{ ATAK }

func atakError(err error) error {
	if errors.Is(err, ErrATAKOff) {
		return fail(http.StatusConflict, "atak_off", "the TAK bridge of this node is off",
			"run `outrider config set atak.enabled true` and restart the node")
	}
	if errors.Is(err, ErrATAKPort) {
		return fail(http.StatusConflict, "wrong_state", err.Error(), "free the port, move it with atak.listen_enroll, or use a connection package")
	}
	return err
}

// enroll is POST /v1/atak/clients. The answer is the package itself; the
// header names the certificate.
func (a atakRoutes) enroll(w http.ResponseWriter, r *http.Request) error {
	var in wire.NewTAKClient
	if err := decodeJSON(r, &in); err != nil {
		return err
	}
	if err := checkTAKClient(in); err != nil {
		return err
	}
	pkg, made, err := a.Enroll(r.Context(), NewTAKClient{Name: in.Name, Password: []byte(in.Password), Host: in.Host, Layout: in.Layout})
	if err != nil {
		return atakError(err)
	}
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("X-Outrider-Client", made.ID)
	w.WriteHeader(http.StatusCreated)
	_, _ = w.Write(pkg) // who has gone asks again, and withdraws this one
	return nil
}

// clients is GET /v1/atak/clients.
func (a atakRoutes) clients(w http.ResponseWriter, r *http.Request) error {
	list, err := a.Clients(r.Context())
	if err != nil {
		return atakError(err)
	}
	out := wire.TAKClients{Clients: make([]wire.TAKClient, len(list))}
	for i, c := range list {
		out.Clients[i] = c.Wire()
	}
	writeJSON(w, http.StatusOK, out)
	return nil
}

// withdraw is DELETE /v1/atak/clients/{id}.
func (a atakRoutes) withdraw(w http.ResponseWriter, r *http.Request) error {
	id := r.PathValue("id")
	if b, err := hex.DecodeString(id); err != nil || len(b) != 16 || hex.EncodeToString(b) != id {
		return badRequest("the path must name a client by its id, 32 hexadecimal digits")
	}
	if err := a.Withdraw(r.Context(), id); err != nil {
		return atakError(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
