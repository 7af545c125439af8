package coresync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/offline/coresync/way"
)

// policyEvery is how soon a connection follows a new policy.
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

// ways are those of the policy, then the node's other ones: a wrong policy must not cut
// off the node that needs the next. A policy holds no logins; the node's settings do.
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

// reach takes the first way on which the core itself answers: what blocks a way often
// lets the connection begin. The error is the last way's, unless a wrong key was shown.
func (e *Edge) reach(ctx context.Context) (*session, error) {
	why, ways := ErrNoProxy, e.ways()
	for _, by := range ways {
		if !by.Proxied() && e.cfg.proxyOnly() {
			continue
		}
		s, err := e.open(ctx, by, ways)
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

// heedPolicy ends a connection when it is forbidden, or the order of ways changes.
func (e *Edge) heedPolicy(s *session) {
	tick := time.NewTicker(policyEvery)
	defer tick.Stop()
	for (s.pulse.way.Proxied() || !e.cfg.proxyOnly()) && slices.Equal(s.ways, e.ways()) {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
	}
	s.pulse.cut()
}
