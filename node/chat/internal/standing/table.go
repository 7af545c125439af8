// Package standing judges mail of a device whose key has been revoked or replaced, or has
// expired. The date in such mail proves nothing, since a thief chooses it. What counts is
// whether the bundle was on this node before the node learnt that the key had ended.
package standing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Arrivals is an agent that numbers bundles in the order in which it stored them.
type Arrivals interface {
	// Arrival returns the number of a bundle, 0 if it is not held.
	Arrival(bundle.ID) uint64
	// Arrivals returns the highest number when the agent started, and now. Numbers above
	// the first may have been used in an earlier run. ok is false once it has stopped.
	Arrivals() (atStart, now uint64, ok bool)
}

// bucket holds a former by device id. It is not encrypted: it is written while users are locked.
const bucket = "chat-former"

// A former is a device that this node has known as valid, and that is valid no more.
type former struct {
	Chain   []byte `cbor:"1,keyasint"`
	Arrival uint64 `cbor:"2,keyasint"`           // bundles up to this number came while it was valid
	Ended   int64  `cbor:"3,keyasint"`           // s of Clock.Elapsed
	Revoked bool   `cbor:"4,keyasint,omitempty"` // its user was, though they may have come back since

	chain identity.Chain
}

// A Table has the former devices for all users of a node. A device that was never valid
// here is not among them: a stolen user key can certify any number of those. For the one
// exception see scan.
type Table struct {
	cfg *chat.Config

	// Only Load and Look use these.
	valid    map[identity.DeviceID]identity.Chain
	arrival  uint64 // up to which all of valid were so
	changed  <-chan struct{}
	scanned  time.Duration
	revision uint64 // of the roster, when valid was computed
	unsaved  map[identity.DeviceID]bool

	mu      sync.Mutex
	formers map[identity.DeviceID]former
}

// NewTable returns a table that is still to be loaded.
func NewTable(cfg *chat.Config) *Table {
	return &Table{cfg: cfg, unsaved: map[identity.DeviceID]bool{}, formers: map[identity.DeviceID]former{}}
}

// Load reads the table, and notes which devices are valid.
func (t *Table) Load(ctx context.Context) error {
	agent, ok := t.cfg.Agent.(Arrivals)
	if !ok {
		return nil
	}
	atStart, _, ok := agent.Arrivals()
	if !ok {
		return nil
	}
	for p, err := range t.cfg.Store.List(bucket, "") {
		if err != nil {
			return fmt.Errorf("chat: read former devices: %w", err)
		}
		var f former
		if identity.UnmarshalOpen(p.Value, &f) != nil {
			continue // its mail stays unopened
		}
		if f.chain, err = identity.ParseChain(f.Chain); err != nil {
			continue
		}
		id := f.chain.Leaf().DeviceID()
		if f.Arrival > atStart {
			f.Arrival, t.unsaved[id] = atStart, true
		}
		t.mu.Lock()
		t.formers[id] = f
		t.mu.Unlock()
	}
	t.Look(ctx)
	return nil
}

// Stored returns a channel that is signalled when the agent stores a bundle, or nil if it has none.
func (t *Table) Stored() <-chan struct{} {
	if agent, ok := t.cfg.Agent.(interface{ Stored() <-chan struct{} }); ok {
		return agent.Stored()
	}
	return nil
}

// Deadline returns when Look is next due without a signal from Stored, by Clock.Elapsed.
func (t *Table) Deadline() time.Duration {
	if _, ok := t.cfg.Agent.(Arrivals); !ok {
		return chat.Never
	}
	if t.Stored() == nil {
		return 0
	}
	return t.scanned + time.Minute
}

// Look follows the roster. Call it after a change, and within a second of an arrival: what has arrived
// since the call before the one that finds a key ended counts as having come too late.
func (t *Table) Look(ctx context.Context) {
	agent, ok := t.cfg.Agent.(Arrivals)
	if !ok {
		return
	}
	_, arrival, ok := agent.Arrivals() // before the roster is read
	if !ok {
		return
	}
	now := t.cfg.Clock.Elapsed()
	due := t.valid == nil || now-t.scanned >= time.Minute // certificates expire without a change
	select {
	case <-t.changed:
		due = true
	default:
	}
	if due {
		t.changed, t.scanned = t.cfg.Roster.Changed(), now
		t.scan(int64(now / time.Second))
		if err := t.save(ctx); err != nil && !history.Quiet(err) {
			t.cfg.Log.Warn("chat: cannot record yet that a key has ended", "err", err)
		}
	}
	t.arrival = arrival
}

// A changeTracker is a roster that knows whom its changes affect; see roster.Roster.ChangedUsers.
type changeTracker interface {
	ChangedUsers(revision uint64) (users []identity.UserID, current uint64, all bool)
}

// validDevices returns the devices that are valid now. If it can, it checks only the users who have
// changed since the last call.
func (t *Table) validDevices() map[identity.DeviceID]identity.Chain {
	roster, all := t.cfg.Roster, true
	var changed []identity.UserID
	if tracker, ok := roster.(changeTracker); ok {
		changed, t.revision, all = tracker.ChangedUsers(t.revision)
	}
	valid := map[identity.DeviceID]identity.Chain{}
	add := func(u chat.User) {
		for _, d := range roster.Devices(u.ID) {
			if !u.Frozen && len(d.Chain) > 1 {
				valid[d.ID] = d.Chain
			}
		}
	}
	if all || t.valid == nil {
		for _, u := range roster.Users() {
			add(u)
		}
		return valid
	}
	valid = maps.Clone(t.valid)
	maps.DeleteFunc(valid, func(_ identity.DeviceID, c identity.Chain) bool { return slices.Contains(changed, c[0].UserID()) })
	for _, id := range changed {
		if u, ok := roster.User(id); ok {
			add(u)
		}
	}
	return valid
}

func (t *Table) scan(now int64) {
	roster, valid := t.cfg.Roster, t.validDevices()
	formers := maps.Clone(t.formers)
	// A clock that is far ahead at the start hides all devices, and one may be replaced before it
	// is corrected. None of their mail counts as in time, since the clock may be right.
	if r, ok := roster.(interface{ ExpiredDevices() []identity.Chain }); ok && t.valid == nil && len(valid) == 0 {
		for _, chain := range r.ExpiredDevices() {
			if id := chain.Leaf().DeviceID(); formers[id].chain == nil {
				formers[id], t.unsaved[id] = former{Chain: chain.Marshal(), Ended: now, chain: chain}, true
			}
		}
	}
	for id, chain := range t.valid {
		if valid[id] != nil {
			continue
		}
		user := chain.Leaf().UserID()
		if u, known := roster.User(user); known && !u.Frozen || roster.Revoked(user) {
			formers[id], t.unsaved[id] = former{Chain: chain.Marshal(), Arrival: t.arrival, Ended: now, chain: chain}, true
		}
	}
	for id, f := range formers {
		switch {
		case valid[id] != nil, now-f.Ended > 2*int64(t.cfg.MaxTTL/time.Second):
			delete(formers, id)
			t.unsaved[id] = true
		case !f.Revoked && roster.Revoked(f.chain.Leaf().UserID()):
			f.Revoked = true
			formers[id], t.unsaved[id] = f, true
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.valid, t.formers = valid, formers
}

func (t *Table) save(ctx context.Context) error {
	var ops []chat.Op
	for id := range t.unsaved {
		f, ok := t.formers[id]
		if !ok {
			ops = append(ops, chat.DeleteKV{Bucket: bucket, Key: string(id[:])})
			continue
		}
		value, err := identity.Marshal(f)
		if err != nil {
			return err
		}
		ops = append(ops, chat.PutKV{Bucket: bucket, Key: string(id[:]), Value: value})
	}
	var err error
	for part := range history.Commits(ops) {
		err = errors.Join(err, t.cfg.Store.Commit(ctx, part...))
	}
	if err == nil {
		clear(t.unsaved)
	}
	return err
}

func (t *Table) former(id identity.DeviceID) (former, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f, ok := t.formers[id]
	return f, ok
}

// replaced tells whether the only thing against a device is that its user has keys of a
// later generation.
func (t *Table) replaced(f former) bool {
	keys, ok := t.cfg.Roster.(interface{ KeyRevoked(identity.PublicKey) bool })
	if !ok || f.Revoked || len(f.chain) < 2 || slices.ContainsFunc(f.chain, func(c identity.Certificate) bool { return keys.KeyRevoked(c.Key) }) {
		return false
	}
	return slices.ContainsFunc(t.cfg.Roster.Devices(f.chain.Leaf().UserID()), func(d chat.Device) bool {
		return len(d.Chain) > 1 && d.Chain[1].Generation > f.chain[1].Generation && d.Chain[1].Key != f.chain[1].Key
	})
}
