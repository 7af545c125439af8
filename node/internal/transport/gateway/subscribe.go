package gateway

import (
	"bytes"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

const (
	// subscriptionLife is how long a gateway goes on fetching for a node that has left.
	subscriptionLife = 3 * 24 * time.Hour
	// maxDistant is how many gateways a node uses that has no recent status of any.
	maxDistant = 4
	// urgentTags is the size up to which a subscription goes as IMMEDIATE. It is for a new
	// epoch then, whose first message may be a FLASH that waits at the core.
	urgentTags = 64
)

// chosen returns the gateways that are to serve this node: those heard recently, or else the
// last ones heard, which a later contact or a USB drive may reach.
func chosen(gateways []*record, now time.Time, ownBackhaul bool) []*record {
	n := 0
	for n < min(len(gateways), maxGateways) && gateways[n].recent(now) {
		n++
	}
	if n == 0 && !ownBackhaul {
		n = min(len(gateways), maxDistant)
	}
	return gateways[:n]
}

func namesOf(gateways []*record) (names []name) {
	for _, r := range gateways {
		names = append(names, nameOf(r.signer))
	}
	slices.SortFunc(names, func(a, b name) int { return bytes.Compare(a[:], b[:]) })
	return names
}

// uncovered returns the tags that one of the gateways has not been asked for. Anybody's
// subscription counts, so a room's tags go on the air once. One counts for the first half of
// its life; the second is for its successor's journey.
func uncovered(tags []identity.Tag, gateways []name, notes []*record, now time.Time) []identity.Tag {
	asked := make(map[identity.Tag]uint32, len(tags)) // a bit for each gateway
	for _, t := range tags {
		asked[t] = 0
	}
	for _, r := range notes {
		if r.Subscription == nil || now.Sub(r.made) > r.life/2 {
			continue
		}
		var bits uint32
		for i, g := range gateways {
			if slices.Contains(r.Subscription.Gateways, g) {
				bits |= 1 << i
			}
		}
		for t := range r.Subscription.tags {
			if _, ours := asked[t]; ours {
				asked[t] |= bits
			}
		}
	}
	return slices.DeleteFunc(tags, func(t identity.Tag) bool { return asked[t] == 1<<len(gateways)-1 })
}

// subscriptions packs tags into notes.
func subscriptions(tags []identity.Tag, gateways []name, to address, life time.Duration) (out []outgoing) {
	precedence := bundle.Priority
	if len(tags) <= urgentTags {
		precedence = bundle.Immediate
	}
	for some := range slices.Chunk(tags, maxNoteTags) {
		s := &subscription{Gateways: gateways}
		for _, t := range some {
			s.Tags = append(s.Tags, t[:]...)
		}
		out = append(out, outgoing{note{Subscription: s}, to, precedence, life})
	}
	return out
}

// subscribed returns the tags that any of some gateways was asked for. A node that changes
// units brings its old unit's subscriptions along, and they must not count in the new one.
func subscribed(notes []*record, gateways []name) map[identity.Tag]bool {
	tags := map[identity.Tag]bool{}
	for _, r := range notes {
		if s := r.Subscription; s != nil && slices.ContainsFunc(s.Gateways, func(g name) bool { return slices.Contains(gateways, g) }) {
			for t := range s.tags {
				tags[t] = true
			}
		}
	}
	return tags
}
