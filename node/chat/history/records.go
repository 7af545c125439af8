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

// A namedValue is what lies in the store: the name is sealed too.
type namedValue struct {
	Name  string `cbor:"1,keyasint"`
	Value []byte `cbor:"2,keyasint"`
}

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

func (r *Records) Get(name string) []byte { return r.Vals[name] }

// Put adds a change of a named value to a tx; nil deletes it.
func (r *Records) Put(t *Tx, name string, value []byte) {
	t.AddErr(r.op(name, value))
	t.Then(func() { r.Note(name, value) })
}

// PutRecord is part of secret.Records: durable when it returns nil.
func (r *Records) PutRecord(name string, value []byte) error {
	op, err := r.op(name, value)
	if err != nil {
		return err
	}
	if err := r.Cfg.Store.Commit(context.Background(), op); err != nil {
		return fmt.Errorf("chat: write record: %w", err)
	}
	r.Note(name, value)
	return nil
}

// op makes the change for a commit together with other things; the caller
// calls Note when it is durable.
func (r *Records) op(name string, value []byte) (chat.Op, error) {
	n := r.hist.Name(nameRecord, []byte(name))
	key := r.hist.Key(KindRecord, n[:])
	if value == nil {
		return chat.DeleteKV{Bucket: BucketChat, Key: key}, nil
	}
	return r.hist.SealValue(key, namedValue{Name: name, Value: value})
}

func (r *Records) Note(name string, value []byte) {
	if value == nil {
		delete(r.Vals, name)
		return
	}
	r.Vals[name] = slices.Clone(value)
}

// Records is part of secret.Records.
func (r *Records) Records(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for _, name := range slices.Sorted(maps.Keys(r.Vals)) {
			if strings.HasPrefix(name, prefix) && !yield(name, slices.Clone(r.Vals[name])) {
				return
			}
		}
	}
}

const (
	recSent    = "sent"     // hlc of the newest message sent
	RecWrap    = "wrap/"    // + bundle id: wrapRecord
	RecTags    = "tags/"    // + epoch: its tags
	RecAsked   = "asked/"   // + device: when it was last asked to rekey, or asked us
	RecAcked   = "acked/"   // + epoch, kind, slot, device: ranges that were acted on
	RecShown   = "shown/"   // + epoch: what was read here
	RecSeen    = "seen/"    // + epoch: the same, while read receipts were off
	RecFetched = "fetched/" // + epoch: what a client has fetched and no read receipt names
	RecFiles   = "files/"   // + epoch: files that are complete here
	RecWeak    = "weak/"    // + epoch: without forward secrecy
	RecNewest  = "receipt/" // + epoch, kind: purge record of our newest receipt
	RecHomes   = "homes/"   // + epoch: nodes that serve its recipient
	RecHome    = "home/"    // + device: the node it is on
	recClock   = "clock"    // when the clock was set: clockLog
)

// Records keeps small named values: the keyring's, and chat's own. All are in
// memory while the user is unlocked. It is secret.Records.
type Records struct {
	Owner
	hist *History

	Vals map[string][]byte

	arrival uint64 // the last number given, which may not be durable yet
}

// Set adds a change of a named record to a tx; nil deletes it.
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

func (r *Records) Has(name string) bool { return r.Get(name) != nil }

// Read reads a named record; false when there is none.
func (r *Records) Read(name string, v any) bool {
	b := r.Get(name)
	return b != nil && identity.UnmarshalOpen(b, v) == nil
}

func (r *Records) Forget(prefix string) error {
	for n := range r.Records(prefix) {
		if err := r.PutRecord(n, nil); err != nil {
			return err
		}
	}
	return nil
}
