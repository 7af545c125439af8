package coresync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/offline/coresync/way"
)

// A connection is checked against the policy within policyEvery of a change, and at least
// every policyRecheck, since a policy also begins to apply when a user's keys are restored.
const (
	policyEvery   = time.Second
	policyRecheck = 30 * time.Second
)

// loadWays returns the configured routes to the core (a way.Way is a proxy or the direct route)
// with their proxy logins loaded. If none is configured, it returns the direct route.
func loadWays(named []way.Way) ([]way.Way, error) {
	if len(named) == 0 {
		return []way.Way{{}}, nil
	}
	ways := slices.Clone(named)
	for i := range ways {
		if err := ways[i].Load(); err != nil {
			return nil, fmt.Errorf("%w: %v", ErrCredentials, err)
		}
	}
	return ways, nil
}

// ways returns the routes to try: those of the signed policy, then the node's other ones. The
// node's own routes stay, so that a wrong policy cannot keep the node from receiving a
// corrected policy. A policy holds no logins, so a route that is in both lists is taken from
// the node's settings.
func (e *Edge) ways() (list []way.Way) {
	_, first := e.cfg.policy()
	rest := slices.Clone(e.cfg.Ways)
	for _, w := range first {
		if i := slices.IndexFunc(rest, func(own way.Way) bool { return own.String() == w.String() }); i >= 0 {
			w = rest[i]
			rest = slices.Delete(rest, i, i+1)
		}
		list = append(list, w)
	}
	return append(list, rest...)
}

// connect tries the routes in order, and returns a session on the first route over which the
// core itself answers. An open connection is not enough, because a firewall often lets a
// connection open and blocks it later. If all routes fail, connect returns the error of a
// server key that was not pinned, if there was one, and otherwise the last route's error.
func (e *Edge) connect(ctx context.Context) (*session, error) {
	failure, ways := ErrNoProxy, e.ways()
	for _, route := range ways {
		if !route.Proxied() && e.cfg.proxyOnly() {
			continue
		}
		s, err := e.open(ctx, route, ways)
		if err == nil || ctx.Err() != nil {
			return s, err
		}
		if route.Proxied() {
			err = fmt.Errorf("%w (through %v)", err, route)
		}
		if !errors.Is(failure, ErrPin) {
			failure = err
		}
	}
	return nil, failure
}

// enforcePolicy closes the connection of s when it is direct and a policy forbids that, or when
// the list of routes changes.
func (e *Edge) enforcePolicy(s *session) {
	for {
		var policy, roster <-chan struct{}
		if e.cfg.PolicyChanged != nil {
			policy = e.cfg.PolicyChanged()
		}
		if m := e.cfg.Member; m != nil && m.Changed != nil {
			roster = m.Changed()
		}
		if !s.monitor.way.Proxied() && e.cfg.proxyOnly() || !slices.Equal(s.ways, e.ways()) {
			break
		}
		if policy != nil {
			select {
			case <-policy:
			case <-roster:
			case <-time.After(e.cfg.aligned(policyRecheck)):
			case <-s.ctx.Done():
			}
		}
		select {
		case <-s.ctx.Done():
			return
		case <-time.After(e.cfg.aligned(policyEvery)):
		}
	}
	s.monitor.cut()
}
