package roster

import (
	"errors"
	"fmt"
	"time"

	"outrider/mesh/identity"
)

// Apply makes the roster say what an object says. The object was judged and
// is stored; at the start every stored one is applied, in any order: one that
// comes before its issuer waits inside for it. Applying twice changes nothing.
// It returns ErrForged for what is not genuine, and ErrLater for an object
// whose network secret is missing or when too many wait.
func (r *Roster) Apply(payload []byte) error {
	o, err := r.read(payload)
	if r.annexed(err) {
		return r.applyAnnexed(o.body)
	}
	if errors.Is(err, errAnnexed) {
		return nil // this roster is read for its own people only
	}
	var need *needError
	if errors.As(err, &need) {
		return r.park(o, need.on)
	}
	if err != nil {
		return fmt.Errorf("roster: apply: %w", err)
	}
	r.enter(o)
	return nil
}

// park keeps an object until its issuer has been applied.
func (r *Roster) park(o *object, on string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting[o.sum] {
		return nil
	}
	if len(r.waiting) >= maxParked {
		return fmt.Errorf("roster: apply: %d objects wait for their issuers: %w", len(r.waiting), ErrLater)
	}
	r.parked[on] = append(r.parked[on], o)
	r.waiting[o.sum] = true
	return nil
}

// enter puts an authenticated object, and whatever waited for it.
func (r *Roster) enter(o *object) {
	todo := []*object{o}
	for len(todo) > 0 {
		o, todo = todo[0], todo[1:]
		if o.Kind != KindRevocation && o.Kind != KindRemoval { // Proofs needs these whole
			o.body, o.parents = nil, nil // the parsed form is enough from here on
		}
		r.mu.Lock()
		news := r.state.put(o)
		chain := o.chain // an admin's next certificate changes it
		woken := r.wake(chain)
		if news {
			r.announce()
		}
		r.mu.Unlock()
		switch {
		case o.Kind == KindRevocation && chain.Leaf().Class == identity.ClassAdmin:
			r.observe(chain, time.Unix(int64(o.revoked.at)*60, 0))
		case o.Kind == KindConfig:
			r.observe(chain, o.config.NotBefore)
		default:
			r.observe(chain)
		}
		if clock, ok := r.clock.(weigher); ok && o.Kind == KindRemoval {
			clock.forget(o.removal.admin.Key.ID())
		}
		todo = append(todo, r.revive(woken)...)
	}
}

// wake takes out what waited for any certificate of an authenticated chain.
// The lock is held.
func (r *Roster) wake(c identity.Chain) (woken []*object) {
	if len(r.waiting) == 0 {
		return nil
	}
	for _, cert := range c {
		for _, on := range []string{onKey(cert.Key.ID()), onDevice(cert.DeviceID())} {
			for _, o := range r.parked[on] {
				delete(r.waiting, o.sum)
				woken = append(woken, o)
			}
			delete(r.parked, on)
		}
	}
	return woken
}

// revive authenticates objects whose issuer has come. One that still lacks
// another waits on; one that is not genuine is dropped.
func (r *Roster) revive(woken []*object) (ready []*object) {
	for _, o := range woken {
		err := r.authenticate(o)
		var need *needError
		switch {
		case errors.As(err, &need):
			r.park(o, need.on) // there is room: it has just been taken out
		case err != nil:
			r.log.Warn("a stored control object fails verification", "err", err)
		default:
			ready = append(ready, o)
		}
	}
	return ready
}

// A weigher is a Clock, or embeds one.
type weigher interface {
	found(created time.Time)
	observe(signer identity.KeyID, signed time.Time)
	forget(signer identity.KeyID)
}

// observe tells the clock the times at which the admin of a chain has signed. The root
// key signed the first admin's certificate by the same clock. The key that renews lies
// open, so it moves no clock.
func (r *Roster) observe(chain identity.Chain, dates ...time.Time) {
	for i, c := range chain {
		switch {
		case c.Class == identity.ClassAdmin && c.Generation >= SignedAhead:
			// signed long before its begin
		case c.Class == identity.ClassAdmin, chain[i+1].Class == identity.ClassAdmin && !chain[i+1].Renews():
			dates = append(dates, c.NotBefore)
		}
	}
	for _, t := range dates {
		switch clock := r.clock.(type) {
		case weigher:
			clock.observe(chain[len(chain)-1].Key.ID(), t)
		case interface{ Observe(time.Time) }:
			clock.Observe(t)
		}
	}
}
