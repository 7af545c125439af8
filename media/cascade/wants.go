package cascade

import (
	"maps"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

const (
	maxWants   = 256 // streams that a member wants of one node
	maxViewers = 4 * maxNodes
	wantsEvery = 4 * time.Second  // are wants said again
	wantsFor   = 13 * time.Second // do they count
)

// A picture is a stream of video of some node.
type picture struct {
	class  Class
	stream uint32
}

// A viewer is what another node wants of this one.
type viewer struct {
	wants map[picture]bool
	until hop.Time
}

// viewing is who wants what. A viewer tells the origin all that it wants of
// it, again and again, so that nothing has to be mended after a loss.
type viewing struct {
	viewers map[inTopic]viewer
	tellAt  map[inTopic]hop.Time
}

// Want begins or ends the coming of a stream of video. It holds over changes of
// the way, and may be said before the stream begins.
func (m *Member) Want(origin identity.NodeID, class Class, stream uint32, on bool) error {
	b, node, p := m.bus, shortOf(origin), picture{class, stream}
	now := b.enter()
	defer b.leave(now)
	switch {
	case m.left:
		return ErrLeft
	case !class.video() || class > VideoHigh:
		return ErrClass
	case m.wants[node][p] == on:
		return nil
	case on && len(m.wants[node]) >= maxWants:
		return ErrStreams
	case on && m.wants[node] == nil:
		m.wants[node] = map[picture]bool{p: true}
	case on:
		m.wants[node][p] = true
	default:
		if delete(m.wants[node], p); len(m.wants[node]) == 0 {
			delete(m.wants, node)
		}
	}
	b.tellWants(now, inTopic{node, m.topic}) // at once: a request for a key frame may follow
	return nil
}

func (b *Bus) wantsChanged(t Topic, node short) {
	b.viewing.tellAt[inTopic{node, t}], b.changed = 0, true
}

func (b *Bus) tellWants(now hop.Time, of inTopic) {
	list := []byte{0}
	for _, m := range b.members[of.topic] {
		for p := range m.wants[of.node] {
			list = num(append(list, byte(p.class)), p.stream)
		}
	}
	if delete(b.viewing.tellAt, of); len(list) > 1 {
		b.viewing.tellAt[of] = now + wantsEvery
		b.timer.set(now, now+wantsEvery)
	}
	_ = b.send(now, ownKey{kind{topic: of.topic, directed: true, wants: true}, of.node}, list[:min(len(list), MaxControl)]) // it is said again
}

func (b *Bus) renewWants(now hop.Time) hop.Time {
	v, next := &b.viewing, hop.Never
	for of, at := range v.tellAt {
		if now >= at {
			b.tellWants(now, of)
		} else {
			next = min(next, at)
		}
	}
	for who, w := range v.viewers {
		if now >= w.until {
			delete(v.viewers, who)
			b.flows.version++
		} else {
			next = min(next, w.until)
		}
	}
	return next
}

func parseWants(data []byte) map[picture]bool {
	r := datagram.Reader{Rest: data}
	r.Fixed(1)
	wants := map[picture]bool{}
	for r.More() && len(wants) < maxWants {
		if p := (picture{Class(r.Fixed(1)), uint32(r.Num(1<<32 - 1))}); !r.Bad {
			wants[p] = true
		}
	}
	return wants
}

func (b *Bus) hearWants(now hop.Time, f *flow, seq uint16, data []byte) {
	v, who := &b.viewing, inTopic{f.origin, f.topic}
	was, known := v.viewers[who]
	if seq != uint16(f.seen.Highest) || b.members[f.topic] == nil || !known && len(v.viewers) >= maxViewers {
		return
	}
	wants := parseWants(data)
	v.viewers[who] = viewer{wants, now + wantsFor}
	b.timer.set(now, now+wantsFor)
	if maps.Equal(was.wants, wants) {
		return
	}
	for _, changed := range []map[picture]bool{was.wants, wants} {
		for p := range changed {
			for _, key := range []ownKey{{kind: kind{topic: f.topic, class: p.class, stream: p.stream}}, {kind{f.topic, p.class, p.stream, true, false}, f.origin}} {
				if own := b.flows.own[key]; own != nil {
					own.version = 0
				}
			}
		}
	}
}

func (b *Bus) wanted(f *flow, by short) bool {
	return b.viewing.viewers[inTopic{by, f.topic}].wants[picture{f.class, f.stream}]
}
