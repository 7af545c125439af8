package border

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"outrider/mesh/egress"
	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
)

const (
	protocol = "outrider-border/1"
	// idleTimeout is how long a connection may transfer no byte.
	idleTimeout = 4 * pingEvery
	// dialWithin bounds the wait for one address. maxPause bounds the pause between two rounds
	// of dialling all addresses.
	dialWithin, maxPause = 5 * time.Second, 30 * time.Second
	// maxUnauthenticated is how many incoming connections may be in their handshake, at most
	// one from each address.
	maxUnauthenticated = 8
)

// tlsConfig returns a configuration that proves this node's key, and accepts the peer keys that
// the given function approves. It checks no name and no date in the peer's certificate, because
// the federation agreement states the peer's exact key.
func tlsConfig(key identity.PrivateKey, accept func(identity.NodeID) bool) (*tls.Config, error) {
	seed := key.Seed()
	private := ed25519.NewKeyFromSeed(seed[:])
	form := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, err := x509.CreateCertificate(rand.Reader, form, form, private.Public(), private)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}},
		ClientAuth:   tls.RequireAnyClientCert, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if !accept(peerOf(s)) {
				return errors.New("no agreement names that node")
			}
			return nil
		},
	}, err
}

func peerOf(s tls.ConnectionState) (id identity.NodeID) {
	if len(s.PeerCertificates) > 0 {
		key, _ := s.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
		copy(id[:], key)
	}
	return id
}

// A deadlineConn fails a read or write that makes no progress for idleTimeout.
type deadlineConn struct{ net.Conn }

// NetConn lets inflight.SocketOf find the socket.
func (c deadlineConn) NetConn() net.Conn { return c.Conn }

func (c deadlineConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(idleTimeout))
	return c.Conn.Read(b)
}

func (c deadlineConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(idleTimeout))
	return c.Conn.Write(b)
}

// A peerConn is an authenticated connection to the other gateway.
type peerConn struct {
	net.Conn
	queuesAsks bool // its hello says that it takes a second frameAsk before it has answered the first
}

// handshake authenticates the other gateway, checks that both ends use the same agreement, and
// returns that agreement.
func (p *gateway) handshake(ctx context.Context, raw net.Conn, dialled bool) (peerConn, *link, error) {
	ctx, done := context.WithTimeout(ctx, idleTimeout)
	defer done()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	var l *link
	cfg, err := tlsConfig(p.b.Key, func(peer identity.NodeID) bool {
		links := p.b.currentView().links
		if i := slices.IndexFunc(links, func(l *link) bool {
			g := p.gate(l.network())
			return l.Pact.Theirs.Border == peer && g != nil && g.open(l)
		}); i >= 0 {
			l = links[i]
		}
		return l != nil
	})
	if err != nil {
		return peerConn{}, nil, err
	}
	conn := tls.Server(deadlineConn{raw}, cfg)
	if dialled {
		conn = tls.Client(deadlineConn{raw}, cfg)
	}
	if err := conn.Handshake(); err != nil {
		return peerConn{}, nil, err
	}
	sum := l.Sum()
	if _, err := (frame{Kind: frameHello, Data: sum[:], Place: maxAsks}).writeTo(conn); err != nil {
		return peerConn{}, nil, err
	}
	hello, _, err := readFrame(conn)
	if err == nil && (hello.Kind != frameHello || !bytes.Equal(hello.Data, sum[:])) {
		err = errors.New("the other federation gateway uses a different agreement")
	}
	return peerConn{conn, hello.Place >= maxAsks}, l, err
}

// dial connects to the other gateway whenever a connection is needed and there is none.
func (g *gate) dial(ctx context.Context) {
	var lastDialled *link
	for pause := time.Second; ctx.Err() == nil; sleep.For(ctx, pause) {
		l := g.b.currentView().with(g.network)
		pause = min(2*pause, maxPause)
		if l == nil || !g.open(l) {
			continue
		}
		if g.activeConnection() != nil || lastDialled == nil || lastDialled.Sum() != l.Sum() || lastDialled.state != l.state {
			pause = time.Second
		}
		lastDialled = l
		for _, addr := range l.Pact.Theirs.Addrs {
			if began := time.Now(); g.activeConnection() == nil && g.call(ctx, addr) && time.Since(began) > simultaneousDialWindow {
				pause = time.Second
			}
		}
	}
}

func listenTCP(addr string) (net.Listener, error) {
	return egress.Listen(context.Background(), net.ListenConfig{}, addr)
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return egress.Dialer(net.Dialer{Timeout: dialWithin}).DialContext(ctx, "tcp", addr)
}

// call dials one address and runs the connection until it ends. It reports whether the expected
// gateway answered.
func (g *gate) call(ctx context.Context, addr netip.AddrPort) (answered bool) {
	raw, err := g.b.Dial(ctx, addr.String())
	if err != nil {
		return false
	}
	defer raw.Close()
	conn, l, err := g.handshake(ctx, raw, true)
	answered = err == nil && l.network() == g.network
	if answered {
		g.runConnection(ctx, conn, l, true)
	}
	return answered
}

// listen opens or closes the gateway's port, which is open only while an agreement needs it.
func (p *gateway) listen(ctx context.Context, on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	addr, set := p.b.Settings.FederationAddr()
	switch {
	case on && set && p.listener == nil:
		ln, err := p.b.Listen(addr.String())
		if err != nil && p.listenErr == nil {
			p.b.Log.Warn("the other network's gateway cannot connect to this node: see federation.listen")
		}
		p.listener, p.listenErr = ln, err
		if err == nil {
			p.running.Go(func() { p.accept(ctx, ln) })
		}
	case !on && p.listener != nil:
		p.listener.Close()
		p.listener = nil
	}
}

func (p *gateway) accept(ctx context.Context, ln net.Listener) {
	var mu sync.Mutex
	var unauthenticated []net.Conn // oldest first
	host := func(c net.Conn) string { h, _, _ := net.SplitHostPort(c.RemoteAddr().String()); return h }
	for {
		raw, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			sleep.For(ctx, time.Second)
			continue
		}
		mu.Lock()
		if i := slices.IndexFunc(unauthenticated, func(c net.Conn) bool { return host(c) == host(raw) }); i >= 0 || len(unauthenticated) >= maxUnauthenticated {
			i = max(0, i) // evict the oldest, so that a silent peer keeps nobody out
			unauthenticated[i].Close()
			unauthenticated = slices.Delete(unauthenticated, i, i+1)
		}
		unauthenticated = append(unauthenticated, raw)
		mu.Unlock()
		p.running.Go(func() {
			defer raw.Close()
			conn, l, err := p.handshake(ctx, raw, false)
			mu.Lock()
			unauthenticated = slices.DeleteFunc(unauthenticated, func(c net.Conn) bool { return c == raw })
			mu.Unlock()
			if err == nil {
				p.gate(l.network()).runConnection(ctx, conn, l, false)
			}
		})
	}
}
