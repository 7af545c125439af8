package audit

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
)

const (
	// A node that lacks segments asks at once, and then after pauses that double.
	firstPause, longestPause = 10 * time.Minute, 24 * time.Hour
	// maxBurst is how many bytes of segments are sent at a time.
	maxBurst = 128 << 10
	// floodable is how many bytes of segments go into one message, unless one is larger.
	floodable = 3000
)

var errStranger = errors.New("audit: not from an admin's node")

// admins tells of every node that an admin ever had whether it still is one.
type admins map[identity.NodeID]bool

// others returns the current ones besides self, and none if self is none.
func (a admins) others(self identity.NodeID) []identity.NodeID {
	all := slices.DeleteFunc(slices.SortedFunc(maps.Keys(a), identity.NodeID.Compare), func(id identity.NodeID) bool { return id == self || !a[id] || !a[self] })
	return all[:min(len(all), maxAdmins)]
}

type peer struct {
	have     vector // nil until it was heard
	sent     vector // how far its requests were answered
	answered time.Time
}

// A replica decides what one node sends. It has no clock and no network.
type replica struct {
	*store
	peers     map[identity.NodeID]*peer
	announced time.Time
	asked     time.Time
	asks      int // since the last new segment
}

// meet brings the peers up to date. A new one is told what there is.
func (r *replica) meet(a admins) {
	next := map[identity.NodeID]*peer{}
	for _, id := range a.others(r.home.ID()) {
		next[id] = r.peers[id]
		if next[id] == nil {
			next[id], r.announced = new(peer), time.Time{}
		}
	}
	r.peers = next
}

// ahead returns the peers that have something that this node lacks.
func (r *replica) ahead() []identity.NodeID {
	have := r.have()
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(r.peers), identity.NodeID.Compare), func(id identity.NodeID) bool { return !r.peers[id].have.exceeds(have) })
}

// tick returns what is due: new own segments, a request, or the vector alone, so that
// one is always alive in the mesh for a node that was away.
func (r *replica) tick(now time.Time, life time.Duration, made [][]byte) []message {
	out := r.messages(made)
	if ahead := r.ahead(); len(ahead) > 0 && now.Sub(r.asked) >= min(firstPause<<min(max(r.asks-1, 0), 8), longestPause) {
		out = append(out, message{Have: r.have(), Ask: ahead[r.asks%len(ahead)][:]})
		r.asked, r.asks = now, r.asks+1
	}
	if len(out) == 0 && now.Sub(r.announced) >= life/2 {
		out = append(out, message{Have: r.have()})
	}
	if len(out) > 0 {
		r.announced = now
	}
	return out
}

// messages packs one burst. Only its last message has the vector, or peers would ask
// for what is on its way.
func (r *replica) messages(segments [][]byte) (out []message) {
	size, total := 0, 0
	for _, s := range segments {
		if total >= maxBurst {
			break
		}
		size += len(s)
		if out == nil || size > floodable {
			out = append(out, message{})
			size = len(s)
		}
		out[len(out)-1].Segments, total = append(out[len(out)-1].Segments, s), total+len(s)
	}
	if out != nil {
		out[len(out)-1].Have = r.have()
	}
	return out
}

// receive takes a message, and returns the answers and the new policies in it.
func (r *replica) receive(now time.Time, a admins, from identity.NodeID, m message) (out []message, policies [][]byte, err error) {
	p := r.peers[from]
	if p == nil {
		return nil, nil, errStranger
	}
	if p.have == nil {
		p.have = vector{}
	}
	for id, n := range m.Have { // messages come in any order
		if _, known := p.have[id]; known || len(p.have) < maxStreams {
			p.have[id] = max(p.have[id], n)
		}
	}
	for _, raw := range m.Segments {
		more, failed := r.add(line{Segment: raw}, func(origin identity.NodeID) error {
			if _, ever := a[origin]; !ever {
				return errStranger
			}
			err := r.write(line{Segment: raw})
			if err == nil {
				r.asks = 0
			}
			return err
		})
		policies = append(policies, more...)
		err = errors.Join(err, failed)
	}
	if self := r.home.ID(); bytes.Equal(m.Ask, self[:]) {
		out = r.answer(now, p, m.Have)
	}
	return out, policies, err
}

// answer sends a segment once a day at most, however often a request is repeated.
func (r *replica) answer(now time.Time, p *peer, theirs vector) []message {
	if now.Sub(p.answered) >= longestPause {
		p.sent, p.answered = vector{}, now
	}
	var segments [][]byte
	total := 0
	for id, n := range r.have() {
		for i := max(theirs[id], p.sent[id]); i < n && total < maxBurst; i++ {
			segments = append(segments, r.streams[id][i])
			total = total + len(r.streams[id][i])
			p.sent[id] = i + 1
		}
	}
	return r.messages(segments)
}
