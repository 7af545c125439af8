package page

import (
	"context"
	"net/http"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// A Service is what the operator may ask about the web page, and do to let phones
// and laptops in.
type Service interface {
	Page(ctx context.Context) (PageInfo, error)
	// OpenCA hands out the page's CA in plain HTTP for d; 0 ends it. The error
	// wraps ErrConflict when it cannot be done as things stand.
	OpenCA(ctx context.Context, d time.Duration) error
	// UseNetworkCA lets the page answer under the CA that all nodes of the
	// network share as well, or no longer. Its errors are those of OpenCA.
	UseNetworkCA(ctx context.Context, on bool) error
}

// An Authority is an X.509 CA, as devices show it.
type Authority struct {
	Name        string // as devices list it
	Fingerprint string // SHA-256 of its certificate
	Thumbprint  string // SHA-1, which Windows shows
}

// A NetworkCA is the CA that all nodes of a network share. Each of them can pose
// as the page of every other towards devices that trust it.
type NetworkCA struct {
	Authority
	URLs []string // where the page answers under it
	Ends bool     // by itself, once no device needs it
}

// PageInfo says where the page is, and who vouches for it.
type PageInfo struct {
	URLs      []string  // of the page, best first
	Name      string    // on the LAN; empty when nobody answers to it
	CA        Authority // of this node alone
	CAURLs    []string  // of the hand-out; empty when it is shut
	CAUntil   time.Time
	Uncovered []string   // addresses of the node that the CA does not vouch for
	NetworkCA *NetworkCA // nil when the page does not answer under it

	// Deprecated: use CA.
	CAName, Fingerprint string
}

// MaxCAFor is the longest the CA is handed out at one asking.
const MaxCAFor = 24 * time.Hour

// Routes returns the routes for the web app's addresses and certificates.
func Routes(d Service) (t httpd.Table) {
	r := pageRoutes{d}
	t.Handle("GET /v1/page", httpd.Operator, r.page)
	t.Handle("POST /v1/page/ca", httpd.Operator, r.openCA)
	t.Handle("POST /v1/page/network-ca", httpd.Operator, r.useNetworkCA)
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
