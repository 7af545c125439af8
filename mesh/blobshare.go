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

// A node with a whole file sends each group only once if the downloaders can share it. It
// answers a BLOBWANT with BLOBELSE, which names those who have fetched the group. A downloader
// that has no link to any of them asks again, and is served unless there is a new name.

// shunFor is how long a neighbour that sent corrupt data is not asked for that file.
const shunFor = time.Hour

// fellowWait is how long the target of a redirect may make no progress.
var fellowWait = map[cla.Class]time.Duration{cla.LAN: 5 * time.Second, cla.WiFi: 30 * time.Second, cla.Radio: 2 * time.Minute}

// A referral names the link to download a group from, or any link if to is 0.
type referral struct {
	to    LinkID
	at    Time
	times int // redirects so far; at swarm.MaxNamed no more are accepted
}

// A liar is a neighbour that sent a corrupt leaf or proof.
type liar struct {
	id identity.NodeID
	at Time
}

func nameOf(l *link) swarm.Name { return swarm.Name(l.peer.id[:]) }

// acceptsRedirect reports whether a request to l should allow BLOBELSE as its answer.
func (fs *blobTable) acceptsRedirect(l *link, st *blobState, p *pull) bool {
	r := st.referred[p.group]
	return r.to == 0 && r.times < swarm.MaxNamed && st.have.Len() > 1 && st.parts[p.next] == nil && l.supports(featureSwarm) && fs.on(l).have[p.root].Full() &&
		fs.links.any(func(other *link) bool { return fs.isAlternative(other, l, st) })
}

// isAlternative reports whether other is at least as good a source as l.
func (fs *blobTable) isAlternative(other, l *link, st *blobState) bool {
	return other != l && other.ready && other.info.Class >= l.info.Class && !fs.on(other).idle && fs.on(other).stalls == 0 &&
		!fs.on(other).theirSchedule[st.desc.Root].Held && fs.mayDownload(other, st)
}

// mayDownload reports whether the schedule allows the link and its neighbour is not banned.
func (fs *blobTable) mayDownload(l *link, st *blobState) bool {
	return fs.allowsDownload(l, st) && !st.bans(l.peer.id, fs.env.now)
}

// bans reports whether a node has recently sent corrupt data for the file.
func (st *blobState) bans(id identity.NodeID, now Time) bool {
	return slices.ContainsFunc(st.badSources, func(x liar) bool { return x.id == id && now < x.at.Add(shunFor) })
}

// sendRedirect answers a BLOBWANT with other downloaders, if it allows that and there are any.
func (fs *blobTable) sendRedirect(l *link, st *blobState, f blobWantFrame) bool {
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
	fs.retryAll()
	if !p.refers { // it would be asked again and again
		l.penalize(DropUnexpected)
		delete(fs.on(l).have, p.root)
		return
	}
	r := referral{at: fs.env.now, times: st.referred[p.group].times + 1}
	for other := range fs.links.all() {
		if !fs.isAlternative(other, l, st) {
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

// redirectedFrom reports whether a group is to come from another link than l.
func (fs *blobTable) redirectedFrom(l *link, st *blobState, group int) bool {
	to := st.referred[group].to
	return to != l.id && fs.links.get(to) != nil
}

// expireRedirects ends the redirects that have succeeded or timed out.
func (fs *blobTable) expireRedirects(st *blobState) {
	for _, group := range slices.Sorted(maps.Keys(st.referred)) {
		r := st.referred[group]
		first, end := st.desc.Geometry().GroupRange(group)
		l := fs.links.get(r.to)
		if st.have.NextMissing(first) >= end {
			delete(st.referred, group)
		} else if l != nil {
			due := max(r.at, fs.on(l).activeAt).Add(fellowWait[l.info.Class])
			if fs.on(l).idle = fs.on(l).idle || fs.env.now >= due; fs.on(l).idle || fs.on(l).theirSchedule[st.desc.Root].Held || !fs.mayDownload(l, st) {
				st.referred[group] = referral{times: swarm.MaxNamed}
			} else {
				fs.next = min(fs.next, due)
			}
		}
	}
}

// writeFailed handles a leaf or proof that the store rejected. If it was corrupt, its sender
// is banned.
func (fs *blobTable) writeFailed(st *blobState, from *peer, err error) {
	fs.pauseFor(st, err)
	if from == nil || !errors.Is(err, ErrVerify) {
		return
	}
	i := slices.IndexFunc(st.badSources, func(x liar) bool { return x.id == from.id })
	switch {
	case i >= 0 && fs.env.now < st.badSources[i].at.Add(shunFor):
		return // it was on its way with the first
	case i >= 0:
		st.badSources[i].at = fs.env.now
	default:
		st.badSources = append(st.badSources[max(0, len(st.badSources)+1-maxLinks):], liar{from.id, fs.env.now})
	}
	fs.next = min(fs.next, fs.env.now.Add(tellLAN))
	fs.env.event(FalsePart{Root: st.desc.Root, Peer: from.id})
	l := fs.links.to(from.id)
	if l == nil {
		fs.env.drop(DropLeaf)
		return
	}
	l.penalize(DropLeaf)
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

// stop cancels a run. Pieces in flight still arrive.
func (fs *blobTable) stop(l *link, p *pull) {
	if !p.stopped && l.supports(featureSwarm) {
		l.send(blobStopFrame{p.id})
	}
	p.stopped = true
}

func (fs *blobTable) receivedStop(l *link, f blobStopFrame) {
	if slices.ContainsFunc(fs.on(l).uploads, func(x *serve) bool { return x.id == f.Pull }) {
		fs.abortUpload(l, f.Pull)
	}
}

// A FalsePart reports that a neighbour sent a leaf or proof that failed verification.
type FalsePart struct {
	Root blob.Root
	Peer identity.NodeID
}

func (FalsePart) event() {}
