package users

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/commit"
)

// TestP04SetAsideAndEnded: content of two messages lies as sessions leave it; it is
// moved as a whole, once, and each message ends at its lifetime.
func TestP04SetAsideAndEnded(t *testing.T) {
	st := newMemStore()
	user := identity.UserID{7}
	early, late := chat.MessageID{1}, chat.MessageID{2}
	expiry := func(minute uint32, id chat.MessageID) string {
		return string(user[:]) + string(rune(history.KindExpiry)) + string(history.Uint32Bytes(minute)) + string(id[:])
	}
	record := string(user[:]) + string(rune(history.KindRecord)) + "0123456789abcdef"
	tag := identity.Tag{9}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(st.Commit(t.Context(),
		chat.PutRow{Row: chat.Row{User: user, Msg: early, Data: []byte("sealed early")}}, chat.PutRow{Row: chat.Row{User: user, Msg: late, Data: []byte("sealed late")}},
		chat.PutKV{Bucket: history.BucketChat, Key: expiry(1, early), Value: nil}, chat.PutKV{Bucket: history.BucketChat, Key: expiry(1000, late), Value: nil},
		chat.PutKV{Bucket: history.BucketChat, Key: record, Value: []byte("sealed record")}, chat.PutKV{Bucket: epochs.BucketWatch, Key: epochs.WatchKey(user, tag), Value: []byte{1}}))
	entry := string(user[:]) + "00000001"
	must(st.Commit(t.Context(), chat.PutKV{Bucket: commit.BucketLog, Key: entry, Value: []byte("sealed keys")}))
	marked := 0
	aside := chat.AsideID(user, 1)
	clock := &elapsedClock{}
	s := New(chat.Config{
		Store: st, Agent: noAgent{}, Clock: clock, Aside: func() []identity.UserID { return []identity.UserID{aside} },
		Outgrown: func(id identity.UserID) (uint32, func() error, error) {
			if id != user || marked > 0 {
				return 0, nil, nil
			}
			return 1, func() error { marked++; return nil }, nil
		},
	})
	for range 2 {
		must(s.setAside(t.Context(), user))
	}
	if marked != 1 {
		t.Errorf("marked %d times", marked)
	}
	if left := keysOf(t, st, string(user[:])); len(left) != 0 {
		t.Errorf("left with the user: %q", left)
	}
	for id, want := range map[chat.MessageID]string{early: "sealed early", late: "sealed late"} {
		if r, err := st.Row(aside, id); err != nil || string(r.Data) != want {
			t.Errorf("%s: %q %v", id, r.Data, err)
		}
		if _, err := st.Row(user, id); err == nil {
			t.Errorf("%s is with the user still", id)
		}
	}
	if got, _ := st.Get(history.BucketChat, kindKey(aside, history.KindVaultLog)+entry); string(got) != "sealed keys" {
		t.Errorf("entry of the old vault's log = %q, want it kept", got)
	}
	if n := len(keysOf(t, st, string(aside[:]))); n != 4 {
		t.Errorf("%d values are aside", n)
	}

	clock.now = 2 * time.Minute
	must(s.endAside(t.Context()))
	if _, err := st.Row(aside, early); err == nil {
		t.Error("what has expired is still there")
	}
	if _, err := st.Row(aside, late); err != nil {
		t.Errorf("what has not expired is gone: %v", err)
	}
	clock.now = 1000 * time.Minute
	must(s.endAside(t.Context()))
	if left := keysOf(t, st, string(aside[:])); len(left) != 0 {
		t.Errorf("left for ever: %q", left)
	}
}

func keysOf(t *testing.T, st chat.Store, prefix string) (keys []string) {
	t.Helper()
	for _, bucket := range []string{history.BucketChat, epochs.BucketWatch, commit.BucketLog} {
		for p, err := range st.List(bucket, prefix) {
			if err != nil {
				t.Fatal(err)
			}
			keys = append(keys, p.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

// elapsedClock has lived through as much as it is told.
type elapsedClock struct{ now time.Duration }

func (c *elapsedClock) Now() time.Time           { return time.Unix(0, 0).Add(c.now) }
func (c *elapsedClock) Trusted() bool            { return true }
func (c *elapsedClock) Source() chat.ClockSource { return chat.ClockTime }
func (c *elapsedClock) Elapsed() time.Duration   { return c.now }

// noAgent takes note of nothing.
type noAgent struct{ chat.Agent }

func (noAgent) Watch(add, remove []identity.Tag) {}

// memStore keeps rows and values in maps.
type memStore struct {
	rows map[string]chat.Row
	kv   map[string][]byte
}

func newMemStore() *memStore { return &memStore{map[string]chat.Row{}, map[string][]byte{}} }

func rowKey(u identity.UserID, m chat.MessageID) string { return string(u[:]) + string(m[:]) }

func (s *memStore) Commit(_ context.Context, ops ...chat.Op) error {
	for _, op := range ops {
		switch op := op.(type) {
		case chat.PutRow:
			s.rows[rowKey(op.Row.User, op.Row.Msg)] = op.Row
		case chat.DeleteRow:
			delete(s.rows, rowKey(op.User, op.Msg))
		case chat.PutKV:
			s.kv[op.Bucket+"\x00"+op.Key] = op.Value
		case chat.DeleteKV:
			delete(s.kv, op.Bucket+"\x00"+op.Key)
		}
	}
	return nil
}

func (s *memStore) Row(u identity.UserID, m chat.MessageID) (chat.Row, error) {
	r, ok := s.rows[rowKey(u, m)]
	if !ok {
		return r, chat.ErrNotFound
	}
	return r, nil
}

func (s *memStore) Rows(identity.UserID, chat.ConversationID, uint64, int) ([]chat.Row, error) {
	return nil, nil
}

func (s *memStore) Get(bucket, key string) ([]byte, error) {
	v, ok := s.kv[bucket+"\x00"+key]
	if !ok {
		return nil, chat.ErrNotFound
	}
	return v, nil
}

func (s *memStore) List(bucket, prefix string) iter.Seq2[chat.Pair, error] {
	return func(yield func(chat.Pair, error) bool) {
		for _, k := range slices.Sorted(maps.Keys(s.kv)) {
			key, ok := strings.CutPrefix(k, bucket+"\x00")
			if ok && strings.HasPrefix(key, prefix) && !yield(chat.Pair{Key: key, Value: s.kv[k]}, nil) {
				return
			}
		}
	}
}
