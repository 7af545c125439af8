package page

import (
	"context"
	"net/http"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// A Service is the operator's interface to the web app's addresses and certificates.
type Service interface {
	Page(ctx context.Context) (PageInfo, error)
	// OpenCA hands out the CA certificate over plain HTTP for the duration d; 0 stops it. The error
	// wraps ErrConflict if the current settings or ports prevent it.
	OpenCA(ctx context.Context, d time.Duration) error
	// UseNetworkCA starts or stops serving the web app under the network CA as well. Its errors are
	// those of OpenCA.
	UseNetworkCA(ctx context.Context, on bool) error
}

// An Authority is an X.509 CA, as devices show it.
type Authority struct {
	Name        string // as devices list it
	Fingerprint string // SHA-256 of its certificate
	Thumbprint  string // SHA-1, which Windows shows
}

// A NetworkCA is the CA that all nodes of a network share. Any of them can impersonate another's
// web app to a device that trusts it.
type NetworkCA struct {
	Authority
	URLs []string // the web app's URLs whose certificates this CA signs
	Ends bool     // its use ends automatically once no device needs it
}

// PageInfo describes the web app's addresses and the CAs that certify it.
type PageInfo struct {
	URLs      []string   // the web app's URLs, best first
	Name      string     // the web app's mDNS name; empty if it is not announced
	CA        Authority  // this node's own CA
	CAURLs    []string   // where the CA certificate is handed out over plain HTTP; empty while it is not
	CAUntil   time.Time  // when that hand-out ends
	Uncovered []string   // the node's addresses that the CA cannot certify
	NetworkCA *NetworkCA // nil unless the network CA is in use

	// Deprecated: use CA.
	CAName, Fingerprint string
}

// MaxCAFor is the longest time for which one request can open the CA hand-out.
const MaxCAFor = 24 * time.Hour

// Routes returns the routes for the web app's addresses and certificates.
func Routes(d Service) (t httpd.Table) {
	r := pageRoutes{d}
	t.Handle("GET /v1/page", httpd.Operator, r.page).Describe(httpd.Doc{
		Summary: "Get the web app's addresses", Response: wire.Page{},
		Text: "`urls` are the web app's addresses, best first. `name` is its name on the LAN, such as `outrider-abcdef.local`, " +
			"or empty if nothing answers to one. `ca` is this node's own CA, with `name`, `sha256`, `sha1` (which Windows " +
			"shows), `urls` and `until`. `uncovered` lists the node's addresses that the CA does not cover.\n\n" +
			"`network_ca`, if present, is the CA that all nodes of the network share. Its `urls` are the web app's addresses " +
			"that use it. `ends` says that its use ends automatically once no device needs it.",
	})
	t.Handle("POST /v1/page/ca", httpd.Operator, r.openCA).Describe(httpd.Doc{
		Summary: "Offer the web app's CA for download", Request: wire.OpenCA{}, Response: wire.Page{},
		Text: "Serves the CA in plain HTTP for `for_s` seconds, at `ca.urls`. 0 ends that. `409 exists` if the web app is only " +
			"on loopback, or the port is taken.",
	})
	t.Handle("POST /v1/page/network-ca", httpd.Operator, r.useNetworkCA).Describe(httpd.Doc{
		Summary: "Use the network's CA", Request: wire.UseNetworkCA{}, Response: wire.Page{},
		Text: "`on` begins or ends the use of the CA that all nodes share.",
	})
	return t
}

type pageRoutes struct{ service Service }

// page is GET /v1/page.
func (p pageRoutes) page(w http.ResponseWriter, r *httpd.Request) error {
	info, err := p.service.Page(r.Context())
	if err != nil {
		return err
	}
	if info.CA == (Authority{}) {
		info.CA = Authority{Name: info.CAName, Fingerprint: info.Fingerprint}
	}
	out := wire.Page{URLs: httpd.OrEmpty(info.URLs), Name: info.Name, CA: authorityView(info.CA, info.CAURLs), Uncovered: info.Uncovered}
	if len(info.CAURLs) > 0 {
		out.CA.Until = wire.At(info.CAUntil)
	}
	if n := info.NetworkCA; n != nil {
		out.NetworkCA = &wire.NetworkAuthority{Ends: n.Ends, Authority: authorityView(n.Authority, n.URLs)}
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

func authorityView(a Authority, urls []string) wire.Authority {
	return wire.Authority{Name: a.Name, SHA256: a.Fingerprint, SHA1: a.Thumbprint, URLs: httpd.OrEmpty(urls)}
}

// openCA is POST /v1/page/ca.
func (p pageRoutes) openCA(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.OpenCA
	if err := r.Decode(&in); err != nil {
		return err
	}
	if in.ForS == nil || *in.ForS < 0 || *in.ForS > int64(MaxCAFor/time.Second) {
		return httpd.BadRequest("for_s must be 0 to %d", int64(MaxCAFor/time.Second))
	}
	if err := p.service.OpenCA(r.Context(), time.Duration(*in.ForS)*time.Second); err != nil {
		return err
	}
	return p.page(w, r)
}

// useNetworkCA is POST /v1/page/network-ca.
func (p pageRoutes) useNetworkCA(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.UseNetworkCA
	if err := r.Decode(&in); err != nil {
		return err
	}
	if in.On == nil {
		return httpd.BadRequest("on must be true or false")
	}
	if err := p.service.UseNetworkCA(r.Context(), *in.On); err != nil {
		return err
	}
	return p.page(w, r)
}
