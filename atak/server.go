package atak

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/atak/pki"
	"outrider/atak/stream"
)

// A Server is the bridge. It opens its listeners in Run.
type Server struct {
	environment

	refrain stream.Refrain // gives repeated notices one message id; refused clients retry every 15 s

	profiles servedProfiles

	markReady func() // closes ready
	ready     chan struct{}

	mu         sync.Mutex
	sessions   map[PersonID]*userSession
	known      map[PersonID]*sessionCache // kept from each user's previous sessions
	running    context.Context            // nil unless Run is running
	drops      uint64                     // number of calls of Drop
	httpsConns map[*tls.Conn]string       // active HTTPS connections, with their certificates' serial numbers
	wg         sync.WaitGroup             // sessions and connections
}

// Stats holds the server's counters for the operator. The totals count from the server's start.
type Stats struct {
	Clients  int    // event streams that are open now
	Users    int    // users with an open session now
	Refused  uint64 // connections without an accepted certificate
	OldTLS   uint64 // connections that offered no accepted TLS version or cipher
	Broken   uint64 // invalid or oversized input on streams
	Ignored  uint64 // events of types that the bridge does not forward
	Overflow uint64 // streams closed because the client stopped reading
	Junk     uint64 // bytes skipped between messages
}

// New returns a Server. Call Run to start it.
func New(cfg Config) *Server {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Listen == nil {
		cfg.Listen = stream.Listen
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.ErasureTime == nil {
		cfg.ErasureTime = cfg.Now
	}
	if cfg.SystemTime == nil {
		cfg.SystemTime = cfg.Now
	}
	if cfg.Interval <= 0 {
		cfg.Interval = 30 * time.Second
	}
	s := &Server{
		environment: environment{cfg: cfg, log: cfg.Log, tag: "Outrider-" + cfg.CA.ID(), preparing: make(chan struct{}, 1)},
		refrain:     stream.NewRefrain(), ready: make(chan struct{}), sessions: make(map[PersonID]*userSession), known: make(map[PersonID]*sessionCache),
	}
	s.httpsConns = make(map[*tls.Conn]string)
	s.markReady = sync.OnceFunc(func() { close(s.ready) })
	return s
}

// Ready is closed once the server listens.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Addrs returns where the server listens, once it is ready.
func (s *Server) Addrs() (stream, https net.Addr) { return s.listenAddrs() }

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.counts()
	st.Users = len(s.sessions)
	for _, us := range s.sessions {
		st.Clients += us.clients.count()
	}
	return st
}

// Run serves until ctx ends or a listener fails. When it returns, every connection and every User
// is closed.
func (s *Server) Run(ctx context.Context) (err error) {
	conf, err := s.cfg.CA.TLSConfig(s.cfg.Hosts, s.cfg.TLS12)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer s.wg.Wait()
	defer stop()
	events, err := s.cfg.Listen(s.cfg.Stream)
	if err != nil {
		return err
	}
	defer events.Close()
	files, err := s.cfg.Listen(s.cfg.HTTPS)
	if err != nil {
		return err
	}
	defer files.Close()
	s.listeningAt(events.Addr(), files.Addr())
	s.mu.Lock()
	s.running = ctx
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.running = nil
		s.mu.Unlock()
	}()
	s.markReady()
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.sweepSpools(gctx) })
	g.Go(func() error {
		return stream.Serve(gctx, s.guard(events), func(ctx context.Context, conn net.Conn) { s.serveStream(ctx, conn, conf) })
	})
	g.Go(func() error { return s.serveHTTPS(gctx, s.guard(files), onOldTLS(conf, s.oldTLS)) })
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// Losses returns the counts of refused or dropped events since the start, by kind and reason.
func (s *Server) Losses() *stream.Losses { return &s.losses }

// guard limits a listener's connections.
func (s *Server) guard(l net.Listener) net.Listener {
	return stream.Guard(l, MaxConns, MaxSourceConns, s.tooMany)
}

func (s *Server) refused() {
	s.note(func(st *Stats) { st.Refused++ })
	s.lose(stream.Connection, stream.Certificate)
}

func (s *Server) tooMany() { s.lose(stream.Connection, stream.TooMany) }

func (s *Server) oldTLS() {
	s.note(func(st *Stats) { st.OldTLS++ })
	s.lose(stream.Connection, stream.OldTLS)
	s.log.Warn("atak: a client was refused: it does not support TLS 1.3; update it, or set atak.tls12")
}

// onOldTLS returns a copy of conf that calls report when a client offers no accepted version
// or, with TLS 1.2, no accepted cipher.
func onOldTLS(conf *tls.Config, report func()) *tls.Config {
	c := conf.Clone()
	c.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		cipher := slices.ContainsFunc(h.CipherSuites, func(id uint16) bool { return slices.Contains(conf.CipherSuites, id) })
		if !slices.Contains(h.SupportedVersions, tls.VersionTLS13) && !(cipher && slices.Contains(h.SupportedVersions, conf.MinVersion)) {
			report()
		}
		return nil, nil
	}
	return c
}

// serveStream serves one event stream: it verifies the certificate, opens the user's session and
// runs the client.
func (s *Server) serveStream(ctx context.Context, raw net.Conn, conf *tls.Config) {
	count := s.refused
	conn := tls.Server(raw, onOldTLS(conf, func() { count = s.oldTLS }))
	hand, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	if err := conn.HandshakeContext(hand); err != nil {
		if isOwnCheck(conn, err) {
			return
		}
		count()
		s.cfg.CA.HandshakeFailed(conn, err)
		s.log.Debug("atak: a connection was refused: no certificate of this bridge", "err", err)
		return
	}
	us, err := s.session(ctx, conn.ConnectionState())
	if err != nil {
		s.refused()
		s.log.Warn("atak: a client was refused", "err", err)
		if !errors.Is(err, ErrRefused) {
			err = errors.New("the node cannot unlock your keys now; its log says why")
		}
		stream.LastWord(conn, s.refrain.Notice("This node does not serve you: "+err.Error()+"."))
		return
	}
	defer us.clients.release()
	c := newClient(us, conn)
	c.serial = serialOf(conn)
	c.resume(us.user)
	if !us.clients.add(c) {
		s.tooMany()
		s.log.Warn("atak: a user has too many clients at once")
		c.reject(ctx, fmt.Sprintf("You have %d clients at this node already. Close one of them.", MaxUserClients))
		return
	}
	defer us.clients.remove(c)
	c.run(ctx, us)
}

// session returns the session of the user for whom the connection's certificate was issued. The
// caller holds the session open until it calls clients.release.
func (s *Server) session(ctx context.Context, state tls.ConnectionState) (*userSession, error) {
	if len(state.PeerCertificates) == 0 {
		return nil, ErrRefused
	}
	cred, err := pki.CredentialOf(state.PeerCertificates[0])
	if err != nil {
		return nil, err
	}
	return s.sessionOf(ctx, cred)
}

func (s *Server) sessionOf(ctx context.Context, cred Credential) (*userSession, error) {
	s.mu.Lock()
	drops := s.drops
	s.mu.Unlock()
	user, err := s.cfg.Accounts.Open(ctx, cred) // on every call: the certificate may have been withdrawn
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	if drops != s.drops { // Drop ran meanwhile and found no session to close, so check the certificate again
		s.mu.Unlock()
		defer user.Close()
		return s.sessionOf(ctx, cred)
	}
	us := s.sessions[cred.User]
	if us == nil || !us.clients.hold() {
		if s.running == nil {
			s.mu.Unlock()
			user.Close()
			return nil, ErrRefused
		}
		us, err = s.openSession(user)
		if err != nil {
			s.mu.Unlock()
			user.Close()
			return nil, err
		}
		s.sessions[cred.User] = us
		s.mu.Unlock()
		return us, nil
	}
	s.mu.Unlock()
	user.Close() // the session has its own User
	return us, nil
}

// openSession opens a session with one holder; the caller holds mu.
func (s *Server) openSession(user User) (*userSession, error) {
	sp, err := s.openSpool(user)
	if err != nil {
		return nil, err
	}
	self := user.Self().ID
	made, err := openMade(filepath.Join(s.cfg.Dir, "groups", string(self)), sp)
	if err != nil {
		return nil, err
	}
	if s.known[self] == nil {
		s.known[self] = newSessionCache()
	}
	us, ctx := newSession(&s.environment, user, sp, made, openRegistry(s.cfg, self, sp), s.known[self]), s.running
	s.wg.Add(1)
	go func() {
		defer s.wg.Done()
		defer s.access.Notify()
		defer user.Close()
		us.run(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.sessions[user.Self().ID] == us {
			delete(s.sessions, user.Self().ID)
		}
	}()
	return us, nil
}

// Update notifies the server that one of a user's messages is new or has changed. It never blocks.
func (s *Server) Update(user PersonID, m Message) {
	s.messageToFeeds(user, m)
	s.mu.Lock()
	us := s.sessions[user]
	s.mu.Unlock()
	if us != nil {
		us.inbox.put(m)
	}
}

// Regroup notifies the server that a user's groups, or their members' names, have changed. It never
// blocks.
func (s *Server) Regroup(user PersonID) {
	s.mu.Lock()
	us := s.sessions[user]
	s.mu.Unlock()
	if us != nil {
		us.groupIndex.stale.Store(true)
		for _, c := range us.clients.all() {
			signal(c.regroup)
		}
	}
	s.access.Notify()
	s.gates.Load().regroupGateway()
}

// Drop closes a user's connections and session. Clients with a valid certificate will reconnect.
func (s *Server) Drop(user PersonID) {
	s.mu.Lock()
	s.drops++
	us := s.sessions[user]
	s.mu.Unlock()
	if us != nil {
		us.shut()
	}
	s.access.Notify()
}

// Withdraw is like Drop, for a certificate that is no longer valid. It also aborts the uploads and
// downloads that use the certificate.
func (s *Server) Withdraw(user PersonID, serial string) {
	s.Drop(user)
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn, has := range s.httpsConns {
		if has == serial {
			conn.NetConn().Close()
		}
	}
}

// Open returns the users that have an open session.
func (s *Server) Open() []PersonID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.sessions))
}

func (s *Server) openSessions() []*userSession {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.sessions))
}

// serialOf returns the serial number of the client's certificate. The handshake must be complete.
func serialOf(conn *tls.Conn) string {
	if list := conn.ConnectionState().PeerCertificates; len(list) > 0 {
		return hex.EncodeToString(list[0].SerialNumber.Bytes())
	}
	return ""
}

// trackHTTPSConn records the active HTTPS connections, so that Withdraw can close them.
func (s *Server) trackHTTPSConn(c net.Conn, state http.ConnState) {
	conn, serial := c.(*tls.Conn), ""
	switch state {
	case http.StateActive:
		serial = serialOf(conn)
	case http.StateClosed:
		s.cfg.CA.HandshakeFailed(conn, conn.Handshake()) // the result of the past handshake
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.httpsConns, conn)
	if serial != "" {
		s.httpsConns[conn] = serial
	}
}

// serveHTTPS serves files and lists.
func (s *Server) serveHTTPS(ctx context.Context, l net.Listener, conf *tls.Config) error {
	srv := &http.Server{
		Handler: s.routes(), TLSConfig: conf, ReadHeaderTimeout: handshakeTime, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10,
		TLSNextProto: map[string]func(*http.Server, *tls.Conn, http.Handler){}, // HTTP/1.1 only, like TAK servers: one request per connection
		ConnState:    s.trackHTTPSConn,
		ErrorLog:     slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		<-ctx.Done()
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		if srv.Shutdown(grace) != nil {
			srv.Close()
		}
	}()
	err := srv.ServeTLS(l, "", "")
	if ctx.Err() == nil {
		return fmt.Errorf("atak: serve files: %w", err)
	}
	<-done
	return nil
}
