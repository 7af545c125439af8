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
	unwatchedInterval = 5 * time.Minute         // between two listings of a mailbox that is not watched
	maxActive         = 4 * coresync.MaxWatched // limit on the entries of lastActive
	activeFor         = 24 * time.Hour          // how long an entry of lastActive is kept
)

// A watchSelector chooses the mailboxes (the core's queues for recipient tags) that the node
// watches, which means that the core pushes their new contents. At most coresync.MaxWatched can
// be watched, so the most recently active ones are preferred. The others are listed every
// unwatchedInterval.
type watchSelector struct {
	mu         sync.Mutex
	unwatched  map[mailbox]time.Time // the mailboxes that are not watched, and when each was last listed
	lastActive map[mailbox]time.Time // when each mailbox last received a parcel
}

// Came records activity in the mailbox of a parcel that has arrived.
func (f *watchSelector) Came(p coresync.Parcel) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lastActive == nil {
		f.lastActive = map[mailbox]time.Time{}
	}
	if len(f.lastActive) >= maxActive {
		clear(f.lastActive) // with a feed, Choose never runs to drop old ones
	}
	f.lastActive[mailbox{false, p.Tag()}] = time.Now()
	if p.Purge != nil {
		f.lastActive[mailbox{true, p.Tag()}] = time.Now()
	}
}

// Choose returns the mailboxes of m to watch, sorted by tag. Watching a tag includes its purge
// records. If there are too many mailboxes, a quarter of the limit is reserved for tags of
// which only the purge records are read.
func (f *watchSelector) Choose(m coresync.Mailboxes) (out coresync.Mailboxes) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.unwatched
	f.unwatched = nil
	read := make(map[identity.Tag]bool, len(m.Tags))
	for _, t := range m.Tags {
		read[t] = true
	}
	purgeOnly := slices.DeleteFunc(slices.Clone(m.Purges), func(t identity.Tag) bool { return read[t] })
	purges := min(len(purgeOnly), max(coresync.MaxWatched/4, coresync.MaxWatched-len(m.Tags)))
	out.Tags = f.pick(m.Tags, false, coresync.MaxWatched-purges, before)
	out.Purges = f.pick(purgeOnly, true, purges, before)
	for _, t := range m.Purges {
		if read[t] {
			if at, skipped := f.unwatched[mailbox{false, t}]; skipped {
				f.unwatched[mailbox{true, t}] = at
			} else {
				out.Purges = append(out.Purges, t)
			}
		}
	}
	slices.SortFunc(out.Purges, compareTags)
	for b, at := range f.lastActive {
		if time.Since(at) > activeFor {
			delete(f.lastActive, b)
		}
	}
	return out
}

func compareTags(a, b identity.Tag) int { return bytes.Compare(a[:], b[:]) }

// pick returns at most limit of the tags, sorted, and records the others as unwatched. before
// is the previous unwatched set. f.mu must be held.
func (f *watchSelector) pick(all []identity.Tag, purges bool, limit int, before map[mailbox]time.Time) []identity.Tag {
	tags := slices.Clone(all)
	if len(tags) > limit {
		slices.SortFunc(tags, func(a, b identity.Tag) int {
			x, y := mailbox{purges, a}, mailbox{purges, b}
			if c := f.lastActive[y].Compare(f.lastActive[x]); c != 0 {
				return c
			}
			_, xUnwatched := before[x]
			if _, yUnwatched := before[y]; xUnwatched != yUnwatched { // on a tie, a watched mailbox stays watched
				if xUnwatched {
					return 1
				}
				return -1
			}
			return compareTags(a, b)
		})
		if f.unwatched == nil {
			f.unwatched = map[mailbox]time.Time{}
		}
		for _, t := range tags[limit:] {
			f.unwatched[mailbox{purges, t}] = before[mailbox{purges, t}]
		}
		tags = tags[:limit]
	}
	slices.SortFunc(tags, compareTags)
	return tags
}

// Due returns m without the unwatched mailboxes whose next listing is not yet due. wait is the
// time until the first of those is due, or 0 if there is none.
func (f *watchSelector) Due(m coresync.Mailboxes) (out coresync.Mailboxes, wait time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	early := func(purges bool) func(identity.Tag) bool {
		return func(t identity.Tag) bool {
			left := time.Until(f.unwatched[mailbox{purges, t}].Add(unwatchedInterval))
			if left > 0 && (wait == 0 || left < wait) {
				wait = left
			}
			return left > 0
		}
	}
	out.Tags, out.Purges = slices.DeleteFunc(m.Tags, early(false)), slices.DeleteFunc(m.Purges, early(true))
	return out, wait
}

// Listed records that the node has all contents of the mailboxes m. It returns the watched
// ones, which need no further listing.
func (f *watchSelector) Listed(m coresync.Mailboxes) coresync.Mailboxes {
	f.mu.Lock()
	defer f.mu.Unlock()
	rest := func(purges bool) func(identity.Tag) bool {
		return func(t identity.Tag) bool {
			b := mailbox{purges, t}
			_, found := f.unwatched[b]
			if found {
				f.unwatched[b] = time.Now()
			}
			return found
		}
	}
	return coresync.Mailboxes{Tags: slices.DeleteFunc(m.Tags, rest(false)), Purges: slices.DeleteFunc(m.Purges, rest(true))}
}
