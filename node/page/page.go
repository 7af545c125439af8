// Package page makes the web app reachable from phones and laptops: its names, addresses and TLS
// certificates, and how a device comes to trust them. The web app itself is node/web. Start with
// [New], [Page.Listen] and [Page.Run].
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
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/mdns"
	"outrider/store/keep"
)

// Deps holds what a Page needs from the node.
type Deps struct {
	Folder string      // the node's data directory
	Shelf  *keep.Shelf // where copies of damaged files go
	Key    identity.PrivateKey
	// Network returns the network's ID and the secret from which the network-wide CA is
	// derived. ok is false until the node has joined a network.
	Network  func() (id identity.NetworkID, secret identity.NetworkSecret, ok bool)
	Settings config.Config
	Now      func() time.Time
	Log      *slog.Logger // nil for none

	// Handler answers on the second port, which follows the port of page.listen and lets the
	// web app be served under two CAs at once. Guests limits the clients of that port. CAGuests
	// limits the clients that fetch the CA certificate.
	Handler          http.Handler
	Guests, CAGuests *listen.Guests
}

// ID returns the node's identifier.
func (d Deps) ID() identity.NodeID { return d.Key.Public().NodeID() }

// A Page manages the web app's listeners, names and certificates for as long as the node runs.
type Page struct {
	d     Deps
	cfg   config.Config
	local atomic.Pointer[string] // our name on the LAN, or ""; nil until mDNS has decided
	cas   authorities

	handout    *timedListener // hands out the CA certificate over plain HTTP
	secondPort *timedListener // the second port of the web app
}

// New returns a Page. It loads the key of the node's CA, and creates one if there is none.
func New(d Deps) *Page {
	if d.Log == nil {
		d.Log = slog.New(slog.DiscardHandler)
	}
	p := &Page{d: d, cfg: d.Settings}
	p.cas = authorities{d: d, names: p.names}
	p.cas.load()
	p.handout = &timedListener{description: "serving the web app's CA certificate over plain HTTP", portSetting: "page.ca_port", serve: http.HandlerFunc(p.install), log: d.Log, wake: make(chan struct{}, 1)}
	p.secondPort = &timedListener{description: "the web app also listens on a second port", portSetting: "the port in page.listen, which is one less", tls: p.TLS(second), plain: http.HandlerFunc(p.ServePlain), log: d.Log, wake: make(chan struct{}, 1)}
	if d.Handler != nil {
		p.Serve(d.Handler, d.Guests, d.CAGuests)
	}
	return p
}

// Serve sets the handler for the second port, and the client limits for that port and for the
// listener that hands out the CA certificate. Call it before Run.
func (p *Page) Serve(h http.Handler, page, handout *listen.Guests) {
	p.secondPort.serve = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(withSecondPort(r.Context())))
	})
	p.secondPort.guests, p.handout.guests = page, handout
}

// secondPortKey is the context key that marks a request as received on the second port.
type secondPortKey struct{}

func withSecondPort(ctx context.Context) context.Context {
	return context.WithValue(ctx, secondPortKey{}, true)
}

// TLS returns a port's TLS configuration. The certificate is chosen at each handshake.
func (p *Page) TLS(at port) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if h.Conn != nil {
			p.cas.reached(h.Conn.LocalAddr())
		}
		k, err := p.cas.keeperFor(at)
		if err != nil {
			return nil, err
		}
		return k.TLS().GetCertificate(h)
	}}
}

// OldDevice is called for a logged-in user's request. It reports whether the device opened the web
// app under the network CA, and so should install this node's own CA certificate.
func (p *Page) OldDevice(r *http.Request) bool {
	if r.TLS == nil {
		return false
	}
	at := first
	if r.Context().Value(secondPortKey{}) != nil {
		at = second
	}
	return p.cas.noteRequest(at)
}

// InstallPath is the path at which the web app serves the instructions for installing the certificate.
const InstallPath = "/install/"

// WithInstall wraps the web app's handler so that it also serves InstallPath.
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

// Page describes the web app's addresses and CAs for the operator.
func (p *Page) Page(context.Context) (PageInfo, error) {
	own, shared, at, kept, err := p.cas.state()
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

// OpenCA hands out the CA certificate over plain HTTP for the duration d, or stops doing so if d is 0.
func (p *Page) OpenCA(_ context.Context, d time.Duration) error {
	if d <= 0 {
		p.handout.shut()
		return nil
	}
	at := p.tlsAddrs(func(uint16) uint16 { return uint16(p.cfg.Page.CAPort) })
	if len(at) == 0 {
		return errLoopbackOnly
	}
	return p.handout.openAt(at, time.Now().Add(d))
}

// UseNetworkCA starts or stops serving the web app under the network CA as well as under the node's own.
func (p *Page) UseNetworkCA(_ context.Context, on bool) error {
	if on {
		if err := p.openSecondPort(); err != nil {
			return err
		}
	}
	if err := p.cas.share(on); err != nil {
		return err
	}
	if !p.cas.usesSecondPort() {
		p.secondPort.shut()
	}
	return nil
}

func (p *Page) openSecondPort() error {
	at := p.tlsAddrs(p.cfg.NextPort)
	if len(at) == 0 {
		return errLoopbackOnly
	}
	return p.secondPort.openAt(at, time.Now().Add(indefinitely))
}

// indefinitely is the duration for a listener that stays open.
const indefinitely = 100 * 365 * 24 * time.Hour

// tlsAddrs returns the addresses at which the web app is served with TLS, after applying
// mapPort to each port number.
func (p *Page) tlsAddrs(mapPort func(uint16) uint16) (out []netip.AddrPort) {
	for _, l := range p.cfg.Page.Listeners() {
		if l.TLS {
			out = append(out, netip.AddrPortFrom(l.Addr.Addr(), mapPort(l.Addr.Port())))
		}
	}
	return out
}

// Run serves the CA hand-out, the second port and mDNS until ctx ends. The node works without any
// of them.
func (p *Page) Run(ctx context.Context) error {
	if p.cfg.Page.CA {
		if err := p.OpenCA(ctx, indefinitely); err != nil {
			return fmt.Errorf("node: page.ca: %w", err)
		}
	}
	if p.cas.usesSecondPort() && len(p.tlsAddrs(p.cfg.NextPort)) > 0 {
		if err := p.openSecondPort(); err != nil {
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
	wait.Go(func() { p.secondPort.run(ctx) })
	hour := time.NewTicker(time.Hour)
	defer hour.Stop()
	for {
		select {
		case <-hour.C:
			p.cas.countHour()
		case <-ctx.Done():
			wait.Wait()
			return nil
		}
	}
}

var errNoNetwork = errors.New("this node belongs to no network yet")

var errLoopbackOnly = fmt.Errorf("node: page: %w", &refusal{
	"the page is served on this machine only, so nobody needs its certificate",
	`run outrider config set page.listen 127.0.0.1 0.0.0.0, and restart the node`,
})

// A refusal is an apierr.ErrConflict with a hint on what to do.
type refusal struct{ text, hint string }

func (e *refusal) Error() string { return e.text }

// Hint says what to do.
func (e *refusal) Hint() string { return e.hint }

// Is reports whether err is apierr.ErrConflict.
func (e *refusal) Is(err error) bool { return err == apierr.ErrConflict }

func hostPort(host string, port uint16) string { return net.JoinHostPort(host, fmt.Sprint(port)) }
