package commit

import (
	"context"
	"errors"
	"fmt"

	"outrider/node/chat/internal/chat"
)

// A commitPath is the way in which a commit of the vault reaches the disk.
type commitPath int

const (
	byLog        commitPath = iota // an entry in the store's journal
	byQueue                        // no journal: the store's sync writes the files, in order with its own changes
	byCheckpoint                   // full disk: the next checkpoint writes the files, and the session's writes fail until then
)

var (
	errUnwritable = errors.New("chat: the user's vault cannot be written: check the disk, and log in again")
	errDeferred   = fmt.Errorf("chat: free some space, so that the user's keys can be saved: %w", chat.ErrFull)
)

// commitToFiles writes the staged changes at once. It is for the time before startLog.
func (v *loggedVault) commitToFiles() error {
	switch {
	case len(v.staged) > 0:
		return v.rewrite(false)
	case v.stale:
		return nil
	}
	return v.files.Commit() // which may have pages to repair
}

// commit commits the staged changes without waiting for the disk.
func (v *loggedVault) commit(erasing bool) (path commitPath, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.faulty || v.caughtUp < v.deferred:
		err = errDeferred
	case v.head != nil:
		path, err = byLog, v.appendEntry(erasing)
	default:
		path, err = byQueue, v.queueStaged()
	}
	if errors.Is(err, chat.ErrFull) { // the files may still have room
		v.deferStaged()
		return byCheckpoint, nil
	}
	return path, err
}

func (v *loggedVault) acceptStaged() {
	for id, value := range v.staged {
		v.logged.set(id, value)
	}
	clear(v.staged)
}

// appendEntry moves the staged changes to the log. The caller holds mu.
func (v *loggedVault) appendEntry(erasing bool) error {
	var entries []chat.Op
	for _, part := range v.staged.split(maxEntryChanges) {
		name := entryName(v.user, v.next+uint64(len(entries)))
		entries = append(entries, chat.PutKV{Bucket: BucketLog, Key: name, Value: part.seal(v.head.key, name)})
	}
	if err := v.store.Stage(context.Background(), entries...); err != nil {
		return err
	}
	wasShort := v.next-v.head.first < maxEntries
	v.next += uint64(len(entries))
	v.acceptStaged()
	switch {
	case wasShort && v.next-v.head.first >= maxEntries:
		v.dueIn(0)
	case erasing:
		v.dueIn(checkpointRetry) // in case the section's own checkpoint fails
	default:
		v.dueIn(checkpointAfter)
	}
	return nil
}

// queueStaged orders a write of the files among the store's changes, and begins a log with it if
// the store has a journal by now. The caller holds mu.
func (v *loggedVault) queueStaged() error {
	if err := v.probeStore(); err != nil { // a write that fails would block the store's later changes
		return err
	}
	var head *logHead
	if v.store.Journaling() {
		head = v.newHead()
	}
	v.acceptStaged()
	number := v.enqueue(head)
	if err := v.store.StageCall(func() error { return v.queue.write(number) }); err != nil {
		return err
	}
	if v.stale {
		v.discardEntries(v.next)
	}
	v.head, v.stale = head, false
	return nil
}

// enqueue queues the accepted changes, which include those of a recovered log, and replaces that
// log's head. The caller holds mu.
func (v *loggedVault) enqueue(head *logHead) (number uint64) {
	v.logged.set(headID, head.encode())
	number = v.queue.add(v.logged)
	v.logged = changes{}
	return number
}

// deferStaged leaves the staged changes to the next checkpoint. The caller holds mu.
func (v *loggedVault) deferStaged() {
	v.acceptStaged()
	if v.head == nil {
		v.enqueue(nil)
	}
	v.deferred++
}

// behind returns an error until the files have all deferred commits. Nothing that may depend on
// them, such as a bundle on its key's reservation, must reach the disk earlier.
func (v *loggedVault) behind() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.caughtUp == v.deferred:
		return nil
	case v.faulty:
		return errUnwritable
	}
	return errDeferred
}

// catchUp writes the deferred commits, unless the disk is still full.
func (v *loggedVault) catchUp() {
	if v.behind() != nil && !v.storeIsFull() {
		_ = v.checkpoint() // the next write reports that the vault is still behind
	}
}
