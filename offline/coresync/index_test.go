package coresync

import (
	"bytes"
	"crypto/sha256"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// variant is new mail with a changed header.
func variant(t testing.TB, tag identity.Tag, change func(*bundle.Header)) Item {
	t.Helper()
	b := mail(t, tag, 300)
	change(&b.Header)
	b, err := bundle.New(b.Header, b.Payload, 0)
	if err != nil {
		t.Fatal(err)
	}
	return Item{Bundle: &b}
}

func withPrecedence(t testing.TB, tag identity.Tag, p bundle.Precedence) Item {
	return variant(t, tag, func(h *bundle.Header) { h.Precedence = p })
}

func control(t testing.TB, tag identity.Tag, urgent bool) Item {
	it := variant(t, tag, func(h *bundle.Header) { h.Kind, h.Precedence = bundle.KindControl, bundle.Priority })
	it.Urgent = urgent
	return it
}

var aSeries = bundle.Serial{Number: bundle.MaxSerial, Key: bundle.PurgeKey{9}}

func livePosition(t testing.TB, tag identity.Tag, n uint8) Item {
	return variant(t, tag, func(h *bundle.Header) {
		h.Flags, h.Serial, h.Commitment = bundle.FlagLive, aSeries.Back(n), aSeries.Back(n+1).Key.Commit(tag)
	})
}

func purgeOf(it Item) Item {
	r := bundle.NewPurgeRecord(*it.Bundle, aKey)
	return Item{Purge: &r}
}

func keyOf(it Item) itemKey { return itemKey{it.ID(), it.Purge != nil} }

func keysOf(items ...Item) (keys []itemKey) {
	for _, it := range items {
		keys = append(keys, keyOf(it))
	}
	return keys
}

// indexRig is an index with one feed of one mailbox.
type indexRig struct {
	*index
	tag  identity.Tag
	poll question
}

func newIndexRig() *indexRig {
	r := &indexRig{index: newIndex(), tag: newTag(), poll: question{Size: pollLeast, Wanted: bytes.Repeat([]byte{0xff}, maxListed/8)}}
	r.expire(time.Now())
	r.openFeed("node", nil, []byte{1})
	r.follow("node", question{Turn: 1, Tags: r.tag[:]})
	return r
}

func (r *indexRig) store(items ...Item) {
	for _, it := range items {
		r.add(storedMessage{subject: it.subject(), data: it.content(), at: mark{r.last.seq + 1, r.now.UnixNano()}, urgent: it.Urgent})
	}
}

// drain polls until nothing comes. Unless lose is 0, one answer in so many is lost.
func (r *indexRig) drain(lose uint32) (got []itemKey) {
	for {
		r.poll.Turn++
		r.beginPoll("node", r.poll)
		d, _ := r.next("node", r.poll)
		if r.poll.Again = lose > 0 && r.poll.Turn%lose == 0; r.poll.Again {
			continue
		}
		if r.poll.Seen = r.poll.Turn; len(d.items)+len(d.offers) == 0 {
			return got
		}
		for _, e := range d.items {
			got = append(got, e.itemKey)
		}
	}
}

func TestFeedOrderAfterDaysOffline(t *testing.T) {
	r := newIndexRig()
	week := func(h *bundle.Header) { h.Lifetime = 7 * 24 * time.Hour }
	routine := variant(t, r.tag, week)
	r.store(routine, withPrecedence(t, r.tag, bundle.Flash), variant(t, r.tag, func(h *bundle.Header) { week(h); h.Flags = bundle.FlagLive }))
	r.expire(r.now.Add(3 * 24 * time.Hour))
	priority, immediate, flash := withPrecedence(t, r.tag, bundle.Priority), withPrecedence(t, r.tag, bundle.Immediate), withPrecedence(t, r.tag, bundle.Flash)
	prekey, revocation, newest := control(t, r.tag, false), control(t, r.tag, true), livePosition(t, r.tag, 3)
	epoch, recalled := variant(t, r.tag, func(h *bundle.Header) { h.Kind = bundle.KindEpoch }), variant(t, r.tag, week)
	r.store(livePosition(t, r.tag, 1), newest, livePosition(t, r.tag, 2), recalled, purgeOf(recalled), priority, prekey, immediate, epoch, revocation, flash)
	r.store(withPrecedence(t, newTag(), bundle.Flash))

	r.poll.Minimum = uint8(bundle.Immediate)
	if got, want := r.drain(0), keysOf(revocation, flash, epoch, immediate, prekey); !slices.Equal(got, want) {
		t.Errorf("with a minimum precedence: %v, want %v", got, want)
	}
	r.poll.Minimum = 0
	if got, want := r.drain(0), keysOf(priority, routine, newest, purgeOf(recalled)); !slices.Equal(got, want) {
		t.Errorf("the rest: %v, want %v", got, want)
	}
	if len(r.dead) != 5 {
		t.Errorf("%d to delete, want the expired, the stale, the recalled and two replaced", len(r.dead))
	}
	r.expire(r.now.Add(boxAge))
	if n := len(r.byKey) + len(r.byTag) + len(r.series) + len(r.expiry); n > 0 {
		t.Errorf("%d entries outlive all messages", n)
	}
}

func TestFeedSurvivesLostAnswers(t *testing.T) {
	for _, lose := range []uint32{3, 4, 7} {
		r, left := newIndexRig(), map[itemKey]int{}
		for range 3 {
			for i := range 60 {
				it := withPrecedence(t, r.tag, bundle.Precedence(i%4))
				r.store(it)
				left[keyOf(it)]++
			}
			for _, k := range r.drain(lose) {
				left[k]--
			}
		}
		for k, n := range left {
			if n != 0 {
				t.Fatalf("one answer in %d lost: %v came %d times", lose, k.id, 1-n)
			}
		}
	}
}

func TestCoreDeletesNothingWithoutProof(t *testing.T) {
	r := newIndexRig()
	text, revocation := withPrecedence(t, r.tag, bundle.Routine), control(t, r.tag, true)
	archived := variant(t, r.tag, func(h *bundle.Header) { h.Flags = bundle.FlagArchive })
	foreign := variant(t, r.tag, func(h *bundle.Header) { h.Flags, h.Serial = bundle.FlagLive, aSeries.Back(1) })
	wrongKey, older := purgeOf(text), text
	wrongKey.Purge.Key[0]++
	older.Aged = func() uint32 { return 1 << 30 }
	r.store(text, revocation, archived, foreign, wrongKey, older, purgeOf(revocation), purgeOf(archived), livePosition(t, r.tag, 2))
	got := r.drain(0)
	for i, k := range keysOf(text, revocation, archived, foreign) {
		if !slices.Contains(got, k) || slices.ContainsFunc(r.dead, func(e *indexed) bool { return e.at.seq == uint64(i+1) }) {
			t.Errorf("bundle %d is lost", i+1)
		}
	}
	if r.beginPoll("another node", question{Turn: 1000}) != nil {
		t.Error("another node polls the feed")
	}
}

func TestBudgetOutlastsARestartButNotTheDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Metering{Minimum: bundle.Priority, DailyBytes: 1000, File: filepath.Join(t.TempDir(), "core", "usage")}
		m, day := newMeter(c), time.Now().UTC().Day()
		go m.run(t.Context(), func(err error) { t.Error(err) })
		m.add(1000)
		time.Sleep(meterSave + time.Second)
		restarted := newMeter(c)
		if got := restarted.minimum(); got != bundle.Flash {
			t.Errorf("after a restart the minimum is %v", got)
		}
		if err := restarted.await(t.Context()); err != nil || restarted.minimum() != bundle.Priority || time.Now().UTC().Day() != day+1 {
			t.Errorf("at %v the minimum is %v, %v", time.Now(), restarted.minimum(), err)
		}
	})
}

func FuzzFeedFormats(f *testing.F) {
	it := livePosition(f, newTag(), 2)
	f.Add(appendItem(appendItem(nil, it), purgeOf(control(f, newTag(), false))))
	f.Add(packShortNames([]Name{{Tag: newTag()}, {Purge: true}, {}}))
	f.Add(make([]byte, markBytes+1+tagBytes))
	f.Fuzz(func(t *testing.T, raw []byte) {
		parcels, _ := readItems(raw)
		for _, p := range parcels {
			if again, err := readItems(appendItem(nil, p.item())); err != nil || again[0].ID != p.ID {
				t.Fatalf("an item changes: %v", err)
			}
			newIndexRig().store(p.item(), p.item())
		}
		names, _ := readShortNames(raw)
		if again, err := readShortNames(packShortNames(names)); err != nil || !slices.Equal(again, names) {
			t.Fatalf("names change: %v", err)
		}
		file := slices.Concat([]byte(checkpointHead), make([]byte, 16), raw)
		sum := sha256.Sum256(file)
		saved := readCheckpoint(append(file, sum[:]...), [16]byte{}).encode([16]byte{})
		if readCheckpoint(saved, [16]byte{1}).boxes != nil || readCheckpoint(saved[:len(saved)-1], [16]byte{}).boxes != nil {
			t.Fatal("the checkpoint of another core, or a truncated one, is used")
		}
	})
}
