package wifi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/base/sleep"
	"outrider/node/outrider/internal/hotspot"
	"outrider/store/keep"
)

const (
	socketName = "socket"
	// The links are stepped every second, and the rest of the machine is looked at less often.
	linkInterval, roundInterval = time.Second, 5 * time.Second
	// startWait is how long the start waits for NetworkManager to know the adapter. The setup page starts
	// afterwards, so that a new hotspot begins on the interface where it will stay.
	startWait = time.Minute

	maxRequest, maxKeys, maxSilences = 8192, 16, 16
	maxSilenceS                      = 31 * 24 * 3600
	readTimeout                      = 10 * time.Second
)

// Options are the arguments of Serve.
type Options struct {
	NetworkManager   hotspot.Manager
	VolatileProfiles string // NetworkManager's folder of profiles below /run
	HotspotSockets   string // the control sockets of its wpa_supplicant
	RunDir           string // for the service's socket, status and supplicants
	File             string // for what outlasts a restart
	Log              *slog.Logger
	Ready            func() // called after the first round
}

type answer struct {
	hostwifi.Status
	Error string `json:"error,omitempty"`
}

type call struct {
	hostwifi.Request
	done chan<- answer
}

// Serve runs the service until ctx ends.
func Serve(ctx context.Context, o Options) error {
	lock, err := keep.OpenLocked(o.RunDir, keep.Try)
	if err != nil {
		return fmt.Errorf("cannot have %s to itself: %w", o.RunDir, err)
	}
	defer lock.Close()
	st, err := openStore(o.File)
	if err != nil {
		o.Log.Error("the Wi-Fi settings are unreadable, so only the hotspot runs; choose them again", "err", err)
	}
	// wpa_supplicant opens its sockets to the group, which is the node's. So they need a folder of their own.
	sockets := filepath.Join(o.RunDir, "supplicant")
	if err := os.MkdirAll(sockets, 0o700); err != nil {
		return err
	}
	listener, err := listen(filepath.Join(o.RunDir, socketName))
	if err != nil {
		return err
	}
	defer listener.Close()
	l := &loop{service: newService(o, st, sockets), statusFile: filepath.Join(o.RunDir, hostwifi.StatusFile), log: o.Log, calls: make(chan call)}
	go l.accept(ctx, listener)
	l.run(ctx, o.Ready)
	return errors.Join(removeFile(l.statusFile), l.service.stop(context.WithoutCancel(ctx)))
}

func listen(path string) (net.Listener, error) {
	if err := removeFile(path); err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	return listener, os.Chmod(path, 0o600)
}

// A loop runs the service's rounds, and the requests between them.
type loop struct {
	service    *service
	statusFile string
	log        *slog.Logger
	calls      chan call

	published []byte
	problems  []string

	mu          sync.Mutex
	cancelRound context.CancelFunc
}

func (l *loop) run(ctx context.Context, ready func()) {
	l.round(ctx)
	for began := time.Now(); l.service.unclaimed != nil && time.Since(began) < startWait && sleep.For(ctx, linkInterval); {
		l.round(ctx)
	}
	ready()
	rounds := time.NewTicker(roundInterval)
	defer rounds.Stop()
	for {
		var linksDue <-chan time.Time
		if l.service.linksFrom != nil {
			linksDue = time.After(linkInterval)
		}
		select {
		case <-ctx.Done():
			return
		case c := <-l.calls:
			err := l.handle(ctx, c.Request)
			a := answer{Status: l.publish()}
			if err != nil {
				a.Error = err.Error()
			}
			c.done <- a
		case <-linksDue:
			l.service.stepLinks(ctx)
		case <-rounds.C:
			l.round(ctx)
		}
	}
}

func (l *loop) round(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l.mu.Lock()
	l.cancelRound = cancel
	l.mu.Unlock()
	l.service.step(ctx)
	l.publish()
}

// interrupt ends the round in progress, which may be waiting a minute for a Wi-Fi network.
func (l *loop) interrupt() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancelRound != nil {
		l.cancelRound()
	}
}

// publish writes the status for the node to read, and logs new problems.
func (l *loop) publish() hostwifi.Status {
	status := hostwifi.Status{NodeWiFi: l.service.state(), Orders: l.service.orders}
	for _, problem := range status.Problems {
		if !slices.Contains(l.problems, problem) {
			l.log.Warn("wifi: " + problem)
		}
	}
	l.problems = status.Problems
	raw, _ := json.Marshal(status) // these types always encode
	if slices.Equal(raw, l.published) {
		return status
	}
	if err := keep.ReplaceMode(l.statusFile, raw, 0o640); err != nil {
		l.log.Warn("wifi: cannot write the status", "err", err)
	}
	l.published = raw
	return status
}

func (l *loop) handle(ctx context.Context, r hostwifi.Request) (err error) {
	s := l.service
	switch {
	case r.Orders != nil:
		return errors.Join(s.takeOrders(*r.Orders), s.keepSilence(ctx))
	case r.Stopped, r.Erased:
		s.orders, s.keys = "", nil
		if r.Erased {
			s.store.undo()
			err = s.store.update(func(v *stored) { v.Network, v.Passphrase = "", "" })
		}
		return errors.Join(err, s.keepSilence(ctx))
	case r.Removed:
		s.store.retired = true
	case r.Keep:
		return s.store.keep()
	case r.Undo:
		s.store.undo()
	case r.Change != nil:
		if err := s.change(*r.Change, r.Trial); err != nil {
			return err
		}
	default:
		return nil
	}
	s.retryNow()
	l.publish() // a phone that this round cuts off sees the trial when it is back
	l.round(ctx)
	return nil
}

func (s *service) takeOrders(o hostwifi.Orders) error {
	tooLong := func(silence wire.Silence) bool { return silence.ForS > maxSilenceS }
	if len(o.Keys) > maxKeys || len(o.Silences) > maxSilences || slices.ContainsFunc(o.Silences, tooLong) {
		return errors.New("the orders exceed a limit")
	}
	var keys [][32]byte
	for _, key := range o.Keys {
		if len(key) != 32 {
			return errors.New("a key has 32 bytes")
		}
		keys = append(keys, [32]byte(key))
	}
	s.orders, s.keys = o.ID, keys
	s.others.reset()
	s.meshing.reset()
	return s.store.setSilences(o.Silences)
}

func (s *service) change(c wire.NodeWiFiChange, onTrial bool) error {
	if len(s.store.silences()) > 0 {
		return errors.New("the node keeps radio silence; end that first")
	}
	h, _ := s.nm.Saved()
	subnet, _ := netip.ParsePrefix(h.Address + "/24") // without a hotspot it overlaps nothing
	next, err := s.store.settings().with(c, ethernetPorts(), subnet)
	if err != nil {
		return err
	}
	s.store.try(next)
	if onTrial {
		return nil
	}
	return s.store.keep()
}

func (l *loop) accept(ctx context.Context, listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go l.serve(ctx, conn)
	}
}

func (l *loop) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(readTimeout)) // cannot fail on an open socket
	var r hostwifi.Request
	if err := json.NewDecoder(io.LimitReader(conn, maxRequest)).Decode(&r); err != nil {
		return
	}
	if r.Orders != nil && len(r.Orders.Silences) > 0 {
		l.interrupt()
	}
	done := make(chan answer, 1)
	select {
	case l.calls <- call{r, done}:
		_ = json.NewEncoder(conn).Encode(<-done) // the request is carried out even if its sender has gone
	case <-ctx.Done():
	}
}

// ErrNoService means that the service does not run.
var ErrNoService = errors.New("the service outrider-wifi does not run: it is part of the Debian package, and needs NetworkManager")

// A Refusal is the service's answer to a request that it could not carry out.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Ask has the service in runDir carry out a request. Only root can.
func Ask(ctx context.Context, runDir string, r hostwifi.Request) (hostwifi.Status, error) {
	conn, err := net.Dial("unix", filepath.Join(runDir, socketName))
	if errors.Is(err, os.ErrPermission) {
		return hostwifi.Status{}, err
	}
	if err != nil {
		return hostwifi.Status{}, ErrNoService
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var a answer
	if err := errors.Join(json.NewEncoder(conn).Encode(r), json.NewDecoder(conn).Decode(&a)); err != nil {
		return a.Status, fmt.Errorf("the service outrider-wifi did not answer: %w", err)
	}
	if a.Error != "" {
		return a.Status, Refusal(a.Error)
	}
	return a.Status, nil
}
