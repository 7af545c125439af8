package credentials

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/policy"
	"outrider/store/keep"
)

// AdminToken is the kind of an admin's token, which belongs to no user.
const AdminToken = "admin_token"

const (
	tokenLife  = 90 * 24 * time.Hour
	unusedLife = 30 * 24 * time.Hour
	useStep    = 12 * time.Hour // a use is recorded at most this often, to spare the disk
	sweepEvery = time.Hour
)

// Policies are those in force.
type Policies interface {
	State() policy.State
	Changed() <-chan struct{}
}

// ExpiryDeps is what an Expiry needs of the node.
type ExpiryDeps struct {
	Path     string
	Shelf    *keep.Shelf
	Policies Policies
	Log      *slog.Logger
	Now      func() time.Time // only for the dates that people see
	// Elapsed is the node's lifetime, by which messages expire too. Setting the clock does not
	// change it. It is 0 while the node stops.
	Elapsed func() time.Duration
}

// Expiry ends old tokens and unused credentials while the network is hardened. Ages count from
// when it was hardened at the earliest, and start again if the file that records them is lost.
// It is safe for concurrent use. A nil Expiry lets nothing expire.
type Expiry struct {
	node ExpiryDeps

	mu   sync.Mutex
	ages map[string]age // by credential id
	// The first reading of Elapsed in this run, and when it was taken.
	began   time.Duration
	beganAt time.Time
}

// An age holds the values of Elapsed at which a credential was first seen and last used.
type age struct{ First, Used time.Duration }

func (a age) end(kind string) time.Duration {
	if kind == wire.CredentialTAK {
		return a.Used + unusedLife
	}
	return min(a.Used+unusedLife, a.First+tokenLife)
}

// expires reports whether Expiry governs a kind. Sessions, codes and devices have their own limits.
func expires(kind string) bool {
	return kind == wire.CredentialAPIToken || kind == wire.CredentialPhoneApp || kind == wire.CredentialTAK || kind == AdminToken
}

// OpenExpiry reads the recorded ages.
func OpenExpiry(d ExpiryDeps) *Expiry {
	e := &Expiry{node: d}
	raw, _, err := keep.Read(d.Path, nil, d.Shelf)
	if err != nil || json.Unmarshal(raw, &e.ages) != nil || e.ages == nil {
		e.ages = map[string]age{}
	}
	return e
}

// Use records the use of a credential. It returns false if that has expired.
func (e *Expiry) Use(id, kind string) bool {
	left, limited := e.timeLeft(id, kind, true)
	return !limited || left > 0
}

// Date returns when a credential expires unless it is used, or the zero time.
func (e *Expiry) Date(id, kind string) wire.Time {
	left, limited := e.timeLeft(id, kind, false)
	if !limited {
		return wire.Time{}
	}
	return wire.At(e.node.Now().Add(left).Truncate(time.Minute))
}

// timeLeft starts the age of a credential that it has not seen before.
func (e *Expiry) timeLeft(id, kind string, used bool) (left time.Duration, limited bool) {
	if e == nil || !expires(kind) || !e.node.Policies.State().Hardened() {
		return 0, false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.node.Elapsed()
	if now == 0 {
		return 0, false
	}
	e.discountDowntime(now)
	a, known := e.ages[id]
	switch {
	case !known:
		a = age{now, now}
	case a.Used > now+useStep: // the store was replaced, and Elapsed began again
		a = age{now - (a.Used - a.First), now}
	case used && now < a.end(kind) && (now-a.Used >= useStep || a.Used < e.began):
		a.Used = now
	}
	if a != e.ages[id] {
		e.ages[id] = a
		e.save()
	}
	return a.end(kind) - now, true
}

// discountDowntime handles the jump of Elapsed when the node learns how long it was off. That
// time passed before this run, so it must not age what was issued or used since. The caller holds mu.
func (e *Expiry) discountDowntime(now time.Duration) {
	if e.beganAt.IsZero() {
		e.began, e.beganAt = now, time.Now()
	}
	jump := now - e.began - time.Since(e.beganAt)
	if jump < time.Minute {
		return
	}
	for id, a := range e.ages {
		if a.First >= e.began {
			a.First += jump
		}
		if a.Used >= e.began {
			a.Used += jump
		}
		e.ages[id] = a
	}
	e.began += jump
	e.save()
}

// save writes the ages. The caller holds mu.
func (e *Expiry) save() {
	raw, _ := json.Marshal(e.ages) // it has only strings and numbers
	err := os.MkdirAll(filepath.Dir(e.node.Path), 0o700)
	if err == nil {
		err = keep.Write(e.node.Path, raw)
	}
	if err != nil {
		e.node.Log.Error("cannot record the use of a credential; check the disk", "err", err)
	}
}

// Run erases expired credentials until ctx ends. list returns all credentials of the node.
func (e *Expiry) Run(ctx context.Context, list func() ([]Credential, error)) error {
	for ctx.Err() == nil {
		changed := e.node.Policies.Changed()
		var again <-chan time.Time
		if state := e.node.Policies.State(); state.Hardened() {
			again = time.After(sweepEvery)
			if err := e.sweep(list); err != nil {
				e.node.Log.Error("cannot erase expired credentials; check the disk", "err", err)
			}
		} else if !state.Lost {
			e.forgetExcept(nil) // uses are not recorded now, so the ages would be wrong later
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
	return nil
}

func (e *Expiry) sweep(list func() ([]Credential, error)) error {
	all, err := list()
	listed := map[string]bool{}
	for _, c := range all {
		left, limited := e.timeLeft(c.ID, c.Kind, c.Connected)
		listed[c.ID] = true // an ended one until the next sweep, for a request that has just read it
		if limited && left <= 0 {
			err = errors.Join(err, c.End())
		} else if c.Harden != nil {
			err = errors.Join(err, c.Harden())
		}
	}
	if err == nil {
		e.forgetExcept(listed)
	}
	return err
}

func (e *Expiry) forgetExcept(listed map[string]bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := len(e.ages)
	maps.DeleteFunc(e.ages, func(id string, _ age) bool { return !listed[id] })
	if len(e.ages) != before {
		e.save()
	}
}

// Dated returns a Source that lists the credentials of s with their dates of expiry.
func (e *Expiry) Dated(s Source) Source { return dated{e, s} }

type dated struct {
	expiry *Expiry
	source Source
}

func (d dated) Credentials(user identity.UserID) ([]Credential, error) {
	all, err := d.source.Credentials(user)
	for i, c := range all {
		if expires(c.Kind) {
			all[i].Expires = d.expiry.Date(c.ID, c.Kind)
		}
	}
	return all, err
}
