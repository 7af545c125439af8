package commit

import (
	"bytes"
	"context"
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
//
// Checkpoints and Get may run concurrently with the other methods.
type loggedVault struct {
	store stagingStore
	user  identity.UserID
	files chat.Vault
	log   *slog.Logger
	lost  bool // the store has lost entries, or may have

	writing chan struct{} // holds a token while the files are written; taken before mu

	mu      sync.Mutex
	staged  changes   // not committed
	logged  changes   // committed since the last checkpoint began
	folding changes   // those of an unfinished checkpoint, or nil
	head    *logHead  // as the files will have it after that checkpoint; nil: commits go to the files
	stale   bool      // head is nil, but the files may have one
	next    uint64    // number of the next entry
	due     time.Time // of the next checkpoint; zero if there is nothing to write
	closed  bool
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
	return v.files.Get(id)
}

// onDisk reports whether the log or the files may hold a value of a secret.
func (v *loggedVault) onDisk(id [16]byte) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	_, logged := v.logged[id]
	_, folding := v.folding[id]
	value, err := v.files.Get(id)
	clear(value)
	return logged || folding || !errors.Is(err, secret.ErrNone)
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

// commit commits the staged changes. If it has logged them, they become durable with the store's
// next sync. Otherwise they are in the files.
func (v *loggedVault) commit(mayLog, erasing bool) (logged bool, err error) {
	v.mu.Lock()
	unchanged, plain := len(v.staged) == 0, v.head == nil && !v.stale
	logged = !unchanged && v.appendEntry(erasing)
	v.mu.Unlock()
	switch {
	case unchanged && plain:
		return false, v.files.Commit() // which may have pages to repair
	case unchanged || logged:
		return logged, nil
	}
	return false, v.rewrite(mayLog && v.store.Journaling())
}

// appendEntry moves the staged changes to the log, and reports whether it could. The caller holds mu.
func (v *loggedVault) appendEntry(erasing bool) bool {
	if v.head == nil {
		return false
	}
	var entries []chat.Op
	for _, part := range v.staged.split(maxEntryChanges) {
		name := entryName(v.user, v.next+uint64(len(entries)))
		entries = append(entries, chat.PutKV{Bucket: BucketLog, Key: name, Value: part.seal(v.head.key, name)})
	}
	if err := v.store.Stage(context.Background(), entries...); err != nil {
		return false // the files may still have room
	}
	wasShort := v.next-v.head.first < maxEntries
	v.next += uint64(len(entries))
	for id, value := range v.staged {
		v.logged.set(id, value)
	}
	clear(v.staged)
	switch {
	case wasShort && v.next-v.head.first >= maxEntries:
		v.dueIn(0)
	case erasing:
		v.dueIn(checkpointRetry) // in case the section's own checkpoint fails
	default:
		v.dueIn(checkpointAfter)
	}
	return true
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
	if err := v.rewrite(journaling); err != nil { // the next commit tries again
		v.log.Warn("chat: cannot write a user's vault yet", "err", err)
	}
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
		head = &logHead{first: v.next, store: v.store.Epoch(), key: newKey(), nextKey: newKey()}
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
	// The files must never be ahead of the store: a message would count as accepted without its row.
	v.store.Require()
	if err := v.store.Barrier()(); err != nil {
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
	if err := v.deleteEntries(end); err != nil { // no key opens them, and the next checkpoint tries again
		v.log.Debug("chat: old entries stay in a vault's log", "err", err)
	}
	return nil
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
	v.mu.Unlock()
	return v.finishCheckpoint()
}

// finishCheckpoint needs the writing token, without which head and folding do not change.
func (v *loggedVault) finishCheckpoint() error {
	if v.stale {
		return errors.New("chat: the user's vault cannot be written: check the disk, and log in again")
	}
	if v.folding == nil {
		return nil
	}
	err := v.writeFiles(v.folding, v.head, v.head.first)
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
	if logging {
		err = v.rewrite(false)
		v.store.Require() // entries that outlast a power cut would prevent a rollback
		err = errors.Join(err, v.store.Barrier()())
	}
	v.writing <- struct{}{}
	defer func() { <-v.writing }()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.wipeChanges()
	return errors.Join(err, v.files.Close())
}

func (v *loggedVault) wipeChanges() {
	v.staged.wipe()
	v.logged.wipe()
	v.folding.wipe()
	v.folding = nil
	v.due = time.Time{}
}
