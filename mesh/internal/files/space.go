package files

import (
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/steer"
)

const (
	groupBytes  = blob.GroupLeaves * blob.LeafSize
	reviewEvery = 5 * time.Second // between two reviews of a file that waits for space
)

// A Space says how many more bytes of leaves a store would take. A value is negative if its
// limit is exceeded already.
type Space struct {
	Disk  int64 // by the free space of the disk
	Quota int64 // by the configured limit
}

// A Shortage is the space that a node lacks to complete a file. It is zero if the file does
// not wait for space.
type Shortage struct {
	Bytes uint64
	Quota bool // a configured limit is reached, whereas the disk may have space
}

// Differs reports whether a change from s to o is worth telling another node: the cause is
// another, or the size differs by more than a quarter.
func (s Shortage) Differs(o Shortage) bool {
	return s.Quota != o.Quota || max(s.Bytes, o.Bytes)-min(s.Bytes, o.Bytes) > min(s.Bytes, o.Bytes)/4
}

// A PeerShortage is a neighbour's Shortage.
type PeerShortage struct {
	Peer identity.NodeID
	Shortage
}

// SetSpace records the store's free space. A file that the store has refused is not requested
// again before all of it fits, so that no link carries leaves in vain.
func (fs *Table) SetSpace(s Space) {
	fs.space = &s
	for _, st := range fs.order {
		if !st.refused {
			continue
		}
		waited := st.shortage.Bytes > 0
		fs.reviewSpace(st)
		if waited && !st.refused {
			st.paused, fs.next = fs.env.Now, fs.env.Now
		}
	}
}

// AwaitsSpace reports whether the store has refused a file that is still incomplete.
func (fs *Table) AwaitsSpace() bool {
	for _, st := range fs.order {
		if st.refused {
			return true
		}
	}
	return false
}

// missingBytes is the size of the leaves that are not on disk.
func (st *file) missingBytes() int64 { return int64(st.desc.Length - st.storedBytes()) }

// storeShortage returns what the store lacks for a file, as last measured.
func (fs *Table) storeShortage(st *file) Shortage {
	if !st.refused || fs.space == nil {
		return Shortage{}
	}
	lack := st.missingBytes() - min(fs.space.Disk, fs.space.Quota)
	if lack <= 0 {
		return Shortage{}
	}
	return Shortage{Bytes: uint64(lack), Quota: fs.space.Quota < fs.space.Disk}
}

// quotaShortage returns what the agent's quota lacks for a file.
func (fs *Table) quotaShortage(st *file) Shortage {
	free := fs.env.Limits.BlobBytes - fs.used
	if st.own || free >= st.missingBytes() {
		return Shortage{}
	}
	return Shortage{Bytes: uint64(st.missingBytes() - free), Quota: true}
}

// shortage returns the space for want of which the download of a file has stopped.
func (fs *Table) shortage(st *file) Shortage {
	quotaUsed := fs.env.Limits.BlobBytes-fs.used < groupBytes // not even one more run fits
	if !st.refused && !quotaUsed || st.dropped || st.missingBytes() == 0 || !fs.wanted(st) {
		return Shortage{}
	}
	if s := fs.storeShortage(st); s.Bytes > 0 {
		return s
	}
	if st.refused && fs.space == nil { // the store does not measure
		return Shortage{Bytes: uint64(st.missingBytes())}
	}
	if quotaUsed {
		return fs.quotaShortage(st)
	}
	return Shortage{}
}

// reviewSpace tells the node and the file's sources when its shortage has changed.
func (fs *Table) reviewSpace(st *file) {
	now := fs.shortage(st)
	if now.Bytes > 0 {
		fs.next = min(fs.next, fs.env.Now.Add(reviewEvery))
	} else if fs.space != nil {
		st.refused = false
	}
	if !st.shortage.Differs(now) {
		return
	}
	st.shortage = now
	st.meter.Stop()
	progress := step.BlobProgress{Root: st.desc.Root, Total: st.desc.Geometry().Leaves()}
	if st.have != nil {
		progress.Have = st.have.Count()
	}
	fs.env.Event(progress)
	for l := range fs.links.Ready() {
		if fs.on(l).have[st.desc.Root] != nil {
			fs.sendShortage(l, st, now)
		}
	}
}

// sendShortage tells a neighbour a file's shortage if it has changed.
func (fs *Table) sendShortage(l *link.Link, st *file, s Shortage) {
	ls, root := fs.on(l), st.desc.Root
	if !l.Supports(frame.FeatureFull) || !ls.ourShortage[root].Differs(s) {
		return
	}
	ls.ourShortage[root] = s
	l.Send(frame.BlobFull{Root: root, Bytes: s.Bytes, Quota: s.Quota})
}

func (fs *Table) receivedFull(l *link.Link, f frame.BlobFull) {
	st := fs.byRoot[f.Root]
	if st == nil || st.have == nil {
		return
	}
	fs.on(l).theirShortage[f.Root] = Shortage{Bytes: f.Bytes, Quota: f.Quota}
	st.news = true
	fs.next = min(fs.next, fs.env.Now.Add(announceFast))
}

// An Obstacle is what keeps a file from moving, as far as this node and its neighbours know.
type Obstacle struct {
	State    steer.State    // by its schedule here
	Shortage Shortage       // here
	Full     []PeerShortage // of neighbours in contact
	Damaged  bool           // the disk has lost leaves, which have not come again
	Offered  bool           // a neighbour in contact has leaves that are missing here
}

// Obstacle describes what keeps a file from moving.
func (fs *Table) Obstacle(root blob.Root) (o Obstacle) {
	st := fs.byRoot[root]
	if st == nil {
		return o
	}
	o = Obstacle{State: fs.rules[root].Rule.State, Shortage: fs.shortage(st), Damaged: st.damaged()}
	o.Offered = len(fs.sources(st)) > 0 && !st.damage.hopeless()
	for l := range fs.links.Ready() {
		if s := fs.on(l).theirShortage[root]; s.Bytes > 0 {
			o.Full = append(o.Full, PeerShortage{l.Peer.ID, s})
		}
	}
	return o
}

// TotalShortage returns the space that this node lacks to complete all the files that wait
// for its disk, and all that wait for its quota.
func (fs *Table) TotalShortage() (disk, quota uint64) {
	for _, st := range fs.order {
		s := fs.shortage(st)
		total := &disk
		if s.Quota {
			total = &quota
		}
		switch {
		case s.Bytes == 0:
		case *total == 0:
			*total = s.Bytes
		default: // the first file takes what is free
			*total += uint64(st.missingBytes())
		}
	}
	return disk, quota
}
