package tak

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/devices"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/typed"
)

// ATAK is the operator's interface to the TAK bridge's clients. While the bridge is off, every
// method returns an error that wraps ErrATAKOff.
type ATAK interface {
	// Enroll returns a connection package: a zip file with a certificate and its key. The node
	// keeps no copy.
	Enroll(ctx context.Context, c NewTAKClient) (pkg []byte, made TAKClient, err error)
	Clients(ctx context.Context) ([]TAKClient, error)
	// Withdraw invalidates a certificate.
	Withdraw(ctx context.Context, id string) error
}

// ErrATAKOff means that the settings leave the bridge off.
var ErrATAKOff = errors.New("api: the TAK bridge is off")

// ErrATAKPort means that the port for enrolment cannot be opened.
var ErrATAKPort = errors.New("api: the port for enrolment cannot be opened")

// NewTAKClient is a request for a certificate.
type NewTAKClient struct {
	Name     string // the name or id of a user of this node
	Password []byte // that user's password
	Host     string // where clients reach this node; empty means the node's best address
	Layout   string // the package's layout; empty means ATAK's
}

// A TAKClient is one certificate.
type TAKClient struct {
	ID      string // 32 hexadecimal digits
	User    identity.UserID
	Name    string
	Since   time.Time
	Gateway bool // the node itself holds the certificate, for feeds

	// Enroll sets these. Host is the address in the package. OtherHosts lists the node's other
	// addresses, separated by spaces.
	Host, OtherHosts string
}

// Wire returns the client in its API form.
func (c TAKClient) Wire() wire.TAKClient {
	return wire.TAKClient{ID: c.ID, User: c.User.String(), Name: c.Name, Since: wire.At(c.Since), Gateway: c.Gateway}
}

// Routes returns the routes for TAK clients.
func Routes(a ATAK) (t httpd.Table) {
	r := atakRoutes{a}
	t.Handle("GET /v1/atak/clients", httpd.Operator, r.clients).Describe(httpd.Doc{
		Summary: "List TAK certificates", Response: wire.TAKClients{},
		Text: "Returns `clients`, each with `id` (32 hexadecimal digits), `user_id`, `name` and `since`.",
	})
	t.Handle("POST /v1/atak/clients", httpd.Operator, r.enroll).Describe(httpd.Doc{
		Summary: "Create a TAK connection package", Request: wire.NewTAKClient{}, Response: httpd.MediaType("application/zip"), Status: 201,
		Text: "Takes `name` (a user of this node, by name or id), that user's `password`, `layout` (`atak` by default, `itak` " +
			"or `pem`) and `host`. `host` is where clients reach the node: an IPv4 address or a host name without a port, by " +
			"default the node's best such address. Anything else is `400`, including IPv6, which clients' settings cannot " +
			"hold. Other errors are `401 bad_password` and `404 not_found`.\n\n" +
			"The package contains the key, and the node keeps no copy. Whoever has it can connect as that user. " +
			"`X-Outrider-Client` is the certificate's id, `X-Outrider-Host` the address in the package, and " +
			"`X-Outrider-Other-Hosts` lists the node's other addresses.",
	})
	t.Handle("DELETE /v1/atak/clients/{id}", httpd.Operator, r.withdraw).Describe(httpd.Doc{
		Summary: "Revoke a TAK certificate",
		Text:    "Closes the connections of the certificate's user. The user's other clients then reconnect.",
	})
	if b, ok := a.(devices.Bridge); ok {
		t.Include(devices.Routes(b, attemptTAK).MapErrors(atakError))
	}
	if s, ok := a.(*Service); ok {
		t.Include(s.serverRoutes().MapErrors(atakError))
	}
	return t
}

// attemptTAK is a devices.Attempt: it decodes a request that carries a password, and calls try
// under the limit on wrong passwords. A logged-in user can enrol only themselves.
func attemptTAK(r *httpd.Request, try func(wire.NewTAKClient) (any, error)) (out any, err error) {
	var in wire.NewTAKClient
	if err := httpd.SecretBody(r, &in); err != nil {
		return nil, err
	}
	if !r.User.IsZero() {
		in.Name = r.User.String()
	}
	if err := checkTAKClient(in); err != nil {
		return nil, err
	}
	err = r.Logins.Attempt(r, typed.NameKey(in.Name), "too many wrong passwords", func() (err error) { out, err = try(in); return err })
	return out, err
}

func checkTAKClient(in wire.NewTAKClient) error {
	if in.Name == "" || len(in.Name) > httpd.MaxName || len(in.Password) > httpd.MaxPassword || len(in.Host) > 253 {
		return httpd.BadRequest("name, password and host must have at most %d, %d and 253 bytes; a name is needed", httpd.MaxName, httpd.MaxPassword)
	}
	return nil
}

type atakRoutes struct{ ATAK }

func atakError(err error) error {
	if errors.Is(err, ErrATAKOff) {
		return httpd.Fail(http.StatusConflict, "atak_off", "the TAK bridge of this node is off",
			"run `outrider atak on`")
	}
	if errors.Is(err, ErrATAKPort) {
		return httpd.Fail(http.StatusConflict, "wrong_state", err.Error(), "free the port, move it with atak.listen_enroll, or use a connection package")
	}
	return err
}

// enroll is POST /v1/atak/clients. The response body is the package, and a header gives the
// certificate's id.
func (a atakRoutes) enroll(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewTAKClient
	if err := r.Decode(&in); err != nil {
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
	w.Header().Set("X-Outrider-Host", made.Host)
	w.Header().Set("X-Outrider-Other-Hosts", made.OtherHosts)
	w.WriteHeader(http.StatusCreated)
	_, _ = w.Write(pkg) // if the write fails, the caller can request another package and withdraw this certificate
	return nil
}

// clients is GET /v1/atak/clients.
func (a atakRoutes) clients(w http.ResponseWriter, r *httpd.Request) error {
	list, err := a.Clients(r.Context())
	if err != nil {
		return atakError(err)
	}
	out := wire.TAKClients{Clients: make([]wire.TAKClient, len(list))}
	for i, c := range list {
		out.Clients[i] = c.Wire()
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// withdraw is DELETE /v1/atak/clients/{id}.
func (a atakRoutes) withdraw(w http.ResponseWriter, r *httpd.Request) error {
	id := r.PathValue("id")
	if b, err := hex.DecodeString(id); err != nil || len(b) != 16 || hex.EncodeToString(b) != id {
		return httpd.BadRequest("the path must name a client by its id, 32 hexadecimal digits")
	}
	if err := a.Withdraw(r.Context(), id); err != nil {
		return atakError(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
