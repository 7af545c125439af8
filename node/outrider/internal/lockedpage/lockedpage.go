// Package lockedpage is all that runs of a node whose storage is locked: the start page that
// takes a passphrase, the same for the operator's socket, and the wait for a TPM or a USB key.
// It knows nothing of the node's network, and keeps radio silence. Start with [Serve].
package lockedpage

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/egress"
	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/admin/capture"
	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/base/storagekey"
	"outrider/node/internal/transport/silence"
	"outrider/node/mdns"
	"outrider/node/page"
	"outrider/node/pageca"
)

// deviceInterval is how often the TPM or the USB key is tried.
const deviceInterval = 2 * time.Second

// Options are the arguments of Serve.
type Options struct {
	Root     string // of the data directory, whose process lock the caller holds
	Settings config.Config
	Helper   hosthelper.Socket
	Log      *slog.Logger
	Ready    func(urls []string) // called once the page listens
	// Erase is called for the duress passphrase. It calls keysGone as early as it can.
	Erase func(keysGone func())
}

// Serve returns nil when the storage is unlocked or ctx has ended. After the duress passphrase
// it goes on serving, and refuses every secret.
func Serve(ctx context.Context, o Options) error {
	ctx, unlocked := context.WithCancel(ctx)
	defer unlocked()
	wifi := hostwifi.NewClient(o.Helper, func() []identity.NetworkSecret { return nil }, o.Log)
	quiet := silence.Open(silence.Deps{
		Path: layout.Path(o.Root, "silence"), Interfaces: silence.Interfaces, Radios: func() []string { return nil }, Block: egress.Block,
		Host: wifi.Tell, Log: o.Log,
	})
	secure, name, err := o.tlsConfig()
	if err != nil {
		return err
	}
	root, err := os.Open(o.Root) // its path may be too long for a socket's address
	if err != nil {
		return err
	}
	defer root.Close()
	open, err := o.listen(ctx, fmt.Sprintf("/proc/self/fd/%d/%s", root.Fd(), home.Socket), secure)
	if err != nil {
		return config.PortHint(err)
	}
	gate := listen.NewGate(o.Settings.Page.AllowedHosts, func(host string) bool { return net.ParseIP(host) != nil || name != "" && strings.EqualFold(host, name) })
	s := &server{root: o.Root, request: storagekey.Request(o.Root), guesses: listen.NewGuesses(time.Now), erase: o.Erase, unlocked: unlocked, log: o.Log}
	defer s.erasing.Wait()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return open.Serve(ctx, s.handler(gate, silence.Routes(quiet))) })
	g.Go(func() error { return quiet.Run(ctx) })
	g.Go(func() error { return wifi.Run(ctx, quiet.List) })
	g.Go(func() error {
		o.answerName(ctx, name)
		return nil
	})
	g.Go(func() error {
		awaitDevice(ctx, o.Root, unlocked)
		return nil
	})
	o.Ready(page.URLs(open.Pages))
	return g.Wait()
}

// tlsConfig uses the certificates that the node stored while it was unlocked. Without them it
// makes one that no phone trusts.
func (o Options) tlsConfig() (c *tls.Config, mdnsName string, err error) {
	certs, name, err := capture.LoadPage(o.Root)
	if err == nil {
		return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: chooseFrom(certs)}, name, nil
	}
	o.Log.Warn("the locked start page has lost its certificate, so browsers will warn", "err", err)
	var seed [32]byte
	rand.Read(seed[:]) // never fails: crypto/rand
	ca, err := pageca.New(seed, "locked")
	if err != nil {
		return nil, "", err
	}
	keeper, err := pageca.NewKeeper(ca, func() pageca.Names { return pageca.Names{} }, time.Now, o.Log)
	if err != nil {
		return nil, "", err
	}
	return keeper.TLS(), "", nil
}

// chooseFrom picks the certificate for the name that a client asks for, or else for the address
// that it has dialled.
func chooseFrom(certs []tls.Certificate) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		host := cmp.Or(hello.ServerName, page.HostOf(hello.Conn.LocalAddr().String()))
		i := slices.IndexFunc(certs, func(c tls.Certificate) bool { return c.Leaf.VerifyHostname(host) == nil })
		return &certs[max(i, 0)], nil
	}
}

func (o Options) listen(ctx context.Context, socket string, secure *tls.Config) (open listen.Listeners, err error) {
	open = listen.Listeners{Plain: http.HandlerFunc(redirectToTLS), Log: o.Log}
	defer func() {
		if err != nil {
			for _, p := range open.Pages {
				p.Listener.Close()
			}
		}
	}()
	for _, at := range o.Settings.Page.Listeners() {
		l, err := egress.Listen(ctx, net.ListenConfig{}, at.Addr.String())
		if err != nil {
			return open, err
		}
		p := listen.Page{Listener: l}
		if at.TLS {
			p.TLS = secure
		}
		open.Pages = append(open.Pages, p)
	}
	open.Socket, err = listen.Socket(socket)
	return open, err
}

func redirectToTLS(w http.ResponseWriter, r *http.Request) {
	http.Redirect(w, r, "https://"+r.Host+"/", http.StatusFound)
}

func (o Options) answerName(ctx context.Context, name string) {
	if name == "" || !o.Settings.MDNS() {
		return
	}
	r := mdns.Responder{Name: name, Has: func(string) {}, Log: o.Log}
	if err := r.Run(ctx); err != nil && ctx.Err() == nil {
		o.Log.Warn("cannot answer mDNS queries for the web app's .local name", "err", err)
	}
}

// awaitDevice calls unlocked once the TPM, the USB key or another process has unlocked root.
func awaitDevice(ctx context.Context, root string, unlocked func()) {
	for sleep.For(ctx, deviceInterval) {
		if storagekey.UnlockDevice(root) == nil || storagekey.Unlocked(root) {
			unlocked()
		}
	}
}
