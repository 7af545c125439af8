package tak

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"outrider/atak/stream"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/config"
)

const settingEnabled = "atak.enabled"

// A Service turns a node's bridge on and off while the node runs.
type Service struct {
	deps     Deps
	settings config.Editor // nil if the settings cannot be changed
	current  atomic.Pointer[Bridge]
	requests chan switchRequest

	connecting sync.Mutex // serialises changes of the connection to a TAK server
}

type switchRequest struct {
	on, operator bool
	done         chan error
}

// NewService returns a Service whose bridge is on or off according to the settings.
func NewService(d Deps, settings config.Editor) (*Service, error) {
	s := &Service{deps: d, settings: settings, requests: make(chan switchRequest)}
	b, err := New(d)
	s.current.Store(b)
	return s, err
}

// Current returns the bridge, or nil while it is off. The bridge's methods accept a nil receiver.
func (s *Service) Current() *Bridge {
	if s == nil {
		return nil
	}
	return s.current.Load()
}

// Run serves until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	stop := runBridge(ctx, s.Current())
	for {
		select {
		case <-ctx.Done():
			stop()
			return nil
		case r := <-s.requests:
			next, err := s.prepare(r)
			if err == nil && s.current.Swap(next) != next {
				stop()
				stop = runBridge(ctx, next)
			}
			r.done <- err
		}
	}
}

func runBridge(ctx context.Context, b *Bridge) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = b.Run(ctx) // it retries until ctx ends
	}()
	return func() { cancel(); <-done }
}

// SetEnabled saves the setting and applies it. Anybody but the operator can only turn the bridge
// on, and only if neither the operator nor an admin has set atak.enabled.
func (s *Service) SetEnabled(ctx context.Context, on, operator bool) error {
	r := switchRequest{on, operator, make(chan error, 1)}
	select {
	case s.requests <- r:
	case <-ctx.Done():
		return ctx.Err()
	}
	err := <-r.done
	b := s.Current()
	if err != nil || b == nil {
		return err
	}
	select {
	case <-b.srv.Ready():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Service) undecided() bool { return s.settings != nil && !s.settings.IsSet(settingEnabled) }

// prepare returns the bridge that should run. It saves the setting last, so a failure leaves it
// unchanged.
func (s *Service) prepare(r switchRequest) (next *Bridge, err error) {
	if r.on {
		next = s.Current()
	}
	if next != nil {
		select {
		case <-next.srv.Ready():
		default:
			return nil, &refusal{chat.ErrState, "the TAK bridge is on, but not listening yet", "try again; if that does not help, run outrider doctor"}
		}
	}
	switch {
	case next != nil && !r.operator:
		return next, nil
	case s.settings == nil:
		return nil, &refusal{chat.ErrState, "this node cannot change its own settings", "set atak.enabled where it is started"}
	case !r.operator && !(r.on && s.undecided()):
		return nil, errOff
	case r.on && next == nil:
		if next, err = s.newBridge(); err != nil {
			return nil, &refusal{chat.ErrState, "the TAK bridge cannot start: " + err.Error(), "see outrider config get atak, and outrider doctor"}
		}
	}
	if err := s.settings.Set(settingEnabled, fmt.Sprint(r.on)); err != nil {
		return nil, &refusal{chat.ErrState, "cannot save atak.enabled: " + err.Error(), ""}
	}
	s.deps.Log.Info("the TAK bridge was switched", "on", r.on, "by_operator", r.operator)
	return next, nil
}

// newBridge creates the bridge. It tests the ports first, because a running bridge would only log
// that one is in use.
func (s *Service) newBridge() (*Bridge, error) {
	d := s.deps
	d.Settings.ATAK.Enabled = true
	listen := d.Listen
	if listen == nil {
		listen = stream.Listen
	}
	events, https := d.Settings.ATAKAddrs()
	for _, addr := range []netip.AddrPort{events, https} {
		l, err := listen(addr.String())
		if err != nil {
			return nil, err
		}
		l.Close()
	}
	b, err := New(d)
	if err == nil && b == nil {
		err = errors.New("its CA cannot be opened")
	}
	return b, err
}

// Notify passes a change in chat on to the TAK clients of a user.
func (s *Service) Notify(user identity.UserID, u chat.Update) {
	if u.Message != nil {
		s.Current().Update(user, *u.Message)
	}
	if u.Kind == chat.UpdatePolicy {
		s.Current().FollowPolicy(user)
	}
	if u.Item != nil {
		s.Current().Item(user, u)
	}
	if u.Kind == chat.UpdateRoom || u.Kind == chat.UpdateContact || changesRemoteContacts(u) {
		s.Current().Regroup(user)
	}
}
