// Package history stores one user's sent and received messages. Each is an encrypted row
// whose key is in the user's vault. Other encrypted values are stored under opaque names.
// It holds no lock: the session that it belongs to has one.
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
)

// Parts are what a user has, and the node knows nothing of.
type Parts struct {
	Hist   *History
	Recs   *Records
	Stamps *Stamps
}

// Build is New with a watcher, which may need the stamps to date the rows.
func Build(own Owner, vault chat.Vault, naps *Naps, watcher func(*Stamps) Watcher) Parts {
	u := New(own, vault, naps)
	u.Hist.Watch = watcher(u.Stamps)
	return u
}

// New leaves Hist.Watch for the caller to set.
func New(own Owner, vault chat.Vault, naps *Naps) Parts {
	var u Parts
	u.Hist = &History{Owner: own, Fresh: make(map[chat.MessageID][32]byte), Vault: vault, Naps: naps, Drop: func() {}}
	u.Recs = &Records{Owner: own, hist: u.Hist}
	u.Stamps = &Stamps{Owner: own, hist: u.Hist, recs: u.Recs, naps: naps}
	return u
}

// An Owner is whose things these are, and what the node gives for them.
type Owner struct {
	Cfg    *chat.Config
	User   identity.UserID
	Device identity.DeviceID
}

// Elapsed is Clock.Elapsed in seconds.
func (o Owner) Elapsed() int64 { return int64(o.Cfg.Clock.Elapsed() / time.Second) }

func (o Owner) NowMS() int64 { return o.Cfg.Clock.Now().UnixMilli() }

// A History is what one user has written and received: rows that the user's vault has
// the keys of, values beside them, and names that tell the store nothing.
type History struct {
	Owner
	Naps *Naps

	Vault    chat.Vault
	Master   [32]byte // seals values
	Names    [32]byte // makes names
	Convs    map[chat.ConversationID]*ConvRecord
	Fresh    map[chat.MessageID][32]byte // keys of rows that are not in the vault yet
	shredded bool                        // the vault has something to commit
	dead     atomic.Bool                 // closed
	Drop     func()                      // runs the subscribers of OnShut
	Watch    Watcher
	// OnSaved, if set, hears of each durable change or erasure of a saved item's row.
	OnSaved func(*Record)
	ways    waySweep

	// Positions are the rows that may be on a map; nil until somebody has looked for
	// them. They are in memory alone: the store must not tell which rows are positions.
	Positions map[chat.MessageID]bool
}

// A Watcher hears of every row at a login, and of each change when it is durable.
type Watcher interface {
	Stored(*Record)
	Erased(*Record)
	Close()
}

// LoadKeys reads the two keys that everything outside the vault is sealed and
// named by, and makes them at first.
func (h *History) LoadKeys() error {
	for id, key := range map[[16]byte]*[32]byte{[16]byte(masterID[:16]): &h.Master, [16]byte(namesID[:16]): &h.Names} {
		b, err := h.Vault.Get(id)
		switch {
		case errors.Is(err, secret.ErrNone):
			*key = NewKey()
			if err := h.Vault.Put(id, key[:]); err != nil {
				return fmt.Errorf("make keys: %w", err)
			}
			h.shredded = true
		case err != nil:
			return fmt.Errorf("read keys: %w", err)
		case len(b) != 32:
			return ErrShape
		default:
			*key = [32]byte(b)
		}
	}
	if !h.shredded {
		return nil
	}
	h.shredded = false
	if err := h.Vault.Commit(); err != nil {
		return fmt.Errorf("make keys: %w", err)
	}
	return nil
}

// Names of secrets and records. The vault's ids are fixed for what there is
// one of; all others are random.
var (
	masterID = identity.Hash(identity.LabelKeystoreVault, []byte("master"))
	namesID  = identity.Hash(identity.LabelKeystoreVault, []byte("names"))
)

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

// Closed tells whether the keys are gone.
func (h *History) Closed() bool { return h.dead.Load() }

// OnShut subscribes a part that holds keys or plaintext, which drop must forget. Subscribers run
// in order, within Shut.
func (h *History) OnShut(drop func()) {
	earlier := h.Drop
	h.Drop = func() {
		if earlier != nil {
			earlier()
		}
		drop()
	}
}

func (h *History) Shut() {
	if h.Closed() {
		return
	}
	h.dead.Store(true)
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

// Broken ends the session after an error of the vault, when nobody knows what
// is durable: opening it again finds out.
func (h *History) Broken(err error) error {
	h.Cfg.Log.Error("chat: a user's vault failed; the user must log in again", "err", err)
	h.Shut()
	return fmt.Errorf("%w: %w", chat.ErrLocked, err)
}

// Get reads a row. A row whose key is not in the vault is not there.
func (h *History) Get(id chat.MessageID) (*Record, error) {
	row, err := h.Cfg.Store.Row(h.User, id)
	if err != nil {
		return nil, err
	}
	return h.Read(row)
}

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

// find is lookup and get: the message with a name, if it is really there.
func (h *History) find(kind byte, parts ...[]byte) (*Record, error) {
	id, err := h.lookup(kind, parts...)
	if err != nil {
		return nil, err
	}
	return h.Get(id)
}

// FindOrNil is find with nil for what is not there.
func (h *History) FindOrNil(kind byte, parts ...[]byte) (*Record, error) {
	r, err := h.find(kind, parts...)
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, ErrUnreadable) {
		return nil, nil
	}
	return r, err
}

// At finds the message at a place, as this batch leaves it; nil if there is
// none.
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

// Known returns a message that is here already, also if only a note
// of it is left, nil if it is new.
func (h *History) Known(from identity.DeviceID, sentMS uint64) (*Record, error) {
	return h.FindOrNil(nameSender, from[:], Uint64Bytes(sentMS))
}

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

// NotFound makes one error of all that mean a row is not there.
func NotFound(err error) error {
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, ErrUnreadable) {
		return chat.ErrNotFound
	}
	return err
}

// Quiet tells whether an error only says that the node is stopping.
func Quiet(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, chat.ErrLocked)
}
