// Package silence keeps the operator's orders of radio silence, and applies them to the node's
// links. Start with [Open], which returns the [Service].
//
// The time that is left is counted on the monotonic clock and stored as a duration. So no
// wrong date can end a silence, and it is extended by the time for which the node was off.
package silence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/store/keep"
)

// Longest is the limit of one order.
const Longest = 30 * 24 * time.Hour

const (
	maxOrders = 16
	maxOffset = 30 * time.Second // added at random, so that a unit does not resume at one instant

	checkpoint = 10 * time.Minute       // the most that a power cut adds, beyond the time without power
	review     = 2 * time.Second        // of interfaces and routes
	settle     = 200 * time.Millisecond // for packets and dials that are under way
)

// Deps are what a Service needs.
type Deps struct {
	Path       string
	Shelf      *keep.Shelf
	Interfaces func() []string
	Radios     func() []string
	// Block is egress.Block. It is nil where the node has no real sockets.
	Block func(silent func(name string) bool) error
	// Host tells the machine's Wi-Fi service of a change, and returns once that is in force. It may be nil.
	Host func([]wire.Silence) error
	Log  *slog.Logger
}

// Hooks connect a Service to the links of a running member.
type Hooks struct {
	// Before runs while the interfaces are as they were, so it can still reach phones, and radios behind TCP.
	Before   func()
	After    func()
	Warnings func() []string
}

// A Service holds the orders.
type Service struct {
	d      Deps
	orders atomic.Pointer[orders]
	hooks  atomic.Pointer[Hooks]
	wake   chan struct{}

	mu       sync.Mutex // held during a change
	blocking bool
	blockErr error
	saveErr  error
	hostErr  error
	saved    time.Time
}

// Open puts the stored orders in force. Call it before any socket is opened.
func Open(d Deps) *Service {
	s := &Service{d: d, wake: make(chan struct{}, 1), saved: time.Now()}
	all, err := load(d.Path, d.Shelf)
	if err != nil {
		d.Log.Error("the orders of radio silence are unreadable; all links stay silent for a day, or until `outrider silent --end`", "err", err)
	}
	s.orders.Store(&all)
	s.Attach(Hooks{Before: func() {}, After: func() {}, Warnings: func() []string { return nil }})
	s.block()
	return s
}

// Attach sets what is called around each change.
func (s *Service) Attach(h Hooks) { s.hooks.Store(&h) }

func (s *Service) all() orders { return *s.orders.Load() }

// On reports whether a radio or an interface is silent. It does not block.
func (s *Service) On(link string) bool { return s.all().cover(link) }

// List returns the orders in force. It does not block.
func (s *Service) List() []wire.Silence {
	list := []wire.Silence{}
	for _, o := range s.all() {
		list = append(list, o.current().Silence)
	}
	return list
}

// Summary returns when the last order ends, zero if there is none, and whether one is for all links.
func (s *Service) Summary() (ends time.Time, general bool) {
	for _, o := range s.all() {
		general = general || len(o.Links) == 0
		if o.ends.After(ends) {
			ends = o.ends
		}
	}
	return ends, general
}

// Status returns the orders, and why something may transmit in spite of them.
func (s *Service) Status() wire.Silences {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := wire.Silences{Silences: s.List(), Warnings: s.hooks.Load().Warnings()}
	if s.blockErr != nil {
		out.Warnings = append(out.Warnings, fmt.Sprintf("Some TCP sockets could not be changed (%v). Take the silent interfaces down.", s.blockErr))
	}
	if s.hostErr != nil && len(out.Silences) > 0 {
		out.Warnings = append(out.Warnings, fmt.Sprintf("The machine's Wi-Fi may still transmit (%v).", s.hostErr))
	}
	if s.saveErr != nil {
		out.Warnings = append(out.Warnings, fmt.Sprintf("The last change could not be stored, and a restart would undo it (%v). Free some disk space.", s.saveErr))
	}
	return out
}

// Begin returns once an order is in force. A full disk does not prevent that.
func (s *Service) Begin(in wire.Silence) error {
	switch {
	case in.ForS < 1 || in.ForS > int64(Longest/time.Second):
		return httpd.BadRequest("for_s must be from 1 second to 30 days")
	case len(in.Links) > 0 && len(in.Except) > 0:
		return httpd.BadRequest("name either the silent links or the exceptions")
	}
	if in.WiFiOff && len(in.Links) > 0 {
		return httpd.BadRequest("switching Wi-Fi off goes with a silence on all links")
	}
	in.Links, in.Except = set(in.Links), set(in.Except)
	if err := s.known(slices.Concat(in.Links, in.Except)); err != nil {
		return err
	}
	length, interfaces := time.Duration(in.ForS)*time.Second, s.d.Interfaces()
	o := order{Silence: in, ends: time.Now().Add(length + rand.N(min(length/10, maxOffset)))}
	o.RadiosOnly = len(in.Links) > 0 && !slices.ContainsFunc(interfaces, o.Covers)
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.all().with(o)
	if len(next) > maxOrders {
		return httpd.Fail(http.StatusConflict, "wrong_state", fmt.Sprintf("%d orders of silence are in force already", maxOrders), "end some with `outrider silent --end LINK`")
	}
	s.apply(next)
	return nil
}

// End releases links, or all if none is named.
func (s *Service) End(links []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.known(links); err != nil || len(s.all()) == 0 {
		return err
	}
	if len(links) == 0 {
		s.apply(nil)
	} else {
		s.apply(s.all().without(links))
	}
	return nil
}

// known refuses a mistyped name, which would leave the intended link transmitting.
func (s *Service) known(links []string) error {
	names := slices.Concat(s.d.Radios(), s.d.Interfaces())
	for _, o := range s.all() {
		names = append(names, o.Links...)
	}
	for _, link := range links {
		if !slices.Contains(names, link) {
			hint := "name no link to choose all"
			if len(names) > 0 {
				hint = "choose from " + strings.Join(set(names), ", ")
			}
			return httpd.Fail(http.StatusNotFound, "not_found", fmt.Sprintf("%.40q is neither a radio nor a network interface with an address", link), hint)
		}
	}
	return nil
}

func (s *Service) apply(next orders) {
	s.orders.Store(&next)
	s.save()
	hooks := s.hooks.Load()
	hooks.Before()
	if next.coverInterfaces() && s.d.Block != nil {
		time.Sleep(settle)
		s.block()
		time.Sleep(settle)
	}
	s.block()
	if s.d.Host != nil {
		s.hostErr = s.d.Host(s.List())
	}
	hooks.After()
	s.d.Log.Info("radio silence changed", "orders", len(next))
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Service) block() {
	switch all := s.all(); {
	case s.d.Block == nil:
	case all.coverInterfaces():
		s.blocking, s.blockErr = true, s.d.Block(all.cover)
	case s.blocking:
		s.blockErr = s.d.Block(nil)
		s.blocking = s.blockErr != nil
	}
}

func (s *Service) save() {
	s.saved, s.saveErr = time.Now(), s.all().save(s.d.Path)
	if s.saveErr != nil {
		s.d.Log.Warn("radio silence not stored", "err", s.saveErr)
	}
}

// Run ends orders when their time is over. Interfaces stay blocked after ctx has ended, because
// other components say goodbye when they stop.
func (s *Service) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		select {
		case <-s.step():
		case <-s.wake:
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all()) > 0 {
		s.save()
	}
	return nil
}

// step does what is due. Its result fires when more may be.
func (s *Service) step() <-chan time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if running := s.all().running(); len(running) < len(s.all()) {
		s.apply(running)
	}
	if len(s.all()) == 0 && errors.Join(s.saveErr, s.blockErr) == nil {
		return nil
	}
	if time.Since(s.saved) >= checkpoint {
		s.save()
	}
	next := checkpoint - time.Since(s.saved)
	s.block()
	if s.blocking {
		next = review
	}
	for _, o := range s.all() {
		next = min(next, time.Until(o.ends))
	}
	return time.After(next)
}
