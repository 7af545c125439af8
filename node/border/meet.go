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
)

const (
	protocol = "outrider-border/1"
	// patience is for how long a connection may move no byte.
	patience = 4 * pingEvery
	// dialWithin bounds the wait for one address, and maxPause that between two rounds.
	dialWithin, maxPause = 5 * time.Second, 30 * time.Second
	// maxStrangers is how many callers may be proving who they are, one of each address.
	maxStrangers = 8
	// sendBuffer keeps the leaves few that stand before an urgent message.
	sendBuffer = 64 << 10
)

// tlsOf proves this node's key, and takes the keys that is accepts. No name and no date
// counts: the agreement has the whole key.
func tlsOf(key identity.PrivateKey, is func(identity.NodeID) bool) (*tls.Config, error) {
	seed := key.Seed()
	private := ed25519.NewKeyFromSeed(seed[:])
	form := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, err := x509.CreateCertificate(rand.Reader, form, form, private.Public(), private)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}},
		ClientAuth:   tls.RequireAnyClientCert, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if !is(peerOf(s)) {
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

// A lively connection fails when it stands still.
type lively struct{ net.Conn }

func (c lively) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(patience))
	return c.Conn.Read(b)
}

func (c lively) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(patience))
	return c.Conn.Write(b)
}

// greet makes sure that both ends mean one agreement, and returns it.
func (p *post) greet(ctx context.Context, raw net.Conn, dialled bool) (*tls.Conn, *link, error) {
	ctx, done := context.WithTimeout(ctx, patience)
	defer done()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	if tcp, ok := raw.(*net.TCPConn); ok {
		_ = tcp.SetWriteBuffer(sendBuffer)
	}
	var l *link
	cfg, err := tlsOf(p.b.Key, func(peer identity.NodeID) bool {
		links := p.b.view().links
		if i := slices.IndexFunc(links, func(l *link) bool {
			g := p.gate(l.network())
			return l.Pact.Theirs.Border == peer && g != nil && g.open(l)
		}); i >= 0 {
			l = links[i]
		}
		return l != nil
	})
	if err != nil {
		return nil, nil, err
	}
	conn := tls.Server(lively{raw}, cfg)
	if dialled {
		conn = tls.Client(lively{raw}, cfg)
	}
	if err := conn.Handshake(); err != nil {
		return nil, nil, err
	}
	sum := l.Sum()
	if _, err := (frame{Kind: frameHello, Data: sum[:]}).writeTo(conn); err != nil {
		return nil, nil, err
	}
	hello, _, err := readFrame(conn)
	if err == nil && (hello.Kind != frameHello || !bytes.Equal(hello.Data, sum[:])) {
		err = errors.New("the other federation gateway uses a different agreement")
	}
	return conn, l, err
}

// dial calls the other border whenever there is no crossing and should be one.
func (g *gate) dial(ctx context.Context) {
	var called *link
	for pause := time.Second; ctx.Err() == nil; sleep(ctx, pause) {
		l := g.b.view().with(g.network)
		if pause = min(2*pause, maxPause); l == nil || !g.open(l) {
			continue
		}
		if g.crossing() != nil || called == nil || called.Sum() != l.Sum() || called.state != l.state {
			pause = time.Second
		}
		called = l
		for _, addr := range l.Pact.Theirs.Addrs {
			if began := time.Now(); g.crossing() == nil && g.call(ctx, addr) && time.Since(began) > bothDial {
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

func (g *gate) call(ctx context.Context, addr netip.AddrPort) (met bool) {
	raw, err := g.b.Dial(ctx, addr.String())
	if err != nil {
		return false
	}
	defer raw.Close()
	conn, l, err := g.greet(ctx, raw, true)
	if met = err == nil && l.network() == g.network; met {
		g.meet(ctx, conn, l, true)
	}
	return met
}

// listen has the port open only while an agreement needs it.
func (p *post) listen(ctx context.Context, on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	addr, set := p.b.Settings.FederationAddr()
	switch {
	case on && set && p.listener == nil:
		ln, err := p.b.Listen(addr.String())
		if err != nil && p.deaf == nil {
			p.b.Log.Warn("the other network's gateway cannot connect to this node: see federation.listen")
		}
		if p.listener, p.deaf = ln, err; err == nil {
			p.running.Go(func() { p.accept(ctx, ln) })
		}
	case !on && p.listener != nil:
		p.listener.Close()
		p.listener = nil
	}
}

func (p *post) accept(ctx context.Context, ln net.Listener) {
	var mu sync.Mutex
	var strangers []net.Conn // oldest first
	host := func(c net.Conn) string { h, _, _ := net.SplitHostPort(c.RemoteAddr().String()); return h }
	for {
		raw, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			sleep(ctx, time.Second)
			continue
		}
		mu.Lock()
		if i := slices.IndexFunc(strangers, func(c net.Conn) bool { return host(c) == host(raw) }); i >= 0 || len(strangers) >= maxStrangers {
			i = max(0, i) // so one that says nothing keeps nobody out
			strangers[i].Close()
			strangers = slices.Delete(strangers, i, i+1)
		}
		strangers = append(strangers, raw)
		mu.Unlock()
		p.running.Go(func() {
			defer raw.Close()
			conn, l, err := p.greet(ctx, raw, false)
			mu.Lock()
			strangers = slices.DeleteFunc(strangers, func(c net.Conn) bool { return c == raw })
			mu.Unlock()
			if err == nil {
				p.gate(l.network()).meet(ctx, conn, l, false)
			}
		})
	}
}
