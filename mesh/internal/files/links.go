package files

import (
	"maps"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// linkState is the file exchange with one neighbour.
type linkState struct {
	have          map[blob.Root]*blob.Bitmap   // leaves that the neighbour has announced
	subs          map[blob.Root]bool           // roots that it has subscribed to
	needs         map[blob.Root]bool           // of these, the ones that are not for spare copies
	stale         map[blob.Root]bool           // of these, the ones with unannounced leaves
	knows         map[blob.Root]bool           // roots that were announced to it
	ourSchedule   map[blob.Root]frame.Schedule // as last sent
	theirSchedule map[blob.Root]frame.Schedule // as last received
	ourShortage   map[blob.Root]Shortage       // as last sent
	theirShortage map[blob.Root]Shortage       // as last received
	activeAt      step.Time                    // when it last gained or sent leaves
	idle          bool                         // a redirect to it has timed out since
	slowAsRadio   bool                         // as the schedules were last applied
	announcedAt   step.Time
	pulls         []*pull
	moved         step.Time // when the pulls began or last made progress
	stalls        int       // timeouts since then
	arrivals      arrivals
	uploads       []*upload
	early         earlyUpload
	nextID        uint64
	spare         []blob.Root // asked for as spare copies
}

func (b *linkState) forget(root blob.Root) {
	delete(b.have, root)
	delete(b.stale, root)
	delete(b.knows, root)
	delete(b.ourSchedule, root)
	delete(b.theirSchedule, root)
	delete(b.ourShortage, root)
	delete(b.theirShortage, root)
	b.spare = slices.DeleteFunc(b.spare, func(r blob.Root) bool { return r == root })
	b.pulls = slices.DeleteFunc(b.pulls, func(p *pull) bool { return p.root == root })
}

func (b *linkState) pull(id uint64) *pull {
	for _, p := range b.pulls {
		if p.id == id {
			return p
		}
	}
	return nil
}

func (fs *Table) on(l *link.Link) *linkState { return fs.perLink[l.Slot] }

// LinkUp creates the state of a new link.
func (fs *Table) LinkUp(l *link.Link) {
	fs.perLink[l.Slot] = &linkState{
		have: map[blob.Root]*blob.Bitmap{}, subs: map[blob.Root]bool{}, needs: map[blob.Root]bool{}, stale: map[blob.Root]bool{},
		knows: map[blob.Root]bool{}, ourSchedule: map[blob.Root]frame.Schedule{}, theirSchedule: map[blob.Root]frame.Schedule{},
		ourShortage: map[blob.Root]Shortage{}, theirShortage: map[blob.Root]Shortage{},
	}
}

// LinkReady asks a new neighbour which leaves it has of the incomplete files. It also asks for
// the files that the neighbour has restricted: the answer shows whether that still holds.
func (fs *Table) LinkReady(l *link.Link) {
	var f frame.BlobAsk
	for _, st := range fs.order {
		lacking := st.have != nil && !st.have.Full() && fs.wantedOver(l, st)
		if !lacking && !fs.restrictedBy(l, st) {
			continue
		}
		f.Roots = append(f.Roots, st.desc.Root)
		if len(f.Roots) == frame.MaxRoots {
			l.Send(f)
			f.Roots = nil
		}
	}
	if len(f.Roots) > 0 {
		l.Send(f)
	}
	fs.stateOwnSchedules(l)
	fs.askSpare(l, fs.order...)
}

// LinkDown ends a link's downloads. Partly received leaves are kept, up to maxLeafParts.
func (fs *Table) LinkDown(l *link.Link) {
	for _, p := range fs.on(l).pulls {
		if st := fs.byRoot[p.root]; st != nil && st.busy[p.group] == l.ID {
			delete(st.busy, p.group)
			st.meter.Stop()
		}
	}
	for _, st := range fs.order {
		if t := st.findDownloader(l.Peer.ID); t != nil {
			t.meter.Stop()
		}
	}
	fs.perLink[l.Slot] = nil
	fs.retryAll()
	fs.forgetInviter(l)
	for _, st := range fs.order {
		for _, leaf := range slices.Sorted(maps.Keys(st.parts)) {
			if fs.parts <= maxLeafParts {
				return
			}
			if fs.links.Get(st.parts[leaf].from) != nil {
				continue
			}
			fs.env.Free(st.parts[leaf].token)
			delete(st.parts, leaf)
			fs.parts--
		}
	}
}

// Handle processes a frame of the file exchange, and reports whether it was one.
func (fs *Table) Handle(l *link.Link, f frame.Frame, t step.Token, obs Observer) bool {
	switch f := f.(type) {
	case frame.BlobAsk:
		fs.receivedBlobAsk(l, f)
	case frame.BlobHave:
		fs.receivedBlobHave(l, f)
		fs.followRestriction(l, f.Root, obs) // a BLOBRULE, if there is one, comes first
	case frame.BlobWant:
		fs.receivedBlobWant(l, f)
	case frame.BlobEnd:
		fs.receivedBlobEnd(l, f)
	case frame.BlobElse:
		fs.receivedElse(l, f)
	case frame.BlobStop:
		fs.receivedStop(l, f)
	case frame.BlobRule:
		fs.receivedRule(l, f, obs)
	case frame.BlobFull:
		fs.receivedFull(l, f)
	case frame.EarlyWant:
		fs.receivedEarlyWant(l, f)
	case frame.Early, frame.EarlyEnd: // the shell has taken them
	case frame.Proof:
		fs.receivedProof(l, f, t)
	case frame.Leaf:
		fs.receivedLeaf(l, f, t, obs)
	default:
		return false
	}
	return true
}
