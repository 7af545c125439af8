package credentials

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"outrider/node/internal/base/sleep"
	"outrider/offline/roster"
	"outrider/store/keep"
)

const (
	settle = 200 * time.Millisecond // the roster changes in bursts
	retry  = 10 * time.Second       // after a disk error
)

// A Roster has the sign-outs that admins have signed.
type Roster interface {
	SignOutOrders() []roster.SignOutOrder
	Changed() <-chan struct{}
}

// Orders applies each sign-out of an admin once. Certificates survive a restart, so a file
// records what was applied. If that is lost, the orders are applied again.
type Orders struct {
	roster Roster
	source Source
	path   string
	log    *slog.Logger

	applied map[string]uint64 // the highest number, by user and admin
	unsaved bool
}

// OpenOrders applies the orders that arrived just before the node stopped. Call it before
// any client is served.
func OpenOrders(r Roster, s Source, path string, shelf *keep.Shelf, log *slog.Logger) *Orders {
	o := &Orders{roster: r, source: s, path: path, log: log}
	raw, _, err := keep.Read(path, nil, shelf)
	if err != nil || json.Unmarshal(raw, &o.applied) != nil || o.applied == nil {
		o.applied = map[string]uint64{}
	}
	_ = o.apply() // Run reports and retries
	return o
}

// Run applies new orders until ctx ends.
func (o *Orders) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := o.roster.Changed()
		var again <-chan time.Time
		if err := o.apply(); err != nil {
			o.log.Error("a sign-out is incomplete and will be retried; check the disk", "err", err)
			again = time.After(retry)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
		sleep.For(ctx, settle)
	}
	return nil
}

func (o *Orders) apply() (failed error) {
	for _, order := range o.roster.SignOutOrders() {
		key := order.User.String() + " " + order.Admin.String()
		if order.Number <= o.applied[key] {
			continue
		}
		if _, err := SignOut(o.source, order.User); err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		o.applied[key], o.unsaved = order.Number, true
	}
	if !o.unsaved {
		return failed
	}
	raw, err := json.Marshal(o.applied)
	if err == nil {
		err = keep.Write(o.path, raw)
	}
	o.unsaved = err != nil
	return errors.Join(failed, err)
}
