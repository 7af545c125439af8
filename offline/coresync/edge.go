package coresync

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/wake"
	"outrider/offline/coresync/way"
)

// Status is a snapshot of the state and counters of an Edge's connection to the core.
type Status struct {
	Up      bool      // the core is connected
	Core    [16]byte  // the core's id; zero until it is first reached
	Since   time.Time // when Up last changed, or when the mailbox service began to fail
	Reached time.Time // when it was last up; now, while it is
	Error   error     // why it is down; while it is up, ErrService or nil
	Tried   int       // failures since it was last up

	Stored, Present uint64    // uploads that were stored, and that the core already had
	Resent          uint64    // retransmissions
	Pulled          uint64    // parcels downloaded from mailboxes
	Squatted        uint64    // bundles whose subject was occupied by other data
	Malformed       uint64    // downloads that failed verification
	Full            bool      // the core has no space for mail or for files
	Clock           time.Time // the core's time, while it is up

	Route        string            // the proxy or direct route in use
	Pending      int               // upper bound of the items that wait at the core for this node's feed (its subscription to mailboxes)
	Limited      bool              // the link is metered, and some mail is held back
	Minimum      bundle.Precedence // the lowest precedence that is currently transferred
	Used, Budget int64             // bytes today; Budget is 0 without a limit

	Bytes       int64  // sent and received since the start
	LookupBytes int64  // the approximate part of Bytes spent on Present, List and Have
	LostFeeds   uint64 // feeds lost because the mailbox service stopped or started over
}

// An Edge is a node's client of the core, the remote servers that relay bundles between sites.
// [Edge.Run] keeps it connected, and requests wait for a connection. It is safe for concurrent
// use.
type Edge struct {
	cfg   Config
	log   *slog.Logger
	seed  Seed
	trust *serverTrust
	meter *meter // counts the bytes on the link and applies its limits

	origin [originBytes]byte // random; marks the uploads of this run
	series seriesSeen

	uploads, downloads *flowWindow           // bound the bytes in flight of uploads, and of file downloads
	gates              map[string]*spaceGate // by stream name; hold uploads back while the stream is full
	inPieces           chan struct{}         // semaphore: held by the chunk whose pieces are being uploaded, until it nears its end

	condition, progress wake.Signal // see ConditionChanged and Progressed

	mu           sync.Mutex
	live         *session      // nil while disconnected
	watched      *Mailboxes    // the list that the core last confirmed to Watch
	changed      chan struct{} // closed and replaced when live changes
	status       Status
	ping         time.Duration // ping interval; see adaptPing
	poke         chan struct{} // capacity 1; ends the pause before the next connection attempt
	handshakeErr error         // the pin mismatch of the current attempt, if any
}

// New returns an Edge. It reads the credential files, but does not connect.
func New(c Config, log *slog.Logger) (*Edge, error) {
	e := &Edge{
		cfg: c, log: log, uploads: newFlowWindow(), downloads: newFlowWindow(), inPieces: make(chan struct{}, 1),
		gates:   map[string]*spaceGate{streamBox: newSpaceGate(true), streamFiles: newSpaceGate(false)},
		changed: make(chan struct{}), poke: make(chan struct{}, 1), ping: pingEvery, meter: newMeter(c.Metering),
	}
	e.uploads.fit, e.downloads.fit = e.meter.fit, e.meter.fit
	e.meter.condition = &e.condition
	for _, gate := range e.gates {
		gate.condition = &e.condition
	}
	_, _ = crand.Read(e.origin[:])
	if len(c.Servers) == 0 || len(c.Servers) > maxServers || len(c.Pins) > maxPins {
		return nil, fmt.Errorf("%w: 1 to %d servers and at most %d pins", ErrCredentials, maxServers, maxPins)
	}
	var err error
	if e.cfg.Ways, err = loadWays(c.Ways); err != nil {
		return nil, err
	}
	if e.seed, err = ReadSeed(c.SeedFile); err != nil {
		return nil, err
	}
	if e.trust, err = newServerTrust(c, e.setHandshakeErr); err != nil {
		return nil, err
	}
	return e, nil
}

// Node returns this node's name at the core, its public nkey.
func (e *Edge) Node() string { return e.seed.Node }

func (e *Edge) setHandshakeErr(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.handshakeErr = err
}

// Run connects and reconnects until ctx ends. It never gives up, because a backhaul may return
// after many days.
func (e *Edge) Run(ctx context.Context) error {
	var saving sync.WaitGroup
	defer saving.Wait()
	saving.Go(func() {
		e.meter.run(ctx, func(err error) { e.log.Warn("cannot save the link's byte count", "err", err) })
	})
	for refused := 0; ctx.Err() == nil; { // refused counts consecutive attempts that failed after exchanging bytes
		delay, before := retryWait, e.meter.add(0)
		s, err := e.connect(ctx)
		if err == nil {
			e.serve(s)
			err, refused = errCut, 0
		} else if errors.Is(err, errRevoked) || e.meter.DailyBytes > 0 && e.meter.add(0) != before { // refused handshakes would use up the budget
			delay = min(retryWait<<min(refused, 10), fullRetryMax)
			refused++
		}
		e.markDown(err)
		wait := time.NewTimer(delay + rand.N(retryJitter))
		select {
		case <-ctx.Done():
		case <-wait.C:
		case <-e.poke:
		}
		wait.Stop()
	}
	return nil
}

// Poke makes a disconnected Edge try to connect at once, and a connected one send its pending batch.
func (e *Edge) Poke() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.live != nil {
		e.live.batches.flush()
	}
	select {
	case e.poke <- struct{}{}:
	default:
	}
}

// open connects over route and fetches the core's id and time. The parameter ways is the list
// of routes from which route was taken.
func (e *Edge) open(ctx context.Context, route way.Way, ways []way.Way) (*session, error) {
	sctx, cancel := context.WithCancelCause(ctx)
	s := &session{ways: ways, quickest: lingerRoundTripMax, node: e.seed.Node, ctx: sctx, cancel: cancel, inFlight: map[uint64]*pendingPublish{}}
	s.condition = &e.condition
	e.setHandshakeErr(nil)
	nc, monitor, err := dial(e.cfg, route, e.seed, e.trust, e.meter, e.pingTime(), s.onAsyncError, func() { cancel(errCut) })
	if err != nil {
		cancel(err)
		return nil, e.preferHandshakeErr(err)
	}
	s.nc, s.monitor = nc, monitor
	began := time.Now()
	if err := s.greet(e.cfg.Member); err != nil {
		cancel(err)
		nc.Close()
		return nil, err
	}
	e.uploads.setIdleRTT(time.Since(began))
	e.downloads.setIdleRTT(time.Since(began))
	return s, nil
}

// preferHandshakeErr returns the recorded pin mismatch if there is one, and otherwise err, the
// NATS client's less specific error.
func (e *Edge) preferHandshakeErr(err error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.handshakeErr != nil {
		return e.handshakeErr
	}
	return err
}

func (e *Edge) pingTime() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.meter.DailyBytes > 0 {
		return max(e.ping, meteredPing)
	}
	return e.ping
}

// serve makes s the live session, and runs its background checks until it ends.
func (e *Edge) serve(s *session) {
	defer s.nc.Close()
	var watcher sync.WaitGroup
	watcher.Go(s.watchPublishes)
	watcher.Go(func() { s.keepAlive(e.pingTime()) })
	watcher.Go(func() { e.followRoundTrip(s) })
	watcher.Go(func() { e.enforcePolicy(s) })
	watcher.Go(func() { e.keepRegistered(s) })
	defer watcher.Wait()
	e.mu.Lock()
	e.live = s
	e.status.Up = true
	e.status.Core = s.core
	e.status.Since = time.Now()
	e.status.Error = nil
	e.status.Tried = 0
	e.notifyChanged()
	e.mu.Unlock()
	e.log.Info("core reached")
	<-s.ctx.Done()
}

// notifyChanged wakes the goroutines that wait for a connect or disconnect. e.mu must be held.
func (e *Edge) notifyChanged() {
	e.condition.Notify()
	close(e.changed)
	e.changed = make(chan struct{})
}

// markDown records a lost connection or a failed attempt.
func (e *Edge) markDown(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if s := e.live; s != nil {
		e.log.Info("core unreachable")
		e.status.Since, e.status.Reached = time.Now(), time.Now()
		e.adaptPing(s)
		e.live = nil
		e.notifyChanged()
	}
	if e.status.Error == nil && !errors.Is(err, errCut) && e.status.Tried == 0 {
		e.log.Warn("core cannot be reached; retrying", "err", err)
	}
	if errors.Is(err, ErrService) != errors.Is(e.status.Error, ErrService) {
		e.condition.Notify()
	}
	e.status.Up, e.status.Error = false, err
	e.status.Tried++
}

// adaptPing adjusts the ping interval after session s has ended. On a slow link a ping can
// queue behind an upload for longer than the keepalive allows, which would end every
// connection. So the interval doubles if s published without ever getting an answer, and halves
// if it got one. e.mu must be held.
func (e *Edge) adaptPing(s *session) {
	s.mu.Lock()
	published := s.seq > 0
	s.mu.Unlock()
	switch {
	case s.acked.Load() > 0:
		e.ping = max(pingEvery, e.ping/2)
	case published:
		e.ping = min(pingMax, e.ping*2)
	}
}

// Status returns the current state and counters.
func (e *Edge) Status() Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	st := e.status
	st.Minimum = e.meter.minimum()
	st.Used = e.meter.add(0).Bytes
	st.Budget = e.meter.DailyBytes
	st.Bytes, st.LookupBytes = e.meter.total.Load(), e.meter.lookups.Load()
	st.Limited = st.Minimum > bundle.Routine
	st.Full = e.gates[streamBox].isFull() || e.gates[streamFiles].isFull()
	if st.Up {
		st.Reached = time.Now()
		if e.live != nil {
			st.Clock, st.Route = e.live.coreTime(), e.live.monitor.way.String()
			if f := e.live.failure.Load(); f != nil && f.last.Sub(f.first) >= serviceGrace {
				st.Error, st.Since = f.err, f.first
			}
			if since := e.live.diskFailed.Load(); since != nil {
				st.Error, st.Since = errCoreDisk, *since
			}
		}
	}
	return st
}

// TakesMail reports whether the core has space for mail, as far as the last uploads showed.
func (e *Edge) TakesMail() bool { return !e.gates[streamBox].isFull() }

// updateStatus calls f on the status with e.mu held.
func (e *Edge) updateStatus(f func(*Status)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := e.status
	f(&e.status)
	if st := &e.status; st.Pending != before.Pending || st.Stored != before.Stored || st.Present != before.Present || st.Pulled != before.Pulled {
		e.progress.Notify()
	}
}

// Progressed returns a channel that is closed when an item is next transferred, or Status.Pending changes.
func (e *Edge) Progressed() <-chan struct{} { return e.progress.Next() }

// ConditionChanged is like Changed, but also reports the begin and end of a full core, a spent
// budget and a failure of the mailbox service.
func (e *Edge) ConditionChanged() <-chan struct{} { return e.condition.Next() }

// Up waits until the core is connected. It returns a context that ends with the connection, and
// the core's id.
func (e *Edge) Up(ctx context.Context) (context.Context, [16]byte, error) {
	s, err := e.session(ctx)
	if err != nil {
		return nil, [16]byte{}, err
	}
	return s.ctx, s.core, nil
}

// Changed returns a channel that is closed at the next connect or disconnect.
func (e *Edge) Changed() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.changed
}

// session waits for a live session and returns it.
func (e *Edge) session(ctx context.Context) (*session, error) {
	for {
		e.mu.Lock()
		s, changed := e.live, e.changed
		e.mu.Unlock()
		if s != nil && s.ctx.Err() == nil {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-changed:
		}
	}
}

// retry calls attempt with a live session until that succeeds, fails permanently, or ctx ends.
// A disconnect, a lost answer and a full stream (except errCrowded) are retried after a short
// pause, which prevents a busy loop.
func (e *Edge) retry(ctx context.Context, attempt func(*session) error) error {
	for {
		s, err := e.session(ctx)
		if err != nil {
			return err
		}
		err = attempt(s)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errCut):
			// The session may not have noticed the disconnect yet.
			if !pause(ctx, s.ctx, retryWait) {
				return ctx.Err()
			}
		case errors.Is(err, errCrowded):
			return err
		case errors.Is(err, errLost), errors.Is(err, ErrFull):
			wait := retryWait
			if s.diskFailed.Load() != nil {
				wait = diskRetryWait
			}
			if !pause(ctx, s.ctx, wait+rand.N(retryJitter)) {
				return ctx.Err()
			}
		default:
			return err
		}
	}
}

// pause waits for d, or until either context ends. It returns false only if ctx ended the wait.
func pause(ctx, cut context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-cut.Done():
	case <-t.C:
	}
	return true
}
