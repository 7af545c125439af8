// Package page makes the web app reachable from phones and laptops: its names,
// addresses and TLS certificates, and how a device comes to trust them. The web app
// itself is node/web.
//
// Guarantees: only this node holds the CA key of its web app, and that key certifies no
// other node. The network-wide CA is used where previously enrolled devices still need it,
// or where an admin asks for it; authority.go has the rules.
package page

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/config"
	"outrider/node/internal/apierr"
	"outrider/node/mdns"
	"outrider/store/keep"
)

// Deps are what a page needs of its node.
type Deps struct {
	Folder string      // of the node
	Shelf  *keep.Shelf // where copies of damaged files go
	Key    identity.PrivateKey
	// Network returns the network and the secret that its authority is made from;
	// ok is false before there is one.
	Network  func() (id identity.NetworkID, secret identity.NetworkSecret, ok bool)
	Settings config.Config
	Now      func() time.Time
	Log      *slog.Logger // nil for none

	// Handler answers on the second port. Guests limits the clients there, and CAGuests
	// those that fetch the CA certificate.
	Handler          http.Handler
	Guests, CAGuests *listen.Guests
}

// ID is the node's identifier.
func (d Deps) ID() identity.NodeID { return d.Key.Public().NodeID() }

// A Page is open from the node's first moment to its last.
type Page struct {
	d     Deps
	cfg   config.Config
	local atomic.Pointer[string] // the name that is ours on the LAN, "" for none; nil before that is known
	who   authorities

	handout *door
	beside  *door // the second port of the page
}

// New makes a page. It reads the key of the node's authority, and makes one if
// there is none.
func New(d Deps) *Page {
	if d.Log == nil {
		d.Log = slog.New(slog.DiscardHandler)
	}
	p := &Page{d: d, cfg: d.Settings}
	p.who = authorities{d: d, names: p.names}
	p.who.load()
	p.handout = &door{what: "serving the web app's CA certificate over plain HTTP", move: "page.ca_port", serve: http.HandlerFunc(p.install), log: d.Log, wake: make(chan struct{}, 1)}
	p.beside = &door{what: "the web app also listens on a second port", move: "the port in page.listen, which is one less", tls: p.TLS(second), plain: http.HandlerFunc(p.ServePlain), log: d.Log, wake: make(chan struct{}, 1)}
	if d.Handler != nil {
		p.Serve(d.Handler, d.Guests, d.CAGuests)
	}
	return p
}

// Serve sets who answers on the page's second port, and who is counted there
// and at the hand-out. It comes before Run.
func (p *Page) Serve(h http.Handler, page, handout *listen.Guests) {
	p.beside.serve = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(withBeside(r.Context())))
	})
	p.beside.guests, p.handout.guests = page, handout
}

type besideKey struct{}

func withBeside(ctx context.Context) context.Context {
	return context.WithValue(ctx, besideKey{}, true)
}

// TLS is the configuration of a port: each handshake asks for what is right at
// that moment.
func (p *Page) TLS(at port) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
		k, err := p.who.at(at)
		if err != nil {
			return nil, err
		}
		return k.TLS().GetCertificate(h)
	}}
}

// OldDevice notes a request of somebody who is logged in, and reports whether
// their device should get this node's own certificate: it opened the page under
// that of the whole network.
func (p *Page) OldDevice(r *http.Request) bool {
	if r.TLS == nil {
		return false
	}
	at := first
	if r.Context().Value(besideKey{}) != nil {
		at = second
	}
	return p.who.need(at)
}

// InstallPath is where the page itself tells how to install the certificate.
const InstallPath = "/install/"

// WithInstall adds that to what the page shows.
func (p *Page) WithInstall(page http.Handler) http.Handler {
	install := http.StripPrefix(strings.TrimSuffix(InstallPath, "/"), http.HandlerFunc(p.install))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == probePath {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		if strings.HasPrefix(r.URL.Path, InstallPath) {
			install.ServeHTTP(w, r)
			return
		}
		page.ServeHTTP(w, r)
	})
}

// Page describes the page for the operator.
func (p *Page) Page(context.Context) (PageInfo, error) {
	own, shared, at, kept, err := p.who.state()
	if err != nil {
		return PageInfo{}, fmt.Errorf("%w: %w", apierr.ErrNoNetwork, err)
	}
	info := PageInfo{URLs: slices.Concat(p.urls(at), p.LocalURLs()), CA: authorityOf(own), CAUntil: p.handout.until()}
	info.CAName, info.Fingerprint = info.CA.Name, info.CA.Fingerprint
	if p.cfg.MDNS() {
		info.Name = p.localName()
	}
	if p.handout.open() {
		for _, a := range p.addrs() {
			info.CAURLs = append(info.CAURLs, "http://"+hostPort(a.String(), uint16(p.handout.port()))+"/")
		}
	}
	for _, a := range p.addrs() {
		if !own.CA().VouchesFor(a) {
			info.Uncovered = append(info.Uncovered, a.String())
		}
	}
	if shared != nil {
		info.NetworkCA = &NetworkCA{Authority: authorityOf(shared), URLs: p.urls(second - at), Ends: kept}
	}
	return info, nil
}

// OpenCA hands the CA out for d, or no longer when d is 0.
func (p *Page) OpenCA(_ context.Context, d time.Duration) error {
	if d <= 0 {
		p.handout.shut()
		return nil
	}
	at := p.outside(func(uint16) uint16 { return uint16(p.cfg.Page.CAPort) })
	if len(at) == 0 {
		return errAlone
	}
	return p.handout.openAt(at, time.Now().Add(d))
}

// UseNetworkCA lets the page answer under the authority that all nodes of the
// network share as well, or no longer.
func (p *Page) UseNetworkCA(_ context.Context, on bool) error {
	if on {
		if err := p.openBeside(); err != nil {
			return err
		}
	}
	if err := p.who.share(on); err != nil {
		return err
	}
	if !p.who.two() {
		p.beside.shut()
	}
	return nil
}

func (p *Page) openBeside() error {
	at := p.outside(p.cfg.NextPort)
	if len(at) == 0 {
		return errAlone
	}
	return p.beside.openAt(at, time.Now().Add(always))
}

// always is for doors that stay open.
const always = 100 * 365 * 24 * time.Hour

// outside are the addresses where the page is served with TLS, each with
// another port.
func (p *Page) outside(port func(uint16) uint16) (out []netip.AddrPort) {
	for _, l := range p.cfg.Page.Listeners() {
		if l.TLS {
			out = append(out, netip.AddrPortFrom(l.Addr.Addr(), port(l.Addr.Port())))
		}
	}
	return out
}

// Run hands the CA out, serves the second port and answers to the page's name
// until ctx ends. None of this is needed for a node to live.
func (p *Page) Run(ctx context.Context) error {
	if p.cfg.Page.CA {
		if err := p.OpenCA(ctx, always); err != nil {
			return fmt.Errorf("node: page.ca: %w", err)
		}
	}
	if p.who.two() && len(p.outside(p.cfg.NextPort)) > 0 {
		if err := p.openBeside(); err != nil {
			p.d.Log.Warn("devices with this node's own certificate cannot open the web app yet", "err", err)
		}
	}
	var wait sync.WaitGroup
	if p.cfg.MDNS() {
		wait.Go(func() {
			r := mdns.Responder{Name: wantedName(p.cfg, p.d.ID()), Has: func(name string) { p.local.Store(&name) }, Log: p.d.Log}
			if err := r.Run(ctx); err != nil && ctx.Err() == nil {
				p.d.Log.Warn("cannot answer mDNS queries for the web app's .local name", "err", err)
			}
		})
	}
	wait.Go(func() { p.handout.run(ctx) })
	wait.Go(func() { p.beside.run(ctx) })
	hour := time.NewTicker(time.Hour)
	defer hour.Stop()
	for {
		select {
		case <-hour.C:
			p.who.hour()
		case <-ctx.Done():
			wait.Wait()
			return nil
		}
	}
}

var errNoNetwork = errors.New("this node belongs to no network yet")

var errAlone = fmt.Errorf("node: page: %w", &refusal{
	"the page is served on this machine only, so nobody needs its certificate",
	`run outrider config set page.listen 127.0.0.1 0.0.0.0, and restart the node`,
})

// A refusal is what cannot be done as things stand, and what to do.
type refusal struct{ text, hint string }

func (e *refusal) Error() string { return e.text }

// Hint says what to do.
func (e *refusal) Hint() string { return e.hint }

// Is sorts it into its class.
func (e *refusal) Is(err error) bool { return err == apierr.ErrConflict }

func hostPort(host string, port uint16) string { return net.JoinHostPort(host, fmt.Sprint(port)) }
