package files

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// An upload is a run of leaves that a neighbour has requested.
type upload struct {
	id     uint64
	root   blob.Root
	leaf   int
	end    int
	offset int
	proof  bool
}

func (fs *Table) receivedBlobWant(l *link.Link, f frame.BlobWant) {
	ls := fs.on(l)
	st := fs.byRoot[f.Root]
	if st == nil || st.have == nil || f.Count == 0 || f.First+f.Count > st.have.Len() || len(ls.uploads) >= maxUploads ||
		st.desc.Geometry().GroupOf(f.First) != st.desc.Geometry().GroupOf(f.First+f.Count-1) {
		l.Send(frame.BlobEnd{Pull: f.Pull})
		return
	}
	if was := ls.theirSchedule[f.Root]; was.Held {
		ls.theirSchedule[f.Root] = frame.Schedule{Way: was.Way}
	}
	if !fs.allowsUpload(l, st) {
		fs.sendSchedule(l, st)
		l.Send(frame.BlobEnd{Pull: f.Pull})
		return
	}
	if fs.sendRedirect(l, st, f) {
		return
	}
	at := len(ls.uploads)
	for at > 0 && st.rank().Compare(fs.byRoot[ls.uploads[at-1].root].rank()) < 0 {
		at--
	}
	ls.uploads = slices.Insert(ls.uploads, at, &upload{
		id: f.Pull, root: f.Root, leaf: f.First, end: f.First + f.Count, offset: f.Offset, proof: f.Proof,
	})
	l.Dirty = true
}

// SendLeaf sends the next proof or piece of a leaf, and reports whether there was one.
func (fs *Table) SendLeaf(l *link.Link) bool {
	ls := fs.on(l)
	piece, room := l.LeafRoom(fs.env.Now)
	for room && len(ls.uploads) > 0 {
		s := ls.uploads[0]
		st := fs.byRoot[s.root]
		if st != nil && s.proof && st.have.Has(s.leaf) {
			s.proof = false
			geo := st.desc.Geometry()
			group := geo.GroupOf(s.leaf)
			first, end := geo.GroupRange(group)
			head := frame.Append(nil, frame.Proof{Pull: s.id, Group: group})
			l.SendCounted(head, step.LoadProof{Root: s.root, Group: group}, (end-first+16)*blob.HashSize, link.Stream{Leaves: true, Num: s.id})
			return true
		}
		size := 0
		if st != nil && st.have.Has(s.leaf) {
			size = st.desc.Geometry().LeafLen(s.leaf)
		}
		if s.offset >= size {
			fs.AbortUpload(l, s.id)
			continue
		}
		end := min(s.offset+piece, size)
		head := frame.Append(nil, frame.Leaf{Pull: s.id, Leaf: s.leaf, Offset: s.offset})
		l.SendCounted(head, step.LoadLeaf{Root: s.root, Leaf: s.leaf, Offset: s.offset, End: end}, end-s.offset, link.Stream{Leaves: true, Num: s.id})
		st.downloader(l.Peer.ID).meter.Note(time.Duration(fs.env.Now), uint64(st.desc.Geometry().Offset(s.leaf))+uint64(end))
		s.offset = end
		if end == size {
			s.leaf, s.offset = s.leaf+1, 0
		}
		if s.leaf == s.end {
			ls.uploads = ls.uploads[1:]
		}
		return true
	}
	return false
}

// AbortUpload ends a run and tells the neighbour.
func (fs *Table) AbortUpload(l *link.Link, id uint64) {
	fs.on(l).uploads = slices.DeleteFunc(fs.on(l).uploads, func(s *upload) bool { return s.id == id })
	l.Send(frame.BlobEnd{Pull: id})
}

func (fs *Table) receivedStop(l *link.Link, f frame.BlobStop) {
	if slices.ContainsFunc(fs.on(l).uploads, func(x *upload) bool { return x.id == f.Pull }) {
		fs.AbortUpload(l, f.Pull)
	}
}
