package uplink

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/coresync"
)

const (
	followRest = 5 * time.Minute // between two lists of a mailbox from which the core does not deliver by itself
	aliveMost  = 4 * coresync.MaxWatched
	aliveFor   = 24 * time.Hour
)

// followed chooses the mailboxes from which the core delivers, the liveliest
// first. Of what a node reads beyond that there is a list from time to time.
type followed struct {
	mu    sync.Mutex
	rest  map[mailbox]time.Time // not delivered from; when each was listed last
	alive map[mailbox]time.Time // when something came last
}

// Came notes that a mailbox is in use.
func (f *followed) Came(p coresync.Parcel) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.alive == nil {
		f.alive = map[mailbox]time.Time{}
	}
	if len(f.alive) >= aliveMost {
		clear(f.alive) // with a feed, Choose never runs to drop old ones
	}
	f.alive[mailbox{false, p.Tag()}] = time.Now()
	if p.Purge != nil {
		f.alive[mailbox{true, p.Tag()}] = time.Now()
	}
}

// Choose returns those of the mailboxes from which the core is to deliver, in
// order. Purge records of a tag come with everything else that is filed under it;
// those of other tags get a quarter of the places if there are too few.
func (f *followed) Choose(m coresync.Mailboxes) (out coresync.Mailboxes) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.rest
	f.rest = nil
	read := make(map[identity.Tag]bool, len(m.Tags))
	for _, t := range m.Tags {
		read[t] = true
	}
	alone := slices.DeleteFunc(slices.Clone(m.Purges), func(t identity.Tag) bool { return read[t] })
	purges := min(len(alone), max(coresync.MaxWatched/4, coresync.MaxWatched-len(m.Tags)))
	out.Tags = f.pick(m.Tags, false, coresync.MaxWatched-purges, before)
	out.Purges = f.pick(alone, true, purges, before)
	for _, t := range m.Purges {
		if read[t] {
			if at, rests := f.rest[mailbox{false, t}]; rests {
				f.rest[mailbox{true, t}] = at
			} else {
				out.Purges = append(out.Purges, t)
			}
		}
	}
	slices.SortFunc(out.Purges, compareTags)
	for b, at := range f.alive {
		if time.Since(at) > aliveFor {
			delete(f.alive, b)
		}
	}
	return out
}

func compareTags(a, b identity.Tag) int { return bytes.Compare(a[:], b[:]) }

// pick chooses so many tags at most and notes the others. f.mu is held.
func (f *followed) pick(all []identity.Tag, purges bool, most int, before map[mailbox]time.Time) []identity.Tag {
	tags := slices.Clone(all)
	if len(tags) > most {
		slices.SortFunc(tags, func(a, b identity.Tag) int {
			x, y := mailbox{purges, a}, mailbox{purges, b}
			if c := f.alive[y].Compare(f.alive[x]); c != 0 {
				return c
			}
			_, was := before[x]
			if _, also := before[y]; was != also { // who is followed stays
				if was {
					return 1
				}
				return -1
			}
			return compareTags(a, b)
		})
		if f.rest == nil {
			f.rest = map[mailbox]time.Time{}
		}
		for _, t := range tags[most:] {
			f.rest[mailbox{purges, t}] = before[mailbox{purges, t}]
		}
		tags = tags[:most]
	}
	slices.SortFunc(tags, compareTags)
	return tags
}

// Due leaves out the mailboxes that are listed from time to time and not yet
// again; wait is until the first of them is, 0 if there is none.
func (f *followed) Due(m coresync.Mailboxes) (out coresync.Mailboxes, wait time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	early := func(purges bool) func(identity.Tag) bool {
		return func(t identity.Tag) bool {
			left := time.Until(f.rest[mailbox{purges, t}].Add(followRest))
			if left > 0 && (wait == 0 || left < wait) {
				wait = left
			}
			return left > 0
		}
	}
	out.Tags, out.Purges = slices.DeleteFunc(m.Tags, early(false)), slices.DeleteFunc(m.Purges, early(true))
	return out, wait
}

// Listed notes mailboxes of which everything is here, and returns those from
// which the core delivers what comes next.
func (f *followed) Listed(m coresync.Mailboxes) coresync.Mailboxes {
	f.mu.Lock()
	defer f.mu.Unlock()
	rest := func(purges bool) func(identity.Tag) bool {
		return func(t identity.Tag) bool {
			b := mailbox{purges, t}
			_, is := f.rest[b]
			if is {
				f.rest[b] = time.Now()
			}
			return is
		}
	}
	return coresync.Mailboxes{Tags: slices.DeleteFunc(m.Tags, rest(false)), Purges: slices.DeleteFunc(m.Purges, rest(true))}
}
