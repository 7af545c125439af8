package cascade

import (
	"maps"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

const (
	maxWants   = 256 // video streams that a member may request from one node
	maxViewers = 4 * maxNodes
	wantsEvery = 4 * time.Second  // interval at which requests are repeated
	wantsFor   = 13 * time.Second // how long a request stays valid
)

// A videoStream identifies one of a node's video streams.
type videoStream struct {
	class  Class
	stream uint32
}

// A viewer holds the video streams that another node has requested from this one.
type viewer struct {
	wants map[videoStream]bool
	until hop.Time // when the request expires
}

// viewing holds the video requests to and from this node. A viewer periodically sends the origin
// its complete list of wanted streams, so a lost request needs no repair.
type viewing struct {
	viewers map[nodeTopic]viewer   // requests received, by viewing node
	sendAt  map[nodeTopic]hop.Time // when this node sends its next request, by origin
}

// Want starts or stops the delivery of one of origin's video streams. The request survives route
// changes, and may be made before the stream begins.
func (m *Member) Want(origin identity.NodeID, class Class, stream uint32, on bool) error {
	b := m.bus
	node := shortOf(origin)
	p := videoStream{class, stream}
	now := b.lock()
	defer b.flushAndUnlock(now)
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
		m.wants[node] = map[videoStream]bool{p: true}
	case on:
		m.wants[node][p] = true
	default:
		delete(m.wants[node], p)
		if len(m.wants[node]) == 0 {
			delete(m.wants, node)
		}
	}
	b.sendWants(now, nodeTopic{node, m.topic}) // immediately, because a key frame request may follow
	return nil
}

// wantsChanged schedules sending this node's video requests to node, for the next call of Bus.settle.
func (b *Bus) wantsChanged(t Topic, node short) {
	b.viewing.sendAt[nodeTopic{node, t}], b.changed = 0, true
}

// sendWants sends origin the list of its streams that local members want, and schedules a
// repetition unless the list is empty.
func (b *Bus) sendWants(now hop.Time, origin nodeTopic) {
	list := []byte{0}
	for _, m := range b.members[origin.topic] {
		for p := range m.wants[origin.node] {
			list = appendNum(append(list, byte(p.class)), p.stream)
		}
	}
	delete(b.viewing.sendAt, origin)
	if len(list) > 1 {
		b.viewing.sendAt[origin] = now + wantsEvery
		b.timer.set(now, now+wantsEvery)
	}
	_ = b.send(now, ownKey{kind{topic: origin.topic, directed: true, wants: true}, origin.node}, list[:min(len(list), MaxControl)]) // after a failure, a repetition or the request's expiry takes over
}

// renewWants sends the requests that are due and expires the requests of other nodes. It
// returns the time of its next call.
func (b *Bus) renewWants(now hop.Time) hop.Time {
	v, next := &b.viewing, hop.Never
	for of, at := range v.sendAt {
		if now >= at {
			b.sendWants(now, of)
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

func parseWants(data []byte) map[videoStream]bool {
	r := datagram.Reader{Rest: data}
	r.Fixed(1)
	wants := map[videoStream]bool{}
	for r.More() && len(wants) < maxWants {
		if p := (videoStream{Class(r.Fixed(1)), uint32(r.Num(1<<32 - 1))}); !r.Bad {
			wants[p] = true
		}
	}
	return wants
}

// handleWants records a viewer's request unless a newer one has arrived. If the list of streams
// changed, the destinations of the streams on the old and the new list are computed again.
func (b *Bus) handleWants(now hop.Time, f *flow, seq uint16, data []byte) {
	v, who := &b.viewing, nodeTopic{f.origin, f.topic}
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
	for _, changed := range []map[videoStream]bool{was.wants, wants} {
		for p := range changed {
			for _, key := range []ownKey{{kind: kind{topic: f.topic, class: p.class, stream: p.stream}}, {kind{f.topic, p.class, p.stream, true, false}, f.origin}} {
				if own := b.flows.own[key]; own != nil {
					own.version = 0
				}
			}
		}
	}
}

// wanted reports whether the given node has requested the video flow.
func (b *Bus) wanted(f *flow, node short) bool {
	return b.viewing.viewers[nodeTopic{node, f.topic}].wants[videoStream{f.class, f.stream}]
}
