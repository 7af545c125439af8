// Package rtsp lets cameras publish and players watch by RTSP, and joins their streams to the
// WebRTC feeds of the same names. Media travels only inside the RTSP connection, so TCP's
// congestion control applies and one port is enough. Start with [Run] and [Config].
package rtsp

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/auth"
	"golang.org/x/time/rate"

	"outrider/media/rtc"
	"outrider/node/internal/base/sleep"
)

const (
	maxTracks    = 8
	maxQueued    = 2048 // packets for one viewer, who is disconnected beyond that
	reviewPeriod = time.Second
)

// A Login is what a client asks for, and its credentials.
type Login struct {
	Camera, User, Password string
	Publish                bool
}

// Config is what the server needs of the node.
type Config struct {
	Addr      string
	Forwarder *rtc.Server
	// Admit is asked for each request, and every second for each stream.
	Admit func(Login) bool
	// MaxRate limits all streams together, in bit/s.
	MaxRate int64
	// Thin reports whether an address is in the subnet of a slow radio.
	Thin func(netip.Addr) bool
	Log  *slog.Logger
}

// A server implements the handler interfaces of gortsplib. Its lock is taken before the forwarder's.
type server struct {
	cfg     Config
	lib     *gortsplib.Server
	jobs    sync.WaitGroup
	warning rate.Sometimes
	added   chan struct{} // capacity 1; signals a new relay

	mu         sync.Mutex
	relays     map[string]*relay
	clients    []*client // oldest first
	congestion congestion
}

// A client is a session that publishes or plays.
type client struct {
	login         Login
	conn          *conn
	session       *gortsplib.ServerSession
	relay         *relay
	local, remote netip.Addr
	stalls        int
}

// Serve serves until ctx ends or the listener fails.
func Serve(ctx context.Context, cfg Config) error {
	s := &server{cfg: cfg, relays: map[string]*relay{}, warning: rate.Sometimes{Interval: time.Minute}, added: make(chan struct{}, 1)}
	s.congestion.paused = map[netip.Addr]time.Time{}
	s.lib = &gortsplib.Server{
		RTSPAddress: cfg.Addr, Handler: s, Listen: listen, WriteQueueSize: maxQueued,
		AuthMethods: []auth.Method{auth.MethodBasic}, // Digest needs the token, of which the node has only a hash
	}
	if err := s.lib.Start(); err != nil {
		return fmt.Errorf("rtsp: %w", err)
	}
	failed := make(chan error, 1)
	s.jobs.Go(func() { failed <- s.lib.Wait() })
	defer s.close()
	var review <-chan time.Time
	for {
		if review == nil && s.busy() {
			review = time.After(sleep.Aligned(reviewPeriod))
		}
		select {
		case <-s.added:
		case <-review:
			review = nil
			s.checkLogins()
			s.checkRates()
		case err := <-failed:
			return fmt.Errorf("rtsp: %w", err)
		case <-ctx.Done():
			return nil
		}
	}
}

// busy reports whether there is anything to review.
func (s *server) busy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.relays)+len(s.clients)+len(s.congestion.paused) > 0
}

// add registers a camera's relay and starts the reviews. The caller holds mu.
func (s *server) add(name string, r *relay) {
	s.relays[name] = r
	select {
	case s.added <- struct{}{}:
	default:
	}
}

func (s *server) close() {
	s.lib.Close()
	s.jobs.Wait()
	for _, r := range s.relays {
		r.close()
	}
}

func (s *server) checkLogins() {
	s.mu.Lock()
	clients := slices.Clone(s.clients)
	s.mu.Unlock()
	for _, c := range clients {
		if !s.cfg.Admit(c.login) {
			c.session.Close()
		}
	}
}

// checkRates measures the streams, and closes those that have ended or exceed the budget.
func (s *server) checkRates() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.relays {
		if r := s.live(name); r != nil {
			r.meter.sample(time.Now())
			s.report(r)
		}
	}
	for _, c := range append(s.cfg.excess(s.clients), s.congestion.shed(s.clients, time.Now())...) {
		s.warnOfRate()
		c.session.Close()
	}
}

func (s *server) warnOfRate() {
	s.warning.Do(func() {
		s.cfg.Log.Warn("an RTSP stream was refused or closed to leave room for messages: it is on a slow radio, fills its link, or exceeds calls.rtsp_kbps")
	})
}

// live returns a camera's relay unless its feed has ended. The caller holds mu.
func (s *server) live(name string) *relay {
	r := s.relays[name]
	if r == nil || !r.ended() {
		return r
	}
	delete(s.relays, name)
	r.close()
	s.clients = slices.DeleteFunc(s.clients, func(c *client) bool {
		if c.relay == r {
			c.session.Close()
		}
		return c.relay == r
	})
	return nil
}

// report updates the figures of the camera list. The caller holds mu.
func (s *server) report(r *relay) {
	viewers := 0
	for _, c := range s.clients {
		if c.relay == r && !c.login.Publish {
			viewers++
		}
	}
	r.feed.Report(viewers, int(r.meter.rate))
}

// source returns the relay from which a camera is played, or nil.
func (s *server) source(name string) *relay {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.live(name); r != nil {
		return r
	}
	r, err := fromWebRTC(s.lib, s.cfg.Forwarder, name)
	if err != nil {
		return nil
	}
	s.add(name, r)
	return r
}

func addrOf(a net.Addr) netip.Addr {
	at, _ := netip.ParseAddrPort(a.String())
	return at.Addr().Unmap()
}
