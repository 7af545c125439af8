package radio

import (
	"maps"
	"slices"
	"time"
)

const (
	maxTopics    = 16
	maxHops      = 6
	topicTime    = 100 * time.Second
	topicRefresh = 30 * time.Second
)

// An advert says how far the sender is from the anchor of a call or talk group:
// the lowest node in it. The others link towards the anchor, which gives a tree
// of the participants and the relays that they need.
type advert struct {
	Topic   uint32
	Anchor  ShortID
	Hops    uint8
	Seconds uint8 // left until it expires; only the anchor renews it
}

// A Route leads to the anchor of a topic.
type Route struct {
	Anchor, Next ShortID

	hops  uint8 // 0 at the anchor
	until time.Time
}

type topics map[uint32]Route

func (t topics) adverts(now time.Time) (out []advert) {
	for topic, r := range t {
		if left := r.until.Sub(now); r.hops < maxHops && left >= time.Second {
			out = append(out, advert{topic, r.Anchor, r.hops, uint8(left / time.Second)})
		}
	}
	return out
}

func (s *station) tendTopics(now time.Time) {
	var own []uint32
	if p := s.shared.topics.Load(); p != nil && s.mode == Broadcast {
		own = *p
	}
	maps.DeleteFunc(s.topics, func(topic uint32, r Route) bool {
		if r.hops > 0 {
			return now.After(r.until) || !s.neighbours[r.Next]
		}
		left := !slices.Contains(own, topic)
		if left {
			s.publish(now, 1)
		}
		return left
	})
	for _, topic := range own {
		r, known := s.topics[topic]
		switch {
		case !known && len(s.topics) < maxTopics, known && s.cfg.Self < r.Anchor:
			s.publish(now, 3)
		case known && r.hops == 0 && r.until.Sub(now) <= topicTime-topicRefresh:
			s.publish(now, 0)
		default:
			continue
		}
		s.topics[topic] = Route{Anchor: s.cfg.Self, until: now.Add(topicTime)}
	}
}

func (s *station) hearTopics(from ShortID, adverts []advert, now time.Time) {
	for topic, r := range s.topics {
		i := slices.IndexFunc(adverts, func(a advert) bool { return a.Topic == topic })
		switch {
		case r.Next == from && (i < 0 || adverts[i].Anchor != r.Anchor || adverts[i].Hops >= r.hops):
			delete(s.topics, topic) // withdrawn
			s.withdrawn[r.Anchor] = r.until
			s.publish(s.turn(now), 0)
		case i >= 0 && adverts[i].Hops == 0 && adverts[i].Anchor > r.Anchor:
			s.publish(s.turn(now), 0) // it has missed the anchor
		}
	}
	maps.DeleteFunc(s.withdrawn, func(_ ShortID, until time.Time) bool { return now.After(until) || len(s.withdrawn) > maxPeers })
	for _, a := range adverts {
		heard := Route{a.Anchor, from, a.Hops + 1, now.Add(min(time.Duration(a.Seconds)*time.Second, topicTime))}
		r, known := s.topics[a.Topic]
		stale := a.Hops > 0 && heard.until.Before(s.withdrawn[a.Anchor].Add(time.Second))
		switch {
		case a.Hops >= maxHops || a.Anchor == s.cfg.Self || stale || !known && len(s.topics) >= maxTopics:
			continue
		case !known || a.Anchor < r.Anchor:
			s.publish(s.turn(now), 1)
		case a.Anchor == r.Anchor && from == r.Next && heard.until.Sub(r.until) > topicRefresh/2:
			s.publish(s.turn(now), 0)
		case a.Anchor != r.Anchor || heard.hops >= r.hops:
			continue
		}
		s.topics[a.Topic] = heard
		signal(s.shared.changed)
	}
}

// SetTopics names the calls and talk groups that this node is in.
func (r *Radios) SetTopics(own []uint32) {
	own = slices.Sorted(slices.Values(own))
	if old := r.shared.topics.Swap(&own); old == nil || !slices.Equal(*old, own) {
		r.each(func(s *station) { signal(s.kick) })
	}
}

// Routes returns the way to a topic's anchor on each channel where that is another node.
func (r *Radios) Routes(topic uint32) (out []Route) {
	r.each(func(s *station) {
		if route := s.topics[topic]; route.hops > 0 {
			out = append(out, route)
		}
	})
	return out
}
