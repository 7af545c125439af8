package delivery

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

const (
	reviewDelay = 2 * time.Second  // from a change to its review, so that a passing wait is not reported
	reviewEvery = 10 * time.Second // while a file waits, and between two of its reports
	repairTime  = 10 * time.Second // for neighbours to offer what the sender's disk has lost
)

// FileWaits finds out why files do not move, tells the other end of each transfer, and fails
// a file that its sender cannot complete. The session's lock guards it, except for Shortages
// and HasFailed.
type FileWaits struct {
	history.Owner
	hist        *history.History
	people      *epochs.People
	epochs      *epochs.Epochs
	marks       *talk.Marks
	rules       *Rules
	screens     *screens
	undelivered *undelivered
	files       *Files
	outbox      *outbox
	early       []earlyReport           // the oldest first
	locked      func(do func())         // see Deps.Locked
	releasing   map[chat.MessageID]bool // held files whose schedule is being changed

	mu        sync.Mutex
	shortages map[chat.MessageID]chat.RemoteShortage
	failed    map[chat.MessageID]bool // incoming files that their senders have lost
}

// reviews are the files that FileWaits is to look at. There is at most one for each row.
type reviews map[chat.MessageID]*review

// A review has times by Clock.Elapsed.
type review struct {
	due      time.Duration
	earliest time.Duration // of the next report
	giveUp   time.Duration // when a damaged own file fails; 0 while it is whole or being repaired

	// Of a received file that waits for a request.
	have  int           // chunks at the last look
	moved time.Duration // since when it could have made progress
}

// Changed has a file reviewed soon, because it may have begun or ceased to wait.
func (fs *Files) Changed(id chat.MessageID) {
	due := fs.Cfg.Clock.Elapsed() + reviewDelay
	if rv := fs.reviews[id]; rv != nil {
		rv.due = min(rv.due, max(due, rv.earliest))
	} else {
		fs.reviews[id] = &review{due: due}
	}
}

// whole reports whether all leaves of a blob are on disk.
func (fs *Files) whole(root blob.Root) bool {
	have, total, err := fs.Cfg.Blobs.Progress(root)
	return err == nil && have >= total
}

// Resume has the undelivered files reviewed after a login. Incoming files are reviewed when
// the agent delivers their bundles again.
func (fw *FileWaits) Resume() {
	for _, id := range fw.files.pins.All() {
		if _, open := fw.undelivered.Ids[id]; open {
			fw.files.Changed(id)
		}
	}
}

func (fw *FileWaits) obstacle(r *history.Record) chat.Obstacle {
	if agent, ok := fw.Cfg.Agent.(chat.Inspector); ok {
		return agent.Obstacle(r.File.Root)
	}
	return chat.Obstacle{}
}

// Of returns why the file of a row does not move. complete is that of the file's view.
func (fw *FileWaits) Of(r *history.Record, complete bool) chat.FileWait {
	sender := r.By()
	if r.Out {
		sender = fw.User
	}
	switch {
	case complete && r.WrittenHere() && r.AllGot():
		return failedDownload(r)
	case r.File.Bad || complete && !r.WrittenHere():
		return chat.FileWait{}
	case r.File.LostAtSender():
		return chat.FileWait{Wait: content.Wait{Cause: content.WaitLost}, User: sender}
	case r.File.Done && !complete:
		return chat.FileWait{Wait: content.Wait{Cause: content.WaitDamaged}, User: fw.User}
	}
	o := fw.obstacle(r)
	if o.Here.Cause != content.WaitNone {
		return chat.FileWait{Wait: o.Here, User: fw.User}
	}
	if wait := fw.elsewhere(r, o); wait.Cause != content.WaitNone {
		return wait
	}
	return chat.FileWait{Wait: content.Wait{Cause: fw.requestState(r)}, User: sender}
}

// elsewhere returns what holds a file at the other end. A neighbour's word is the most recent,
// and comes even while its user is logged out.
func (fw *FileWaits) elsewhere(r *history.Record, o chat.Obstacle) chat.FileWait {
	if r.WrittenHere() && len(o.Neighbours) > 0 {
		for _, user := range fw.people.Others(r.To()) {
			for _, node := range fw.Cfg.Roster.NodesOf(user) {
				if wait, ok := o.Neighbours[node]; ok {
					return chat.FileWait{Wait: wait, User: user}
				}
			}
		}
	}
	for _, h := range r.File.Heard {
		obstacle := h.Wait.Cause != content.WaitNone && h.Wait.Cause != content.WaitRequested
		if obstacle && (!r.WrittenHere() || h.User != fw.User && !r.HasAll(h.Device)) {
			return chat.FileWait{Wait: h.Wait, User: h.User}
		}
	}
	return failedDownload(r)
}

// FullRelays returns the neighbours that lack space to carry an own file, other than its
// recipients' nodes.
func (fw *FileWaits) FullRelays(r *history.Record) map[identity.NodeID]content.Wait {
	relays := fw.obstacle(r).Neighbours
	if len(relays) == 0 {
		return nil
	}
	for _, user := range fw.people.Others(r.To()) {
		for _, node := range fw.Cfg.Roster.NodesOf(user) {
			delete(relays, node)
		}
	}
	return relays
}

// Shortages lists the space that recipients' nodes lack for this user's files, as of the
// latest reviews. It needs no lock.
func (fw *FileWaits) Shortages() []chat.RemoteShortage {
	fw.mu.Lock()
	defer fw.mu.Unlock()
	return slices.Collect(maps.Values(fw.shortages))
}

func (fw *FileWaits) noteShortage(id chat.MessageID, w chat.FileWait) {
	fw.mu.Lock()
	defer fw.mu.Unlock()
	if w.Bytes == 0 {
		delete(fw.shortages, id)
		return
	}
	fw.shortages[id] = chat.RemoteShortage{Sender: fw.User, Recipient: epochs.NameOf(fw.Cfg.Roster, w.User), Bytes: w.Bytes}
}

// HasFailed reports whether the sender of an incoming file has lost it, as of the latest
// reviews. It needs no lock.
func (fw *FileWaits) HasFailed() bool {
	fw.mu.Lock()
	defer fw.mu.Unlock()
	return len(fw.failed) > 0
}

func (fw *FileWaits) noteFailure(id chat.MessageID, failed bool) {
	fw.mu.Lock()
	defer fw.mu.Unlock()
	if failed {
		fw.failed[id] = true
	} else {
		delete(fw.failed, id)
	}
}

// Deadline returns when Review next has work, by Clock.Elapsed.
func (fw *FileWaits) Deadline() time.Duration {
	next := chat.Never
	for _, rv := range fw.files.reviews {
		next = min(next, rv.due)
	}
	return next
}

// Review looks at the files that are due.
func (fw *FileWaits) Review(ctx context.Context) {
	for id, rv := range fw.files.reviews {
		now := fw.Cfg.Clock.Elapsed()
		if now < rv.due || fw.hist.Closed() {
			continue
		}
		rv.due = now + reviewEvery
		again, err := fw.review(ctx, id, rv)
		if err != nil && !history.Quiet(err) {
			fw.Cfg.Log.Debug("chat: cannot report why a file waits", "err", err) // the next review tries again
		}
		if !again && err == nil {
			delete(fw.files.reviews, id)
			fw.noteShortage(id, chat.FileWait{})
			fw.noteFailure(id, false)
		}
	}
}

// review reports what holds a file here, and returns whether to look at it again.
func (fw *FileWaits) review(ctx context.Context, id chat.MessageID, rv *review) (again bool, err error) {
	r, err := fw.hist.Get(id)
	if err != nil || r.File == nil || r.Type != chat.TypeFile || r.Arch != nil || fw.Elapsed() >= r.Ends {
		return false, nil
	}
	if err := fw.hearEarly(ctx, r); err != nil {
		return true, err
	}
	o := fw.obstacle(r)
	if !r.WrittenHere() {
		var unrequested bool
		if o.Here.Cause == content.WaitNone {
			if unrequested, err = fw.requestIfFast(ctx, r, rv); err != nil {
				return true, err
			}
		}
		wait := fw.atRecipient(r, o)
		if wait.Cause == content.WaitNone && r.File.Told.Wait.Cause == content.WaitClient {
			return false, nil // only NoteDownload takes that report back
		}
		failed := r.File.LostAtSender() && !r.Out && !r.File.Bad && !r.File.Done
		fw.noteFailure(id, failed)
		return wait.Cause != content.WaitNone || failed || unrequested, fw.report(ctx, r, wait, rv)
	}
	releasing := fw.releaseIfRequested(r)
	var wait content.Wait
	var remote chat.FileWait
	if isNeeded(r) {
		wait, remote = o.Here, fw.elsewhere(r, o)
	}
	fw.noteShortage(id, remote)
	if err := fw.checkLoss(ctx, r, o, rv); err != nil {
		return true, err
	}
	if r.File.Lost {
		wait = content.Wait{Cause: content.WaitLost}
	} else if wait.Cause != content.WaitStopped {
		wait = content.Wait{} // damage is reported once the repair has failed
	}
	return releasing || wait.Cause != content.WaitNone || remote.Bytes > 0 || rv.giveUp > 0, fw.report(ctx, r, wait, rv)
}

func (fw *FileWaits) atRecipient(r *history.Record, o chat.Obstacle) content.Wait {
	if !r.File.Done && r.File.Requested && o.Here.Cause == content.WaitNone {
		return content.Wait{Cause: content.WaitRequested}
	}
	if !r.File.Done {
		return o.Here
	}
	if r.File.IsChanges() || fw.files.whole(r.File.Root) { // a file that was built from changes has no copy elsewhere
		return content.Wait{}
	}
	return content.Wait{Cause: content.WaitDamaged}
}

// isNeeded reports whether a recipient lacks an own file, or has lost part of it.
func isNeeded(r *history.Record) bool {
	return !r.Settled() || slices.ContainsFunc(r.File.Heard, func(h history.HeardWait) bool { return h.Wait.Cause == content.WaitDamaged })
}

// checkLoss fails an own file of which the disk has lost a part, unless a neighbour offers it
// in time. The agent goes on asking for that part, and the failure ends if it comes.
func (fw *FileWaits) checkLoss(ctx context.Context, r *history.Record, o chat.Obstacle, rv *review) error {
	now, lost := fw.Cfg.Clock.Elapsed(), r.File.Lost
	switch {
	case !isNeeded(r) || fw.files.whole(r.File.Root):
		rv.giveUp, lost = 0, false
	case r.File.IsChanges() && r.Sealed != nil && fw.files.whole(r.File.WholeRoot):
		return fw.outbox.reseal(ctx, r) // the whole file takes the place of the damaged changes
	case rv.giveUp == 0 || o.Offered:
		rv.giveUp = now + repairTime
	case now >= rv.giveUp:
		lost = true
	}
	if lost == r.File.Lost {
		return nil
	}
	r.File.Lost = lost
	if err := fw.hist.Save(ctx, r); err != nil {
		return err
	}
	fw.screens.Changed(r)
	return nil
}
