package files

import (
	"maps"

	"outrider/mesh/blob"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// findSources asks every neighbour which leaves it has of a wanted file.
func (fs *Table) findSources(st *file) {
	for l := range fs.links.Ready() {
		if st.have != nil && fs.wantedOver(l, st) {
			fs.subscribe(l, st)
		}
	}
}

func (fs *Table) subscribe(l *link.Link, st *file) {
	if !st.have.Full() {
		l.Send(frame.BlobAsk{Roots: []blob.Root{st.desc.Root}})
	}
}

// receivedBlobAsk subscribes a neighbour to files, and answers for those that have leaves here.
func (fs *Table) receivedBlobAsk(l *link.Link, f frame.BlobAsk) {
	ls := fs.on(l)
	for _, root := range f.Roots {
		if len(ls.subs) >= maxSubs { // spare copies and what is not carried here make room
			maps.DeleteFunc(ls.needs, func(r blob.Root, _ bool) bool { return fs.byRoot[r] == nil })
			maps.DeleteFunc(ls.subs, func(r blob.Root, _ bool) bool { return !ls.needs[r] })
		}
		if len(ls.subs) < maxSubs {
			ls.subs[root] = true
			if !f.Spare {
				ls.needs[root] = true
			}
		}
		if st := fs.byRoot[root]; st != nil && st.have != nil && st.have.Count() > 0 {
			delete(ls.ourSchedule, root) // a neighbour that asks again has lost its state
			fs.announce(l, st)
		}
	}
}

func (fs *Table) receivedBlobHave(l *link.Link, f frame.BlobHave) {
	ls := fs.on(l)
	st := fs.byRoot[f.Root]
	if st == nil {
		return // not carried here, or no longer
	}
	if st.desc.Length != f.Length {
		fs.contradicted(st, f.Length)
		return
	}
	b := ls.have[f.Root]
	if b == nil {
		b = blob.NewBitmap(st.desc.Geometry().Leaves())
		ls.have[f.Root] = b
	}
	before := b.Count()
	if _, _, err := b.Merge(f.Stretch); err != nil {
		l.Penalize(step.DropMalformed)
		return
	}
	if b.Count() > before {
		ls.activeAt, ls.idle = fs.env.Now, false
	}
	if !fs.allowsDownload(l, st) {
		fs.sendSchedule(l, st)
	}
	if st.shortage.Bytes > 0 {
		fs.sendShortage(l, st, st.shortage)
	}
	l.Dirty = true
}

// NextAlarm returns when the table's timer is due.
func (fs *Table) NextAlarm() step.Time { return fs.next }

// Wake announces new leaves and ends pauses and redirects, if the timer is due.
func (fs *Table) Wake() {
	if fs.env.Now < fs.next {
		return
	}
	fs.next = step.Never
	fs.expireCache()
	for _, st := range fs.order {
		fs.reviewSpace(st)
		if st.have == nil {
			if st.paused > 0 && fs.env.Now >= st.paused {
				st.paused = 0
				fs.env.Emit(step.OpenBlob{Blob: st.desc})
			} else if st.paused > 0 {
				fs.next = min(fs.next, st.paused)
			}
			continue
		}
		fs.expireRedirects(st)
		for _, x := range st.badSources {
			if due := x.at.Add(banFor); due > fs.env.Now {
				fs.next = min(fs.next, due)
			}
		}
		if st.paused > fs.env.Now {
			fs.next = min(fs.next, st.paused)
		}
		if due := st.changed.Add(st.doubt); st.asking && fs.env.Now >= due {
			st.asking = false
			fs.findSources(st)
		} else if st.asking {
			fs.next = min(fs.next, due)
		}
		if st.news {
			st.news = false
			fs.env.Event(step.BlobProgress{Root: st.desc.Root, Have: st.have.Count(), Total: st.have.Len()})
			for l := range fs.links.Ready() {
				if fs.on(l).subs[st.desc.Root] {
					fs.on(l).stale[st.desc.Root] = true
				}
			}
		}
		for l := range fs.links.Ready() {
			if fs.on(l).stale[st.desc.Root] {
				fs.announceIfDue(l, st)
			}
		}
	}
	for l := range fs.links.Ready() {
		l.Dirty = true // a pause may be over
	}
}

func (fs *Table) announceIfDue(l *link.Link, st *file) {
	ls := fs.on(l)
	gap := announceSlow
	if l.Fast() || st.have.Full() {
		gap = announceFast
	}
	if due := ls.announcedAt.Add(gap); fs.env.Now < due && ls.announcedAt > 0 && !st.have.Full() {
		fs.next = min(fs.next, due)
		return
	}
	delete(ls.stale, st.desc.Root)
	ls.announcedAt = fs.env.Now
	fs.announce(l, st)
}

// announce sends the bitmap of stored leaves. A complete file ends the subscription.
func (fs *Table) announce(l *link.Link, st *file) {
	ls := fs.on(l)
	ls.knows[st.desc.Root] = true
	if st.have.Full() {
		delete(ls.subs, st.desc.Root)
		delete(ls.needs, st.desc.Root)
	}
	fs.sendSchedule(l, st)
	if ls.ourSchedule[st.desc.Root].Held {
		return // announced once the schedule allows it
	}
	for next := 0; next < st.have.Len(); {
		var stretch []byte
		stretch, next = st.have.AppendStretch(nil, next, frame.MaxStretch)
		l.Send(frame.BlobHave{Root: st.desc.Root, Length: st.desc.Length, Stretch: stretch})
	}
}
