package files

import (
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/swarm"
)

// A node with a whole file sends each group only once if the downloaders can share it. It
// answers a BLOBWANT with BLOBELSE, which names those who have fetched the group. A downloader
// that has no link to any of them asks again, and is served unless there is a new name.

// banFor is how long a neighbour that sent corrupt data is not asked for that file.
const banFor = time.Hour

// A redirect names the link to download a group from, or any link if to is 0.
type redirect struct {
	to    step.LinkID
	at    step.Time
	times int // redirects so far; at swarm.MaxNamed no more are accepted
}

// A badSource is a neighbour that sent a corrupt leaf or proof.
type badSource struct {
	id identity.NodeID
	at step.Time
}

func nameOf(l *link.Link) swarm.Name { return swarm.Name(l.Peer.ID[:]) }

// acceptsRedirect reports whether a request to l should allow BLOBELSE as its answer.
func (fs *Table) acceptsRedirect(l *link.Link, st *file, p *pull) bool {
	r := st.referred[p.group]
	return r.to == 0 && r.times < swarm.MaxNamed && st.have.Len() > 1 && st.parts[p.next] == nil &&
		l.Supports(frame.FeatureSwarm) && fs.on(l).have[p.root].Full() &&
		fs.links.Any(func(other *link.Link) bool { return fs.isAlternative(other, l, st) })
}

// isAlternative reports whether other is at least as good a source as l.
func (fs *Table) isAlternative(other, l *link.Link, st *file) bool {
	return other != l && other.Ready && other.Info.Class >= l.Info.Class && !fs.on(other).idle && fs.on(other).stalls == 0 &&
		!fs.on(other).theirSchedule[st.desc.Root].Held && fs.mayDownload(other, st)
}

// mayDownload reports whether the schedule allows the link and its neighbour is not banned.
func (fs *Table) mayDownload(l *link.Link, st *file) bool {
	return fs.allowsDownload(l, st) && !st.bans(l.Peer.ID, fs.env.Now)
}

// bans reports whether a node has recently sent corrupt data for the file.
func (st *file) bans(id identity.NodeID, now step.Time) bool {
	return slices.ContainsFunc(st.badSources, func(x badSource) bool { return x.id == id && now < x.at.Add(banFor) })
}

// sendRedirect answers a BLOBWANT with other downloaders, if it allows that and there are any.
func (fs *Table) sendRedirect(l *link.Link, st *file, f frame.BlobWant) bool {
	if !st.have.Full() {
		return false
	}
	group := st.desc.Geometry().GroupOf(f.First)
	if f.Else {
		if others := st.given.Refer(group, nameOf(l)); others != nil {
			l.Send(frame.BlobElse{Pull: f.Pull, Takers: others})
			return true
		}
	}
	st.given.Note(group, nameOf(l))
	return false
}

func (fs *Table) receivedElse(l *link.Link, f frame.BlobElse) {
	p := fs.on(l).pull(f.Pull)
	if p == nil {
		return
	}
	st := fs.byRoot[p.root]
	fs.endPull(l, p)
	fs.retryAll()
	if !p.refers { // it would be asked again and again
		l.Penalize(step.DropUnexpected)
		delete(fs.on(l).have, p.root)
		return
	}
	r := redirect{at: fs.env.Now, times: st.referred[p.group].times + 1}
	for other := range fs.links.All() {
		if !fs.isAlternative(other, l, st) {
			continue
		}
		if there := fs.on(other).have[p.root]; there != nil && there.Has(p.next) {
			r.to = other.ID
			break
		}
		if slices.Contains(f.Takers, nameOf(other)) {
			r.to = other.ID
		}
	}
	st.referred[p.group] = r
	fs.next = min(fs.next, fs.env.Now.Add(link.MinRedirect))
}

// redirectedFrom reports whether a group is to come from another link than l.
func (fs *Table) redirectedFrom(l *link.Link, st *file, group int) bool {
	to := st.referred[group].to
	return to != l.ID && fs.links.Get(to) != nil
}

// expireRedirects ends the redirects that have succeeded or timed out.
func (fs *Table) expireRedirects(st *file) {
	for _, group := range slices.Sorted(maps.Keys(st.referred)) {
		r := st.referred[group]
		first, end := st.desc.Geometry().GroupRange(group)
		l := fs.links.Get(r.to)
		if st.have.NextMissing(first) >= end {
			delete(st.referred, group)
		} else if l != nil {
			due := max(r.at, fs.on(l).activeAt).Add(l.Timing.Redirect)
			fs.on(l).idle = fs.on(l).idle || fs.env.Now >= due
			if fs.on(l).idle ||
				fs.on(l).theirSchedule[st.desc.Root].Held || !fs.mayDownload(l, st) {
				st.referred[group] = redirect{times: swarm.MaxNamed}
			} else {
				fs.next = min(fs.next, due)
			}
		}
	}
}

// writeFailed handles a leaf or proof that the store rejected. If it was corrupt, its sender
// is banned.
func (fs *Table) writeFailed(st *file, from *link.Peer, err error) {
	fs.pauseFor(st, err)
	if from == nil || !errors.Is(err, step.ErrVerify) {
		return
	}
	i := slices.IndexFunc(st.badSources, func(x badSource) bool { return x.id == from.ID })
	switch {
	case i >= 0 && fs.env.Now < st.badSources[i].at.Add(banFor):
		return // it was on its way with the first
	case i >= 0:
		st.badSources[i].at = fs.env.Now
	default:
		st.badSources = append(st.badSources[max(0, len(st.badSources)+1-link.Max):], badSource{from.ID, fs.env.Now})
	}
	fs.next = min(fs.next, fs.env.Now.Add(announceFast))
	fs.env.Event(step.FalsePart{Root: st.desc.Root, Peer: from.ID})
	l := fs.links.To(from.ID)
	if l == nil {
		fs.env.Drop(step.DropLeaf)
		return
	}
	l.Penalize(step.DropLeaf)
	for _, p := range slices.Clone(fs.on(l).pulls) {
		if p.root == st.desc.Root {
			fs.stop(l, p)
			fs.endPull(l, p)
		}
	}
	for _, leaf := range slices.Sorted(maps.Keys(st.parts)) {
		if part := st.parts[leaf]; part.from == l.ID {
			fs.env.Free(part.token)
			delete(st.parts, leaf)
			fs.parts--
		}
	}
}

// stop cancels a run. Pieces in flight still arrive.
func (fs *Table) stop(l *link.Link, p *pull) {
	if !p.stopped && l.Supports(frame.FeatureSwarm) {
		l.Send(frame.BlobStop{Pull: p.id})
	}
	p.stopped = true
}
