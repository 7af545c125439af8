// Package commit lets a user's session write without waiting for the disk under its lock.
//
// While the lock is held, the writes to the store, the vault and the mesh agent are only staged.
// They go to one journal, in order, so a crash leaves a state that it could also have left if
// each had been synced. Unlock then waits for one sync, which all sessions share, and only
// afterwards notifies clients and lets the request be answered.
package commit

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"outrider/node/chat/internal/chat"
)

// A stagingStore is a chat.Store that separates applying a change from syncing it. Package
// store describes the methods.
type stagingStore interface {
	chat.Store
	chat.Numbered
	Journaling() bool
	Stage(ctx context.Context, ops ...chat.Op) error
	StageCall(write func() error) error
	AwaitRoom()
	Require()
	Barrier() func() error
}

// Lazy returns a form of store.Commit that needs no sync of its own, if the store has one. It is
// for writes that belong to no session.
func Lazy(store chat.Store) func(context.Context, ...chat.Op) error {
	if s, ok := store.(stagingStore); ok {
		return s.Stage
	}
	return store.Commit
}

// A Writer is a session's lock, and its way to write. After Start, its other methods need the
// lock. Before Start, and with a store that cannot stage, each write is durable when it returns.
type Writer struct {
	cfg   *chat.Config
	store stagingStore // nil unless writes are staged
	vault *loggedVault // nil if the store cannot stage

	mu       sync.Mutex
	section  section
	previous chan struct{} // closed when all earlier sections are complete
	withheld effects       // of sections whose sync found the disk full; guarded by the order of previous
	lazy     bool          // inside Lazily
	rowKeys  bool          // inside RowKeys

	unlocks chan<- struct{} // see SignalUnlocks

	frozen    bool // see frozen.go
	startOver func() error
}

// A section collects what has to follow the writes between one Lock and its Unlock.
type section struct {
	effects
	required   bool           // somebody relies on the writes
	checkpoint bool           // the vault's own files must be written, usually to erase a secret
	waits      []func() error // of the staged calls to the mesh agent
	closeVault bool           // the user has been locked
	followUps  []func()       // see Then
}

// NewWriter returns a Writer that has not been started.
func NewWriter(cfg *chat.Config) *Writer {
	w := &Writer{cfg: cfg, previous: make(chan struct{})}
	close(w.previous)
	return w
}

// Start makes the Writer stage its writes, if the store can. Call it after OpenVault, and before
// other goroutines use the Writer. startOver resets the keyring, and is called under the lock if
// the vault could not report a loss at the login.
func (w *Writer) Start(startOver func() error) {
	if w.vault == nil {
		return
	}
	w.store, w.startOver = w.vault.store, startOver
	if !w.frozen {
		w.vault.startLog()
	}
}

// SignalUnlocks makes the end of each section send to c, if c has room. Call it before Start.
func (w *Writer) SignalUnlocks(c chan<- struct{}) { w.unlocks = c }

// Lock begins a section. If the disk is behind, it waits for that before it takes the lock.
func (w *Writer) Lock() {
	if w.store != nil {
		w.store.AwaitRoom()
		w.vault.catchUp()
	}
	w.mu.Lock()
	w.thaw()
}

// Peek runs read under the lock, unless that is taken. It never waits, and read must not write.
func (w *Writer) Peek(read func()) {
	if w.mu.TryLock() {
		defer w.mu.Unlock()
		read()
	}
}

// Unlock releases the lock, and then waits until what the section wrote or read is durable. It
// only logs a failure, so a request that writes must use Finish.
func (w *Writer) Unlock() {
	if err := w.unlock(); err != nil {
		w.cfg.Log.Warn("chat: changes are not on the disk", "err", err)
	}
}

// Finish is Unlock, and stores a failure in *err unless that holds an error already.
func (w *Writer) Finish(err *error) {
	failure := w.unlock()
	if *err == nil {
		*err = failure
	}
}

func (w *Writer) unlock() error {
	select {
	case w.unlocks <- struct{}{}:
	default:
	}
	if w.store == nil {
		w.mu.Unlock()
		return nil
	}
	s, previous, done := w.section, w.previous, make(chan struct{})
	w.section, w.previous = section{}, done
	barrier := func() error { return nil }
	if s.required {
		w.store.Require()
		barrier = w.store.Barrier()
	}
	w.mu.Unlock()

	for _, wait := range s.waits {
		if err := wait(); err != nil { // the node is stopping, or the barrier fails too
			w.cfg.Log.Debug("chat: the agent did not confirm a change", "err", err)
		}
	}
	syncErr := barrier()
	err := syncErr
	if err == nil && s.checkpoint {
		err = w.vault.checkpoint()
	}
	<-previous
	followUps := w.release(s.effects, cmp.Or(syncErr, w.vault.behind()))
	if s.closeVault {
		err = errors.Join(err, w.vault.closeFiles())
	}
	close(done)
	if err == nil {
		followUps = append(followUps, s.followUps...)
	}
	w.followUp(followUps)
	w.vault.checkpointIfDue()
	return err
}

func (w *Writer) followUp(steps []func()) {
	if len(steps) == 0 {
		return
	}
	w.Lock()
	defer w.Unlock()
	for _, step := range steps {
		step()
	}
}

// Commit is chat.Store.Commit. The ops are durable when the section ends.
func (w *Writer) Commit(ctx context.Context, ops ...chat.Op) error {
	if w.frozen {
		return errFrozen
	}
	if w.store == nil {
		return w.cfg.Store.Commit(ctx, ops...)
	}
	if err := w.behind(); err != nil {
		return err
	}
	err := w.store.Stage(ctx, ops...)
	if err == nil && !w.lazy {
		w.Require()
	}
	return err
}

// behind returns an error while writes could overtake a commit of the vault.
func (w *Writer) behind() error {
	if w.store == nil {
		return nil
	}
	return w.vault.behind()
}

// Require makes the section durable at its end, even if all its writes are lazy.
func (w *Writer) Require() {
	if w.store != nil {
		w.section.required = true
		w.store.Require() // now, so that no bundle of this section leaves earlier
	}
}

// Required reports whether the section will be durable at its end.
func (w *Writer) Required() bool { return w.store == nil || w.section.required }

// Lazily lets the following writes go without a sync of their own, if lazy is set, until restore
// is called. It is for state that can be derived again or that the next update replaces. The
// keyring's own commits, such as the reservation of sending keys, are never lazy.
func (w *Writer) Lazily(lazy bool) (restore func()) {
	before := w.lazy
	w.lazy = lazy
	return func() { w.lazy = before }
}

// RowKeys runs do, which changes the keys of rows or accepts messages in the keyring. Its vault
// commits are as lazy as the rows. The secrets that it shreds are superseded, not withdrawn, so
// they are erased with the next checkpoint instead of causing one.
func (w *Writer) RowKeys(do func() error) error {
	w.rowKeys = true
	defer func() { w.rowKeys = false }()
	return do()
}

// Checkpoint makes the section end with writing the vault's own files.
func (w *Writer) Checkpoint() { w.section.checkpoint = w.store != nil }

// Then runs step under the lock, once the section has succeeded and the mesh agent has acted on
// its calls. The user may have logged out by then.
func (w *Writer) Then(step func()) {
	if w.store == nil {
		step()
		return
	}
	w.section.followUps = append(w.section.followUps, step)
}

// AfterErasure is Then if the section has secrets to erase, and otherwise runs step at once.
func (w *Writer) AfterErasure(step func()) {
	if w.section.checkpoint {
		w.Then(w.Require)
		w.Then(step)
		return
	}
	step()
}
