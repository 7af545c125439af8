// Package history stores one user's sent and received messages. Each is an encrypted row
// ([Record]) with its own key in the user's vault (key store), so destroying that key erases
// ("shreds") the message. Other encrypted values are stored under opaque names.
//
// Start with [History], and with [Tx] for writes. The package has no lock of its own: the
// caller holds the session's.
package history

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/commit"
)

// Parts holds the storage components of one unlocked user.
type Parts struct {
	Hist   *History
	Recs   *Records
	Stamps *Stamps
}

// Build is like New, and also sets Hist.Watch. The watcher gets the Stamps, which it may need
// to date rows.
func Build(own Owner, vault chat.Vault, naps *Naps, watcher func(*Stamps) Watcher) Parts {
	u := New(own, vault, naps)
	u.Hist.Watch = watcher(u.Stamps)
	return u
}

// New returns a user's storage components. The caller must set Hist.Watch.
func New(own Owner, vault chat.Vault, naps *Naps) Parts {
	var u Parts
	u.Hist = &History{Owner: own, Fresh: make(map[chat.MessageID][32]byte), Vault: vault, Naps: naps, Drop: func() {}, Writer: commit.NewWriter(own.Cfg)}
	u.Recs = &Records{Owner: own, hist: u.Hist}
	u.Stamps = &Stamps{Owner: own, hist: u.Hist, recs: u.Recs, naps: naps}
	return u
}

// An Owner identifies the user and device that a component works for, and gives it the node's
// configuration.
type Owner struct {
	Cfg    *chat.Config
	User   identity.UserID
	Device identity.DeviceID
}

// Elapsed is Clock.Elapsed in seconds.
func (o Owner) Elapsed() int64 { return int64(o.Cfg.Clock.Elapsed() / time.Second) }

// NowMS returns the node's time in Unix milliseconds.
func (o Owner) NowMS() int64 { return o.Cfg.Clock.Now().UnixMilli() }

// A History is one user's encrypted message store. It has rows, whose keys are in the user's
// vault; other values, under a master key; and indexes whose keys are keyed hashes that reveal
// nothing.
type History struct {
	Owner
	Naps *Naps // periods for which the node was switched off

	// Writer carries all writes of the session. Where chat calls a write durable, it is so before
	// anybody outside the session learns of it.
	Writer *commit.Writer

	Vault      chat.Vault
	Master     [32]byte // encrypts values, and rows without content
	Names      [32]byte // MAC key for index names
	Convs      map[chat.ConversationID]*ConvRecord
	Fresh      map[chat.MessageID][32]byte // keys of rows that are not in the vault yet
	vaultDirty bool                        // the vault has something to commit
	closed     atomic.Bool                 // set by Shut
	Drop       func()                      // runs the subscribers of OnShut
	Watch      Watcher
	// OnSaved, if set, is called after each committed change or deletion of a saved item's row.
	OnSaved func(*Record)
	ways    waySweep // when the expired parts of kept tracks are next erased

	// Positions is the set of rows that may appear on a map, or nil until first requested. It
	// is kept only in memory, because the store must not reveal which rows are positions.
	Positions map[chat.MessageID]bool
}

// A Watcher is told of every row after login, and of each later change once it is durable.
type Watcher interface {
	Stored(*Record)
	Erased(*Record)
	Close()
}

// LoadKeys reads Master and Names from the vault, and creates them on first use.
func (h *History) LoadKeys() error {
	for id, key := range map[[16]byte]*[32]byte{[16]byte(masterID[:16]): &h.Master, [16]byte(namesID[:16]): &h.Names} {
		b, err := h.Vault.Get(id)
		switch {
		case errors.Is(err, secret.ErrNone):
			*key = NewKey()
			if err := h.Vault.Put(id, key[:]); err != nil {
				return fmt.Errorf("make keys: %w", err)
			}
			h.vaultDirty = true
		case err != nil:
			return fmt.Errorf("read keys: %w", err)
		case len(b) != 32:
			return ErrShape
		default:
			*key = [32]byte(b)
		}
	}
	if !h.vaultDirty {
		return nil
	}
	h.vaultDirty = false
	if err := h.Vault.Commit(); err != nil {
		return fmt.Errorf("make keys: %w", err)
	}
	return nil
}

// The vault IDs of Master and Names. Secrets that exist once per user have fixed IDs, whereas
// the IDs of row keys are random.
var (
	masterID = identity.Hash(identity.LabelKeystoreVault, []byte("master"))
	namesID  = identity.Hash(identity.LabelKeystoreVault, []byte("names"))
)

// LoadConvs reads the conversation records into Convs.
func (h *History) LoadConvs() error {
	h.Convs = make(map[chat.ConversationID]*ConvRecord)
	return errors.Join(h.loadConvsOf(kindConv), h.loadConvsOf(kindGroup))
}

func (h *History) loadConvsOf(kind byte) error {
	for p, err := range h.Cfg.Store.List(BucketChat, h.Key(kind)) {
		if err != nil {
			return fmt.Errorf("chat: read conversations: %w", err)
		}
		c := new(ConvRecord)
		if err := h.OpenValue(p.Key, p.Value, c); err != nil || len(p.Key) != len(h.User)+1+16 {
			return fmt.Errorf("chat: read conversations: %w", errors.Join(err, ErrShape))
		}
		h.Convs[chat.ConversationID([]byte(p.Key[len(h.User)+1:]))] = c
	}
	return nil
}

// Closed reports whether Shut was called. It needs no lock.
func (h *History) Closed() bool { return h.closed.Load() }

// OnShut registers a function that erases a component's keys or plaintext. Shut calls the
// functions in order of registration.
func (h *History) OnShut(drop func()) {
	earlier := h.Drop
	h.Drop = func() {
		if earlier != nil {
			earlier()
		}
		drop()
	}
}

// Shut closes the vault and erases all keys from memory. Further calls do nothing.
func (h *History) Shut() {
	if h.Closed() {
		return
	}
	h.closed.Store(true)
	if err := h.Vault.Close(); err != nil {
		h.Cfg.Log.Warn("chat: close vault", "err", err)
	}
	clear(h.Master[:])
	clear(h.Names[:])
	clear(h.Fresh)
	h.Convs = nil
	h.Watch.Close()
	h.Drop()
}

// Broken shuts the history after a vault error, because it is then unknown which writes are
// durable. The next login reads the durable state. Broken returns err wrapped in ErrLocked.
func (h *History) Broken(err error) error {
	h.Cfg.Log.Error("chat: a user's vault failed; the user must log in again", "err", err)
	h.Shut()
	return fmt.Errorf("%w: %w", chat.ErrLocked, err)
}

// Get reads a row. It returns ErrNotFound if the row or its key is missing.
func (h *History) Get(id chat.MessageID) (*Record, error) {
	row, err := h.Cfg.Store.Row(h.User, id)
	if err != nil {
		return nil, err
	}
	return h.Read(row)
}

// Read decrypts a row that the caller has fetched from the store.
func (h *History) Read(row chat.Row) (*Record, error) {
	switch {
	case len(row.Data) == 0:
		return nil, ErrUnreadable
	case row.Data[0] != RowContent && row.Data[0] != rowNote:
		return nil, ErrLaterRow
	}
	key, err := h.RowKey(row.Data[0], row.Msg)
	if err != nil {
		return nil, err
	}
	return openRow(h.User, key, row)
}

// find returns the message that an index entry refers to.
func (h *History) find(kind byte, parts ...[]byte) (*Record, error) {
	id, err := h.lookup(kind, parts...)
	if err != nil {
		return nil, err
	}
	return h.Get(id)
}

// FindOrNil returns the message that an index entry refers to, or nil if it is missing or unreadable.
func (h *History) FindOrNil(kind byte, parts ...[]byte) (*Record, error) {
	r, err := h.find(kind, parts...)
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, ErrUnreadable) {
		return nil, nil
	}
	return r, err
}

// At returns the message with the given PlaceKey, including the uncommitted changes of t, or
// nil if there is none.
func (h *History) At(t *Tx, key string) (*Record, error) {
	if r := t.places[key]; r != nil {
		return r, nil
	}
	b, err := h.Cfg.Store.Get(BucketChat, key)
	if errors.Is(err, chat.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if len(b) != len(chat.MessageID{}) {
		return nil, ErrShape
	}
	id := chat.MessageID(b)
	if r := t.Rows[id]; r != nil {
		return r, nil
	}
	r, err := h.Get(id)
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, ErrUnreadable) {
		return nil, nil
	}
	return r, err
}

// Known returns the stored message with the given sender and send time, even if its content was
// erased. It returns nil for a new message.
func (h *History) Known(from identity.DeviceID, sentMS uint64) (*Record, error) {
	return h.FindOrNil(nameSender, from[:], Uint64Bytes(sentMS))
}

// RowKey returns the key of a row, given the row's first byte and its ID. A row without content
// uses the master key.
func (h *History) RowKey(kind byte, id chat.MessageID) ([32]byte, error) {
	if kind == rowNote {
		return h.Master, nil
	}
	if key, ok := h.Fresh[id]; ok {
		return key, nil
	}
	b, err := h.Vault.Get(id)
	switch {
	case errors.Is(err, secret.ErrNone):
		return [32]byte{}, chat.ErrNotFound
	case err != nil:
		return [32]byte{}, fmt.Errorf("chat: read row key: %w", err)
	case len(b) != 32:
		return [32]byte{}, ErrShape
	}
	return [32]byte(b), nil
}

// NotFound maps the errors for a missing or unreadable row to chat.ErrNotFound.
func NotFound(err error) error {
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, ErrUnreadable) {
		return chat.ErrNotFound
	}
	return err
}

// Quiet reports whether err only means that the node is stopping or the user was locked, and so
// needs no log entry.
func Quiet(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, chat.ErrLocked)
}
