package history

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A namedValue is the stored form of a record. Its name is encrypted too.
type namedValue struct {
	Name  string `cbor:"1,keyasint"`
	Value []byte `cbor:"2,keyasint"`
}

// Load reads all records into memory.
func (r *Records) Load() error {
	r.Vals = make(map[string][]byte)
	for p, err := range r.Cfg.Store.List(BucketChat, r.hist.Key(KindRecord)) {
		if err != nil {
			return fmt.Errorf("chat: read records: %w", err)
		}
		var v namedValue
		if err := r.hist.OpenValue(p.Key, p.Value, &v); err != nil {
			return fmt.Errorf("chat: read records: %w", err)
		}
		r.Vals[v.Name] = v.Value
	}
	return nil
}

// Get returns a record's bytes, or nil. The caller must not modify them.
func (r *Records) Get(name string) []byte { return r.Vals[name] }

// Put adds a change of a named value to a tx; nil deletes it.
func (r *Records) Put(t *Tx, name string, value []byte) {
	t.AddErr(r.op(name, value))
	t.Then(func() { r.Note(name, value) })
}

// PutRecord implements secret.Records. It stores a value, which is durable when PutRecord
// returns nil. A nil value deletes the record.
func (r *Records) PutRecord(name string, value []byte) error {
	op, err := r.op(name, value)
	if err != nil {
		return err
	}
	if err := r.hist.Writer.Commit(context.Background(), op); err != nil {
		return fmt.Errorf("chat: write record: %w", err)
	}
	r.Note(name, value)
	return nil
}

// op returns the store operation that changes a record. The caller commits it, and then calls Note.
func (r *Records) op(name string, value []byte) (chat.Op, error) {
	n := r.hist.Name(nameRecord, []byte(name))
	key := r.hist.Key(KindRecord, n[:])
	if value == nil {
		return chat.DeleteKV{Bucket: BucketChat, Key: key}, nil
	}
	return r.hist.SealValue(key, namedValue{Name: name, Value: value})
}

// Note updates the in-memory copy of a record after a commit. A nil value deletes it.
func (r *Records) Note(name string, value []byte) {
	if value == nil {
		delete(r.Vals, name)
		return
	}
	r.Vals[name] = slices.Clone(value)
}

// Records implements secret.Records. It yields the records whose names start with prefix,
// sorted by name.
func (r *Records) Records(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for _, name := range slices.Sorted(maps.Keys(r.Vals)) {
			if strings.HasPrefix(name, prefix) && !yield(name, slices.Clone(r.Vals[name])) {
				return
			}
		}
	}
}

// Names and name prefixes of records. Each comment gives what follows the prefix, then the
// value. An epoch is the period for which a conversation uses one key.
const (
	recSent    = "sent"     // SentMS of the newest message sent
	RecWrap    = "wrap/"    // + bundle id: an unconfirmed bundle that carries an epoch's key
	RecTags    = "tags/"    // + epoch: its tags (bundle addresses)
	RecAsked   = "asked/"   // + device: when a rekey request was last sent to it or answered for it
	RecAcked   = "acked/"   // + epoch, kind, slot, device: ranges that were acted on
	RecShown   = "shown/"   // + epoch: the messages read here
	RecSeen    = "seen/"    // + epoch: the same, while read receipts were off
	RecFetched = "fetched/" // + epoch: messages that a client has fetched and no read receipt covers
	RecFiles   = "files/"   // + epoch: files that are complete here
	RecWeak    = "weak/"    // + epoch: without forward secrecy
	RecWorn    = "worn/"    // + epoch: when this device found it time for the next one, s of Clock.Elapsed
	RecNewest  = "receipt/" // + epoch, kind: purge record of our newest receipt
	RecHomes   = "homes/"   // + epoch: nodes that serve its recipient
	RecHome    = "home/"    // + device: the node it is on
	recClock   = "clock"    // when the clock was set: clockLog
)

// Records stores a user's small named values, encrypted: those of the keyring and of chat
// itself. All are in memory while the user is unlocked. It implements secret.Records.
type Records struct {
	Owner
	hist *History

	Vals map[string][]byte

	arrival uint64 // the last arrival number assigned, which may not be durable yet
}

// Set is like Put, but encodes v as CBOR. A nil v deletes the record.
func (r *Records) Set(t *Tx, name string, v any) {
	var b []byte
	if v != nil {
		var err error
		if b, err = identity.Marshal(v); err != nil {
			t.Err = errors.Join(t.Err, err)
			return
		}
	}
	r.Put(t, name, b)
}

// Has reports whether a record exists.
func (r *Records) Has(name string) bool { return r.Get(name) != nil }

// Read decodes a record into v. It returns false if the record is missing or cannot be decoded.
func (r *Records) Read(name string, v any) bool {
	b := r.Get(name)
	return b != nil && identity.UnmarshalOpen(b, v) == nil
}

// Forget deletes all records whose names start with prefix.
func (r *Records) Forget(prefix string) error {
	for n := range r.Records(prefix) {
		if err := r.PutRecord(n, nil); err != nil {
			return err
		}
	}
	return nil
}
