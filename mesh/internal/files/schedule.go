package files

import (
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/steer"
)

// SteeringKey is the store's key of the transfer schedules.
const SteeringKey = "mesh/steering"

// StickAddr is the address in the Info of a link to a USB drive.
const StickAddr = "carry"

// Reschedule changes the transfer schedule of a file, which need not be known yet. The reply
// to req follows when the change is on disk.
func (fs *Table) Reschedule(req uint64, root blob.Root, change steer.Change, obs Observer) {
	e := fs.rules[root]
	e.Rule = change.On(e.Rule)
	fs.saveSchedule(root, e, obs, func(err error) { fs.env.Emit(step.Reply{Req: req, Err: err}) })
}

// RestoreSchedules loads the stored schedules, before any link is up.
func (fs *Table) RestoreSchedules(book steer.Book) { fs.rules = book }

// SetDaytime sets the minute of the day in UTC, and applies the schedules that open or close.
func (fs *Table) SetDaytime(minute int, obs Observer) {
	before := fs.minute
	fs.minute = minute
	for _, st := range fs.order {
		if h := fs.rules[st.desc.Root].Rule.Hours; h.Open(before) != h.Open(minute) {
			fs.applySchedule(st, obs)
		}
	}
}

// saveSchedule applies a schedule immediately, and calls done when it is on disk.
func (fs *Table) saveSchedule(root blob.Root, e steer.Entry, obs Observer, done func(error)) {
	e.Until = fs.env.Now.Add(fs.env.Limits.Ceiling).Secs()
	if err := fs.rules.Put(root, e, fs.env.Now.Secs(), func(r blob.Root) bool { return fs.byRoot[r] != nil }); err != nil {
		done(err)
		return
	}
	fs.idx.Commit(done, step.PutValue{Key: SteeringKey, Value: fs.rules.Bytes()})
	if st := fs.byRoot[root]; st != nil {
		fs.applySchedule(st, obs)
	}
}

// OverRadio reports whether a link counts as a radio, by its class or by the rate of its traffic.
func (fs *Table) OverRadio(l *link.Link) bool { return fs.medium(l) == steer.Radio }

func (fs *Table) medium(l *link.Link) steer.Medium {
	toCore := fs.env.Config.Blind || fs.links.IsCore(l.Peer.Index) // either end; it is as slow as the backhaul
	switch {
	case l.Info.Addr == StickAddr || fs.env.Config.Blind && !fs.env.Config.ReadsAll:
		return steer.Stick
	case l.Info.Class == cla.LAN && (toCore || !l.SlowAsRadio()):
		return steer.Cable
	}
	return steer.Radio
}

// allowsDownload reports whether the schedule lets leaves arrive over a link.
func (fs *Table) allowsDownload(l *link.Link, st *file) bool {
	return fs.rules[st.desc.Root].Rule.Allows(fs.medium(l), fs.minute)
}

// allowsUpload reports whether it lets them leave.
func (fs *Table) allowsUpload(l *link.Link, st *file) bool {
	return fs.allowsDownload(l, st) && fs.rules[st.desc.Root].Passed.Takes(fs.medium(l))
}

// KeptOff reports whether the file in a slot may not leave over this kind of link.
func (fs *Table) KeptOff(l *link.Link, slot uint32) bool {
	e := fs.rules[fs.bySlot[slot]]
	return !max(e.Rule.Way, e.Passed).Takes(fs.medium(l))
}

// Scheduled reports whether a file has a transfer schedule. Its bundle is then not delivered
// directly, since a USB drive must be able to find it.
func (fs *Table) Scheduled(d *blob.Descriptor) bool {
	return d != nil && fs.rules[d.Root].Rule != steer.Rule{}
}

func (fs *Table) cancelled(st *file) bool {
	return fs.rules[st.desc.Root].Rule.State == steer.Cancelled && !st.own
}

// applySchedule stops the transfers that the schedule now forbids, and resumes those that it allows.
func (fs *Table) applySchedule(st *file, obs Observer) {
	st.meter.Stop()
	st.since = fs.env.Now
	for _, slot := range st.refs {
		obs.FileRescheduled(slot, fs.Scheduled(&st.desc))
	}
	for l := range fs.links.Ready() {
		l.Dirty = true
		fs.applyScheduleOn(l, st)
	}
	switch {
	case fs.cancelled(st) && !st.dropped:
		fs.dropLeaves(st)
		st.dropped = true
	case !fs.cancelled(st) && st.dropped:
		st.dropped = false
		fs.env.Emit(step.OpenBlob{Blob: st.desc})
	}
	obs.ScheduleApplied()
}

func (fs *Table) applyScheduleOn(l *link.Link, st *file) {
	root := st.desc.Root
	held := fs.on(l).ourSchedule[root].Held
	if held || fs.on(l).have[root] != nil || fs.on(l).subs[root] || fs.on(l).knows[root] {
		fs.sendSchedule(l, st)
	}
	for _, p := range fs.on(l).pulls {
		if p.root == root && !fs.allowsDownload(l, st) {
			fs.stop(l, p)
		}
	}
	for _, x := range slices.Clone(fs.on(l).uploads) {
		if x.root == root && !fs.allowsUpload(l, st) {
			fs.AbortUpload(l, x.id)
			st.downloader(l.Peer.ID).meter.Stop()
		}
	}
	if held && fs.allowsUpload(l, st) && st.verified() {
		fs.announce(l, st)
	}
}

// followMedium applies the schedules again when traffic has changed whether a link counts as a radio.
func (fs *Table) followMedium(l *link.Link) {
	ls := fs.on(l)
	if ls.slowAsRadio == l.SlowAsRadio() {
		return
	}
	ls.slowAsRadio = l.SlowAsRadio()
	for _, st := range fs.order {
		if e := fs.rules[st.desc.Root]; max(e.Rule.Way, e.Passed) == steer.NotOverRadio {
			fs.applyScheduleOn(l, st)
		}
	}
}

// sendSchedule tells a neighbour a file's schedule if it has changed.
func (fs *Table) sendSchedule(l *link.Link, st *file) {
	root := st.desc.Root
	e := fs.rules[root]
	now := frame.Schedule{Way: e.Passed, Held: !fs.allowsUpload(l, st)}
	if st.own { // only the author's restriction is passed on
		now.Way = e.Rule.Way
	}
	if now == fs.on(l).ourSchedule[root] {
		return
	}
	fs.on(l).ourSchedule[root] = now
	if l.Supports(frame.FeatureSwarm) {
		l.Send(frame.BlobRule{Root: root, Schedule: now})
	}
}

// stateOwnSchedules tells a new neighbour on a cable the schedules of this node's files, even those that
// allow everything. It may have inherited a restriction that was lifted since, and earlier releases do not ask.
func (fs *Table) stateOwnSchedules(l *link.Link) {
	if fs.medium(l) != steer.Cable || fs.links.IsCore(l.Peer.Index) || !l.Supports(frame.FeatureSwarm) {
		return
	}
	for _, st := range fs.order {
		if !st.own || len(st.refs) == 0 {
			continue
		}
		root := st.desc.Root
		fs.on(l).knows[root] = true // so that it hears of later changes
		fs.sendSchedule(l, st)
		if fs.on(l).ourSchedule[root] == (frame.Schedule{}) {
			l.Send(frame.BlobRule{Root: root})
		}
	}
}

func (fs *Table) receivedRule(l *link.Link, f frame.BlobRule, obs Observer) {
	st := fs.byRoot[f.Root]
	if st == nil {
		return
	}
	fs.on(l).theirSchedule[f.Root] = f.Schedule
	if f.Held {
		delete(fs.on(l).have, f.Root)
		fs.next = min(fs.next, fs.env.Now.Add(announceFast))
	}
	fs.followRestriction(l, f.Root, obs)
}

// restrictedBy reports whether a file's link restriction was inherited from this neighbour.
func (fs *Table) restrictedBy(l *link.Link, st *file) bool {
	e := fs.rules[st.desc.Root]
	return e.Passed != steer.AnyWay && e.By == nameOf(l) && l.Supports(frame.FeatureSwarm)
}

// followRestriction loosens an inherited link restriction if the neighbour that sent it has.
func (fs *Table) followRestriction(l *link.Link, root blob.Root, obs Observer) {
	st, e := fs.byRoot[root], fs.rules[root]
	way := fs.on(l).theirSchedule[root].Way
	if st != nil && fs.restrictedBy(l, st) && way < e.Passed {
		e.Passed = way
		fs.saveSchedule(root, e, obs, func(error) {})
	}
}

// inheritSchedule adopts the link restriction of the neighbour that sends the first leaf.
// Later sources are ignored, or any of them could block the file.
func (fs *Table) inheritSchedule(l *link.Link, st *file, obs Observer) {
	e := fs.rules[st.desc.Root]
	if way := fs.on(l).theirSchedule[st.desc.Root].Way; way > e.Passed && !st.own {
		e.Passed, e.By = way, nameOf(l)
		fs.saveSchedule(st.desc.Root, e, obs, func(error) {})
	}
}
