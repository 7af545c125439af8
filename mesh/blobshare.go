package mesh

import (
	"errors"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/swarm"
)

// Who has a whole blob gives each group once, as far as the takers can share it.
//
//	taker                              holder
//	BLOBWANT (or name others)    ->
//	                             <-    BLOBELSE (who was given the group)
//	asks for another group, and for this one the neighbour who was named
//
// A taker that is not linked to any of those asks again, and is served unless there is
// a new name.
type sharing struct{ *Machine }

// shunFor is how long a neighbour that gave a false part is not asked for that blob.
const shunFor = time.Hour

// fellowWait is how long a neighbour that was named may show no progress.
var fellowWait = map[cla.Class]time.Duration{cla.LAN: 5 * time.Second, cla.WiFi: 30 * time.Second, cla.Radio: 2 * time.Minute}

// A referral says where a group is to come from; from anybody if to is 0.
type referral struct {
	to    LinkID
	at    Time
	times int // that others were named; at swarm.MaxNamed no more are wanted
}

// A liar is a neighbour that gave a false part.
type liar struct {
	id identity.NodeID
	at Time
}

func nameOf(l *link) swarm.Name { return swarm.Name(l.peer.id[:]) }

// swarms reports whether both ends of a link know BLOBELSE, BLOBSTOP and BLOBRULE.
func (s sharing) swarms(l *link) bool { return l.remote.Features&s.features()&featureSwarm != 0 }

// mayBeReferred reports whether a run is worth asking of l with leave to name others.
func (s sharing) mayBeReferred(l *link, st *blobState, p *pull) bool {
	r := st.referred[p.group]
	return r.to == 0 && r.times < swarm.MaxNamed && st.have.Len() > 1 && st.parts[p.next] == nil && s.swarms(l) && l.blob.have[p.root].Full() &&
		slices.ContainsFunc(s.slots[:], func(other *link) bool { return s.fellow(other, l, st) })
}

// fellow reports whether other is as good a way to leaves as l.
func (s sharing) fellow(other, l *link, st *blobState) bool {
	return other != nil && other != l && other.ready && other.info.Class >= l.info.Class && !other.blob.idle && other.blob.stalls == 0 &&
		!other.blob.said[st.desc.Root].Held && s.takes(other, st)
}

// takes reports whether leaves of a blob may come over a link.
func (s sharing) takes(l *link, st *blobState) bool {
	return steering(s).takes(l, st) && !st.shuns(l.peer.id, s.now)
}

// shuns reports whether a node has lately given a false part of the blob.
func (st *blobState) shuns(id identity.NodeID, now Time) bool {
	return slices.ContainsFunc(st.liars, func(x liar) bool { return x.id == id && now < x.at.Add(shunFor) })
}

// refer answers a BLOBWANT with other takers, if it allows that and there are some.
func (s sharing) refer(l *link, st *blobState, f blobWantFrame) bool {
	if !st.have.Full() {
		return false
	}
	group := st.desc.Geometry().GroupOf(f.First)
	if f.Else {
		if others := st.given.Refer(group, nameOf(l)); others != nil {
			s.send(l, blobElseFrame{f.Pull, others})
			return true
		}
	}
	st.given.Note(group, nameOf(l))
	return false
}

func (s sharing) receivedElse(l *link, f blobElseFrame) {
	p := l.blob.pull(f.Pull)
	if p == nil {
		return
	}
	st := s.blobs.byRoot[p.root]
	s.endPull(l, p)
	s.pullAnew()
	if !p.refers { // it would be asked again and again
		s.blame(l, DropUnexpected)
		delete(l.blob.have, p.root)
		return
	}
	r := referral{at: s.now, times: st.referred[p.group].times + 1}
	for _, other := range s.slots {
		if !s.fellow(other, l, st) {
			continue
		}
		if there := other.blob.have[p.root]; there != nil && there.Has(p.next) {
			r.to = other.id
			break
		}
		if slices.Contains(f.Takers, nameOf(other)) {
			r.to = other.id
		}
	}
	st.referred[p.group] = r
	s.blobs.next = min(s.blobs.next, s.now.Add(fellowWait[cla.LAN]))
}

// leftToFellow reports whether a group is not to be asked of l, which has the whole blob.
func (s sharing) leftToFellow(l *link, st *blobState, group int) bool {
	to := st.referred[group].to
	return to != l.id && s.links[to] != nil
}

// review ends the referrals that have served, and those that were waited for in vain.
func (s sharing) review(st *blobState) {
	for _, group := range sortedKeys(st.referred) {
		r := st.referred[group]
		first, end := st.desc.Geometry().GroupRange(group)
		l := s.links[r.to]
		if st.have.NextMissing(first) >= end {
			delete(st.referred, group)
		} else if l != nil {
			due := max(r.at, l.blob.news).Add(fellowWait[l.info.Class])
			if l.blob.idle = l.blob.idle || s.now >= due; l.blob.idle || l.blob.said[st.desc.Root].Held || !s.takes(l, st) {
				st.referred[group] = referral{times: swarm.MaxNamed}
			} else {
				s.blobs.next = min(s.blobs.next, due)
			}
		}
	}
}

// failed takes a part that the store has refused. A false one is held against the
// neighbour it came from, if that is known.
func (s sharing) failed(st *blobState, from *peer, err error) {
	s.pauseFor(st, err)
	if from == nil || !errors.Is(err, ErrVerify) {
		return
	}
	i := slices.IndexFunc(st.liars, func(x liar) bool { return x.id == from.id })
	switch {
	case i >= 0 && s.now < st.liars[i].at.Add(shunFor):
		return // it was on its way with the first
	case i >= 0:
		st.liars[i].at = s.now
	default:
		st.liars = append(st.liars[max(0, len(st.liars)+1-maxLinks):], liar{from.id, s.now})
	}
	s.blobs.next = min(s.blobs.next, s.now.Add(tellLAN))
	s.event(FalsePart{Root: st.desc.Root, Peer: from.id})
	l := s.linkTo(from.id)
	if l == nil {
		s.drop(DropLeaf)
		return
	}
	s.blame(l, DropLeaf)
	for _, p := range slices.Clone(l.blob.pulls) {
		if p.root == st.desc.Root {
			s.stop(l, p)
			s.endPull(l, p)
		}
	}
	for _, leaf := range sortedKeys(st.parts) {
		if part := st.parts[leaf]; part.from == l.id {
			s.free(part.token)
			delete(st.parts, leaf)
			s.blobs.parts--
		}
	}
}

// stop asks a neighbour to send no more of a run. What is on its way still comes.
func (s sharing) stop(l *link, p *pull) {
	if !p.stopped && s.swarms(l) {
		s.send(l, blobStopFrame{p.id})
	}
	p.stopped = true
}

func (s sharing) receivedStop(l *link, f blobStopFrame) {
	if slices.ContainsFunc(l.blob.serves, func(x *serve) bool { return x.id == f.Pull }) {
		s.leafUnsent(l, f.Pull)
	}
}

// A FalsePart is an Event: a neighbour gave a leaf or a proof that does not fit its blob.
type FalsePart struct {
	Root blob.Root
	Peer identity.NodeID
}

func (FalsePart) event() {}
