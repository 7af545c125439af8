package commit

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

const (
	// checkpointAfter is how long a superseded secret may stay on the disk.
	checkpointAfter = 15 * time.Minute
	// checkpointRetry is the pause after a checkpoint that failed.
	checkpointRetry = time.Minute
	// maxEntries is the length of the log at which a checkpoint is due earlier.
	maxEntries = 1024
	// maxEntryChanges fit in one value of the store. A larger commit has several entries.
	maxEntryChanges = 512
)

// A loggedVault commits by appending an encrypted entry to a log in the store, so that secrets
// share the sync of their rows. The log's key is itself a secret in the vault's files. A
// checkpoint writes the changes to the files and replaces that key, which erases the log.
// While the store has no journal there is no log either, and commits go through a fileQueue.
//
// Checkpoints and Get may run concurrently with the other methods.
type loggedVault struct {
	store  stagingStore
	user   identity.UserID
	files  chat.Vault
	queue  *fileQueue // older than folding
	log    *slog.Logger
	lost   bool // the store has lost entries, or may have
	faulty bool // the files could not be written at the login, although the disk had room

	writing chan struct{} // holds a token while the files are written; taken before mu

	mu      sync.Mutex
	staged  changes   // not committed
	logged  changes   // committed since the last checkpoint began
	folding changes   // those of an unfinished checkpoint, or nil
	head    *logHead  // as the files will have it after that checkpoint; nil: commits go to the queue
	stale   bool      // head is nil, but the files may have one
	next    uint64    // number of the next entry
	due     time.Time // of the next checkpoint; zero if there is nothing to write
	closed  bool

	deferred uint64 // commits so far that were left to a checkpoint
	caughtUp uint64 // those of them that the files have
}

// Get implements secret.Vault.
func (v *loggedVault) Get(id [16]byte) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return nil, chat.ErrLocked
	}
	for _, c := range []changes{v.staged, v.logged, v.folding} {
		switch value, ok := c[id]; {
		case value != nil:
			return bytes.Clone(value), nil
		case ok:
			return nil, secret.ErrNone
		}
	}
	return v.queue.get(id)
}

// onDisk reports whether the log or the files may hold a value of a secret.
func (v *loggedVault) onDisk(id [16]byte) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	_, logged := v.logged[id]
	_, folding := v.folding[id]
	queued := v.queue.has(id)
	value, err := v.files.Get(id)
	clear(value)
	return logged || folding || queued || !errors.Is(err, secret.ErrNone)
}

// Put implements secret.Vault.
func (v *loggedVault) Put(id [16]byte, value []byte) error {
	if len(value) > maxSecret {
		return fmt.Errorf("chat: secret of %d bytes (at most %d)", len(value), maxSecret)
	}
	return v.stage(id, append([]byte{}, value...))
}

// Shred implements secret.Vault.
func (v *loggedVault) Shred(id [16]byte) error { return v.stage(id, nil) }

func (v *loggedVault) stage(id [16]byte, value []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return chat.ErrLocked
	}
	v.staged.set(id, value)
	return nil
}

// writeQueued returns when the commits queued so far are in the files.
func (v *loggedVault) writeQueued() error {
	number, waiting := v.queue.last()
	if !waiting {
		return nil
	}
	if err := v.syncStore(); err != nil {
		return err
	}
	return v.queue.write(number)
}

// syncStore precedes each write of the files. If they were ahead of the store, a message would
// count as accepted without its row.
func (v *loggedVault) syncStore() error {
	v.store.Require()
	return v.store.Barrier()()
}

func (v *loggedVault) dueIn(d time.Duration) {
	if at := time.Now().Add(d); v.due.IsZero() || at.Before(v.due) {
		v.due = at
	}
}

// startLog writes a recovered log to the files, and begins a new one if the store has a journal.
func (v *loggedVault) startLog() {
	journaling := v.store.Journaling()
	if !journaling && !v.stale {
		return
	}
	if err := v.rewrite(journaling); err != nil {
		v.log.Warn("chat: cannot write a user's vault yet", "err", err)
		v.faulty = !v.storeIsFull()
	}
}

func (v *loggedVault) newHead() *logHead {
	return &logHead{first: v.next, store: v.store.Epoch(), key: newKey(), nextKey: newKey()}
}

// rewrite writes all changes to the files, the staged ones included, and ends the log. With
// newLog it begins another.
func (v *loggedVault) rewrite(newLog bool) error {
	v.writing <- struct{}{}
	defer func() { <-v.writing }()
	v.mu.Lock()
	defer v.mu.Unlock()
	all := changes{}
	for _, c := range []changes{v.folding, v.logged, v.staged} {
		maps.Copy(all, c)
	}
	var head *logHead
	if newLog {
		head = v.newHead()
	}
	v.head.wipe()
	v.head, v.stale = nil, true
	if err := v.writeFiles(all, head, v.next); err != nil {
		return err
	}
	v.wipeChanges()
	v.head, v.stale = head, false
	return nil
}

// writeFiles commits changes and the log's head to the files, and deletes the entries before end.
func (v *loggedVault) writeFiles(c changes, head *logHead, end uint64) error {
	if err := v.syncStore(); err != nil {
		return err
	}
	encodedHead := changes{headID: head.encode()}
	defer encodedHead.wipe()
	if err := errors.Join(c.applyTo(v.files), encodedHead.applyTo(v.files)); err != nil {
		return err
	}
	if err := v.files.Commit(); err != nil {
		return err
	}
	v.discardEntries(end)
	return nil
}

func (v *loggedVault) discardEntries(end uint64) {
	if err := v.deleteEntries(end); err != nil { // no key opens them, and the next checkpoint tries again
		v.log.Debug("chat: old entries stay in a vault's log", "err", err)
	}
}

// checkpoint writes the changes committed so far to the files. What they replaced or shredded
// is then unrecoverable.
func (v *loggedVault) checkpoint() error {
	v.writing <- struct{}{}
	defer func() { <-v.writing }()
	if err := v.finishCheckpoint(); err != nil { // one that failed earlier
		return err
	}
	v.mu.Lock()
	if v.head != nil && len(v.logged) > 0 {
		// Commits go on meanwhile under nextKey, which the files hold both before and after.
		v.folding, v.logged = v.logged, changes{}
		v.head.first = v.next
		v.head.key, v.head.nextKey = v.head.nextKey, newKey()
	}
	v.due = time.Time{}
	deferred := v.deferred
	v.mu.Unlock()
	if err := v.finishCheckpoint(); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.closed { // closing may have dropped them
		v.caughtUp = deferred
	}
	return nil
}

// finishCheckpoint needs the writing token, without which folding and an existing head do not change.
func (v *loggedVault) finishCheckpoint() error {
	v.mu.Lock()
	unwritable := v.stale && len(v.logged)+len(v.folding) > 0
	v.mu.Unlock()
	if unwritable {
		return errUnwritable
	}
	err := v.writeQueued()
	if err == nil && v.folding != nil {
		err = v.writeFiles(v.folding, v.head, v.head.first)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		v.dueIn(checkpointRetry)
		return fmt.Errorf("chat: write the vault: %w", err)
	}
	v.folding.wipe()
	v.folding = nil
	return nil
}

func (v *loggedVault) checkpointIfDue() {
	v.mu.Lock()
	due := !v.due.IsZero() && !time.Now().Before(v.due)
	if due {
		v.due = time.Time{} // one caller is enough
	}
	v.mu.Unlock()
	if !due {
		return
	}
	if err := v.checkpoint(); err != nil {
		v.log.Warn("chat: cannot erase old keys yet", "err", err)
	}
}

// refuseUse drops the uncommitted changes. The caller holds the session's lock.
func (v *loggedVault) refuseUse() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.staged.wipe()
	v.closed = true
}

// closeFiles writes the committed changes to the files, which every release can then read. Call
// refuseUse first.
func (v *loggedVault) closeFiles() (err error) {
	v.mu.Lock()
	logging := v.head != nil
	v.mu.Unlock()
	err = v.writeQueued()
	if err == nil && logging {
		err = v.rewrite(false)
		err = errors.Join(err, v.syncStore()) // entries that outlast a power cut would prevent a rollback
	}
	v.writing <- struct{}{}
	defer func() { <-v.writing }()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.wipeChanges()
	v.queue.close()
	return errors.Join(err, v.files.Close())
}

func (v *loggedVault) wipeChanges() {
	v.staged.wipe()
	v.logged.wipe()
	v.folding.wipe()
	v.folding = nil
	v.due = time.Time{}
}
