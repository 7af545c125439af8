package history

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/node/chat/internal/chat"
)

// bucketNaps stores the naps (periods of downtime, see Nap), unencrypted. The key is Nap.began
// and the value Nap.off, 8 bytes each.
const bucketNaps = "chat-naps"

// maxNaps is how many naps are kept. If more naps pass between two logins of a user, that
// user's content outlives its lifetime by the length of the dropped naps.
const maxNaps = 4096

// recNaps is the record of Nap.began of the last nap applied to a user's rows.
const recNaps = "naps"

// A Nap is a period for which the node was switched off and that Clock.Elapsed does not
// include, because its length became known only during the following run of the program. Rows
// (stored messages) written before that run are older by this period than Clock.Elapsed
// suggests.
type Nap struct {
	began int64 // start of the run that followed the nap, in ms of Clock.Elapsed
	off   int64 // length in seconds
}

// Naps stores the node's naps. They are applied to each user's rows at the next sweep or login.
type Naps struct {
	store chat.Store
	Began func() int64 // when this run began, in ms of Clock.Elapsed; stored in Record.Run

	// clockBases holds each user's clockLog.base, so that a login notices a step since the logout.
	clockBases sync.Map
}

// NewNaps returns the naps kept in store.
func NewNaps(store chat.Store, clock chat.Clock) *Naps {
	n := &Naps{store: store}
	n.Began = sync.OnceValue(func() int64 {
		began := max(2, clock.Elapsed().Milliseconds())
		if list, err := n.After(began - 1); err == nil && len(list) > 0 {
			// A crash has set Clock.Elapsed back. This run must still sort after the last
			// recorded one.
			began = list[len(list)-1].began + 1
		}
		return began
	})
	return n
}

// Add records that the node was off for the given time before this run.
func (n *Naps) Add(ctx context.Context, off time.Duration) error {
	if off < time.Second {
		return nil
	}
	known, err := n.After(0)
	if err != nil {
		return err
	}
	x := Nap{began: n.Began(), off: int64(off / time.Second)}
	ops := []chat.Op{chat.PutKV{Bucket: bucketNaps, Key: x.key(), Value: Uint64Bytes(uint64(x.off))}}
	for _, old := range known[:max(0, len(known)+1-maxNaps)] {
		ops = append(ops, chat.DeleteKV{Bucket: bucketNaps, Key: old.key()})
	}
	if err := n.store.Commit(ctx, ops...); err != nil {
		return fmt.Errorf("chat: count time switched off: %w", err)
	}
	return nil
}

func (n Nap) key() string { return string(Uint64Bytes(uint64(n.began))) }

// After returns, in order, the naps whose following run began after the given time, in ms of
// Clock.Elapsed.
func (n *Naps) After(began int64) (list []Nap, err error) {
	for p, err := range n.store.List(bucketNaps, "") {
		if err != nil {
			return nil, fmt.Errorf("chat: read time switched off: %w", err)
		}
		if len(p.Key) != 8 || len(p.Value) != 8 {
			return nil, fmt.Errorf("chat: read time switched off: %w", ErrShape)
		}
		if x := (Nap{int64(uintOf([]byte(p.Key))), int64(uintOf(p.Value))}); x.began > began {
			list = append(list, x)
		}
	}
	return list, nil
}

// CountNaps ages the user's rows by the naps not yet applied to them. Each row records the last
// nap applied, so an interrupted call can safely be repeated.
func (st *Stamps) CountNaps(ctx context.Context) error {
	n := st.naps
	n.Began()
	var counted int64
	st.recs.Read(recNaps, &counted)
	list, err := n.After(counted)
	if err != nil || len(list) == 0 {
		return err
	}
	const atOnce = 200
	t, rows := st.hist.Begin(), 0
	for p, err := range n.store.List(BucketChat, st.hist.Key(KindExpiry)) {
		if err != nil {
			return fmt.Errorf("chat: count time switched off: %w", err)
		}
		if err := st.countNapsOf(t, p.Key, list); err != nil {
			return err
		}
		rows++
		if rows%atOnce == 0 {
			if err := st.hist.Commit(ctx, t); err != nil {
				return err
			}
			t = st.hist.Begin()
		}
	}
	set := st.clockLog
	set.Settings = slices.Clone(set.Settings)
	for i := range set.Settings {
		for _, x := range list {
			x.move(&set.Settings[i].At, time.Millisecond)
		}
	}
	st.recs.Set(t, recClock, set)
	st.recs.Set(t, recNaps, list[len(list)-1].began)
	t.Then(func() { st.clockLog = set })
	return st.hist.Commit(ctx, t)
}

// countNapsOf applies naps to the row of one expiry index entry. To survive a crash, it writes
// the new entry first, then the row, and deletes the old entry last.
func (st *Stamps) countNapsOf(t *Tx, key string, list []Nap) error {
	_, id, ok := ParseExpiry(key[len(st.User)+1:])
	if !ok {
		return fmt.Errorf("chat: count time switched off: %w", ErrShape)
	}
	r, err := st.hist.Get(id)
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, ErrUnreadable) {
		return nil // the sweep removes it
	}
	if err != nil {
		return err
	}
	before := r.Run
	for _, x := range list {
		x.age(r)
	}
	if r.Run != before {
		t.Add(st.hist.ExpiryOp(r))
		st.hist.Change(t, r)
	}
	if key != st.hist.ExpiryKey(r) {
		t.Add(chat.DeleteKV{Bucket: BucketChat, Key: key})
	}
	return nil
}

// age applies the nap to a row written before it. Timers that started after the nap, such as a
// burn timer or an expired message's placeholder, are not changed.
func (n Nap) age(r *Record) {
	if r.Run >= n.began {
		return
	}
	r.Run = n.began
	if r.Transit != nil {
		r.Transit.Unaged = false
	}
	n.move(&r.At, time.Millisecond)
	if r.Note > 0 && r.Ends-int64(ExpiredNote/time.Second) >= n.began/1000 {
		r.Note += n.off // only the message's own expiry moves, not the placeholder's
	} else {
		r.Ends -= n.off
	}
	if r.BurnEnds > 0 && r.BurnEnds-r.Burn < n.began/1000 {
		// The result is at least 1, because 0 means that no burn timer runs.
		r.BurnEnds = max(1, r.BurnEnds-n.off)
	}
	for i := range r.Past {
		n.move(&r.Past[i].At, time.Second)
	}
	for _, b := range []*SealedRecord{r.Sealed, r.Blob()} {
		if b != nil {
			n.move(&b.At, time.Second)
		}
	}
}

// move sets a Clock.Elapsed value back by the nap, if it is not zero and precedes the nap. The
// result may be negative.
func (n Nap) move(at *int64, unit time.Duration) {
	if *at != 0 && *at < n.began/int64(unit/time.Millisecond) {
		*at -= n.off * int64(time.Second/unit)
	}
}

// Lacking returns the total seconds of the naps that an expiry index entry has not accounted
// for, given the entry's value. Earlier versions wrote a one-byte value, for which all naps
// count.
func Lacking(list []Nap, entry []byte) (off int64) {
	var run uint64
	if len(entry) == 8 {
		run = binary.BigEndian.Uint64(entry)
	}
	for _, n := range list {
		if uint64(n.began) > run {
			off += n.off
		}
	}
	return off
}
