package coresync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/offline/coresync/way"
)

// policyEvery is how soon a direct connection ends that a new policy forbids.
const policyEvery = time.Second

// loadWays returns the ways with their logins; the direct one if there is none.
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

// reach takes the first way on which the core itself answers: what blocks a way often
// lets the connection begin. The error is the last way's, unless a wrong key was shown.
func (e *Edge) reach(ctx context.Context) (*session, error) {
	why := ErrNoProxy
	for _, by := range e.cfg.Ways {
		if !by.Proxied() && e.cfg.proxyOnly() {
			continue
		}
		s, err := e.open(ctx, by)
		if err == nil || ctx.Err() != nil {
			return s, err
		}
		if by.Proxied() {
			err = fmt.Errorf("%w (through %v)", err, by)
		}
		if !errors.Is(why, ErrPin) {
			why = err
		}
	}
	return nil, why
}

// heedPolicy ends a direct connection when it is forbidden.
func (e *Edge) heedPolicy(s *session) {
	if s.pulse.way.Proxied() || e.cfg.ProxyOnly == nil {
		return
	}
	tick := time.NewTicker(policyEvery)
	defer tick.Stop()
	for !e.cfg.ProxyOnly() {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
	}
	s.pulse.cut()
}
