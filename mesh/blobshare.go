package mesh

import (
	"errors"
	"maps"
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

// mayBeReferred reports whether a run is worth asking of l with leave to name others.
func (fs *blobTable) mayBeReferred(l *link, st *blobState, p *pull) bool {
	r := st.referred[p.group]
	return r.to == 0 && r.times < swarm.MaxNamed && st.have.Len() > 1 && st.parts[p.next] == nil && l.supports(featureSwarm) && fs.on(l).have[p.root].Full() &&
		fs.links.any(func(other *link) bool { return fs.fellow(other, l, st) })
}

// fellow reports whether other is as good a way to leaves as l.
func (fs *blobTable) fellow(other, l *link, st *blobState) bool {
	return other != l && other.ready && other.info.Class >= l.info.Class && !fs.on(other).idle && fs.on(other).stalls == 0 &&
		!fs.on(other).said[st.desc.Root].Held && fs.usable(other, st)
}

// usable reports whether leaves of a blob may come over a link.
func (fs *blobTable) usable(l *link, st *blobState) bool {
	return fs.takes(l, st) && !st.shuns(l.peer.id, fs.env.now)
}

// shuns reports whether a node has lately given a false part of the blob.
func (st *blobState) shuns(id identity.NodeID, now Time) bool {
	return slices.ContainsFunc(st.liars, func(x liar) bool { return x.id == id && now < x.at.Add(shunFor) })
}

// refer answers a BLOBWANT with other takers, if it allows that and there are some.
func (fs *blobTable) refer(l *link, st *blobState, f blobWantFrame) bool {
	if !st.have.Full() {
		return false
	}
	group := st.desc.Geometry().GroupOf(f.First)
	if f.Else {
		if others := st.given.Refer(group, nameOf(l)); others != nil {
			l.send(blobElseFrame{f.Pull, others})
			return true
		}
	}
	st.given.Note(group, nameOf(l))
	return false
}

func (fs *blobTable) receivedElse(l *link, f blobElseFrame) {
	p := fs.on(l).pull(f.Pull)
	if p == nil {
		return
	}
	st := fs.byRoot[p.root]
	fs.endPull(l, p)
	fs.pullAnew()
	if !p.refers { // it would be asked again and again
		l.blame(DropUnexpected)
		delete(fs.on(l).have, p.root)
		return
	}
	r := referral{at: fs.env.now, times: st.referred[p.group].times + 1}
	for other := range fs.links.all() {
		if !fs.fellow(other, l, st) {
			continue
		}
		if there := fs.on(other).have[p.root]; there != nil && there.Has(p.next) {
			r.to = other.id
			break
		}
		if slices.Contains(f.Takers, nameOf(other)) {
			r.to = other.id
		}
	}
	st.referred[p.group] = r
	fs.next = min(fs.next, fs.env.now.Add(fellowWait[cla.LAN]))
}

// leftToFellow reports whether a group is not to be asked of l, which has the whole blob.
func (fs *blobTable) leftToFellow(l *link, st *blobState, group int) bool {
	to := st.referred[group].to
	return to != l.id && fs.links.get(to) != nil
}

// review ends the referrals that have served, and those that were waited for in vain.
func (fs *blobTable) review(st *blobState) {
	for _, group := range slices.Sorted(maps.Keys(st.referred)) {
		r := st.referred[group]
		first, end := st.desc.Geometry().GroupRange(group)
		l := fs.links.get(r.to)
		if st.have.NextMissing(first) >= end {
			delete(st.referred, group)
		} else if l != nil {
			due := max(r.at, fs.on(l).news).Add(fellowWait[l.info.Class])
			if fs.on(l).idle = fs.on(l).idle || fs.env.now >= due; fs.on(l).idle || fs.on(l).said[st.desc.Root].Held || !fs.usable(l, st) {
				st.referred[group] = referral{times: swarm.MaxNamed}
			} else {
				fs.next = min(fs.next, due)
			}
		}
	}
}

// failed takes a part that the store has refused. A false one is held against the
// neighbour it came from, if that is known.
func (fs *blobTable) failed(st *blobState, from *peer, err error) {
	fs.pauseFor(st, err)
	if from == nil || !errors.Is(err, ErrVerify) {
		return
	}
	i := slices.IndexFunc(st.liars, func(x liar) bool { return x.id == from.id })
	switch {
	case i >= 0 && fs.env.now < st.liars[i].at.Add(shunFor):
		return // it was on its way with the first
	case i >= 0:
		st.liars[i].at = fs.env.now
	default:
		st.liars = append(st.liars[max(0, len(st.liars)+1-maxLinks):], liar{from.id, fs.env.now})
	}
	fs.next = min(fs.next, fs.env.now.Add(tellLAN))
	fs.env.event(FalsePart{Root: st.desc.Root, Peer: from.id})
	l := fs.links.linkTo(from.id)
	if l == nil {
		fs.env.drop(DropLeaf)
		return
	}
	l.blame(DropLeaf)
	for _, p := range slices.Clone(fs.on(l).pulls) {
		if p.root == st.desc.Root {
			fs.stop(l, p)
			fs.endPull(l, p)
		}
	}
	for _, leaf := range slices.Sorted(maps.Keys(st.parts)) {
		if part := st.parts[leaf]; part.from == l.id {
			fs.env.free(part.token)
			delete(st.parts, leaf)
			fs.parts--
		}
	}
}

// stop asks a neighbour to send no more of a run. What is on its way still comes.
func (fs *blobTable) stop(l *link, p *pull) {
	if !p.stopped && l.supports(featureSwarm) {
		l.send(blobStopFrame{p.id})
	}
	p.stopped = true
}

func (fs *blobTable) receivedStop(l *link, f blobStopFrame) {
	if slices.ContainsFunc(fs.on(l).serves, func(x *serve) bool { return x.id == f.Pull }) {
		fs.leafUnsent(l, f.Pull)
	}
}

// A FalsePart is an Event: a neighbour gave a leaf or a proof that does not fit its blob.
type FalsePart struct {
	Root blob.Root
	Peer identity.NodeID
}

func (FalsePart) event() {}
