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

// bucketNaps holds, in the clear, for how long the node was off before runs
// that learnt of it only later. The key is a nap's began, the value its off, of
// 8 B each.
const bucketNaps = "chat-naps"

// maxNaps is how many naps are kept; content of users who have not logged in
// since lasts longer by those before.
const maxNaps = 4096

// recNaps is the record of the last nap that a user's rows have counted: its
// began.
const recNaps = "naps"

// A Nap is time switched off that Clock.Elapsed lacks, since it became known in
// the middle of a run. What was written before that run is older by it; what was
// written since is not.
type Nap struct {
	began int64 // ms of Clock.Elapsed at which the run began
	off   int64 // s
}

// Naps counts them, for each user at the next sweep or login.
type Naps struct {
	store chat.Store
	Began func() int64 // of this run; every row says in which run it was written
}

func NewNaps(store chat.Store, clock chat.Clock) *Naps {
	n := &Naps{store: store}
	n.Began = sync.OnceValue(func() int64 {
		began := max(2, clock.Elapsed().Milliseconds())
		if list, err := n.After(began - 1); err == nil && len(list) > 0 {
			began = list[len(list)-1].began + 1 // a crash took back some of the time lived through
		}
		return began
	})
	return n
}

// Add notes a nap before this run.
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

// After lists the naps before runs that began later than a moment, in order.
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

// CountNaps takes from a user's rows the naps that they have not counted. Every row
// remembers the last one, so it may be cut short and begin again.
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
		if rows++; rows%atOnce == 0 {
			if err := st.hist.Commit(ctx, t); err != nil {
				return err
			}
			t = st.hist.Begin()
		}
	}
	set := st.set
	set.Settings = slices.Clone(set.Settings)
	for i := range set.Settings {
		for _, x := range list {
			x.move(&set.Settings[i].At, time.Millisecond)
		}
	}
	st.recs.Set(t, recClock, set)
	st.recs.Set(t, recNaps, list[len(list)-1].began)
	t.Then(func() { st.set = set })
	return st.hist.Commit(ctx, t)
}

// countNapsOf looks at one row of the expiry index. Its new entry is written before
// it and the old one goes after it, as a crash may come in between.
func (st *Stamps) countNapsOf(t *Tx, key string, list []Nap) error {
	_, id, ok := ParseExpiry(key[len(st.User)+1:])
	if !ok {
		return fmt.Errorf("chat: count time switched off: %w", ErrShape)
	}
	r, err := st.hist.Get(id)
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, ErrUnreadable) {
		return nil // for the sweep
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

// age makes a row older by a nap, if it was written before. What began since,
// as the burn time of a message that was read or the note of one that ended,
// goes on as it is.
func (n Nap) age(r *Record) {
	if r.Run >= n.began {
		return
	}
	r.Run = n.began
	n.move(&r.At, time.Millisecond)
	if r.Note > 0 && r.Ends-int64(ExpiredNote/time.Second) >= n.began/1000 {
		r.Note += n.off // the message's own end is before the note's
	} else {
		r.Ends -= n.off
	}
	if r.BurnEnds > 0 && r.BurnEnds-r.Burn < n.began/1000 {
		r.BurnEnds = max(1, r.BurnEnds-n.off) // 0: none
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

// move puts a moment of Clock.Elapsed, if there is one and it was before the
// nap, as far back as it is now. It may be before the store was made.
func (n Nap) move(at *int64, unit time.Duration) {
	if *at != 0 && *at < n.began/int64(unit/time.Millisecond) {
		*at -= n.off * int64(time.Second/unit)
	}
}

// Lacking is how many seconds an entry of the expiry index is too late. Earlier
// versions wrote one byte, and counted all naps themselves.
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
