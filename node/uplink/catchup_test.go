package uplink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/offline/coresync"
)

func noDownloads() *downloads {
	return newDownloads(nil, func(blob.Root) ([]int, bool) { return nil, false }, nil)
}

// A core with these things in its mailboxes.
type fakeLists map[coresync.Name]error

func (f fakeLists) List(context.Context, coresync.Mailboxes) ([]coresync.Name, error) {
	return slices.Collect(maps.Keys(f)), nil
}

func (fakeLists) Ack(coresync.Parcel)  {}
func (fakeLists) Hold(coresync.Parcel) {}

func (f fakeLists) Fetch(_ context.Context, n coresync.Name) (p coresync.Parcel, err error) {
	return p, f[n]
}

// What is malformed is no reason to list its mailbox again and again; what
// could not be fetched is, and what is listed and then said to be absent, until
// the list does not name it any more.
func TestCoreMalformedIsListedOnce(t *testing.T) {
	ledger, err := coresync.OpenLedger(t.TempDir(), [16]byte{1})
	if err != nil {
		t.Fatal(err)
	}
	defer ledger.Close()
	done, err := openCursor(filepath.Join(t.TempDir(), "mailboxes"), [16]byte{1}, write)
	if err != nil {
		t.Fatal(err)
	}
	core := fakeLists{
		{Tag: identity.Tag{1}, ID: bundle.ID{1}}:                   coresync.ErrMalformed,
		{Tag: identity.Tag{2}, ID: bundle.ID{2}}:                   coresync.ErrAbsent,
		{Tag: identity.Tag{3, 'p'}, ID: bundle.ID{3}, Purge: true}: fmt.Errorf("wrapped: %w", coresync.ErrMalformed),
	}
	c := &session{client: core, cursor: done, store: newCoreStore(t.Context(), nil, ledger, nil, noDownloads())}
	core[coresync.Name{Tag: identity.Tag{4}}] = io.ErrUnexpectedEOF
	if _, err := c.catchUpOnce(t.Context(), boxes(1, 2, 3, 4), 0); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a broken connection: %v", err)
	}
	if m, _ := done.Behind(boxes(1, 2, 3, 4)); len(m.Tags) != 4 {
		t.Errorf("after a broken connection only %v are listed again", m.Tags)
	}
	delete(core, coresync.Name{Tag: identity.Tag{4}})
	if again, err := c.catchUpOnce(t.Context(), boxes(1, 2, 3, 4), 0); again != catchUpMin || err != nil {
		t.Errorf("one is absent: %v, %v", again, err)
	}
	if m, _ := done.Behind(boxes(1, 2, 3, 4)); !slices.Equal(m.Tags, []identity.Tag{{2}}) || len(m.Purges) != 0 {
		t.Errorf("one is absent: listed again are %v", m)
	}
	delete(core, coresync.Name{Tag: identity.Tag{2}, ID: bundle.ID{2}})
	if again, err := c.catchUpOnce(t.Context(), boxes(2), 0); again != 0 || err != nil {
		t.Errorf("nothing to take: %v, %v", again, err)
	}
	if m, _ := done.Behind(boxes(1, 2, 3, 4)); len(m.Tags)+len(m.Purges) != 0 {
		t.Errorf("listed again: %v", m)
	}
}

// A core that chooses a leader takes long to deliver from a new mailbox. What comes
// into it meanwhile is found only by a list that begins after that.
func TestCoreListCountsOnceTheCoreDelivers(t *testing.T) {
	c, err := openCursor(filepath.Join(t.TempDir(), "mailboxes"), [16]byte{1}, write)
	if err != nil {
		t.Fatal(err)
	}
	since, both := time.Unix(1, 0), boxes(1, 2)
	if err := errors.Join(c.Keep(boxes(1)), c.Delivered(since), c.Keep(both)); err != nil {
		t.Fatal(err)
	}
	behind := func(when string, want ...identity.Tag) int {
		t.Helper()
		m, asOf := c.Behind(both)
		if !slices.Equal(m.Tags, want) {
			t.Errorf("%s: %v need a list, want %v", when, m.Tags, want)
		}
		return asOf
	}
	early := behind("before the core's answer", identity.Tag{1})
	c.Add(both, early)
	if err := c.Delivered(since); err != nil {
		t.Fatal(err)
	}
	c.Add(both, early)
	c.Add(both, behind("after lists that began before it", identity.Tag{2}))
	behind("after a list that began after it")
}

// The purge records of a conversation are read on when its last bundle has
// arrived, for a day, and the newest ones if there are too many.
func TestCorePurgesLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger, err := coresync.OpenLedger(t.TempDir(), [16]byte{1})
		if err != nil {
			t.Fatal(err)
		}
		defer ledger.Close()
		s := newCoreStore(t.Context(), nil, ledger, nil, noDownloads())
		s.resumePurges([]identity.Tag{{9}})
		put := func(n byte) {
			rec := mesh.Record{ID: bundle.ID{n}, Header: bundle.Header{Tag: identity.Tag{n}}}
			s.item(mesh.PutBundle{Record: rec}, time.Now())
		}
		want := func(most int, of ...byte) {
			t.Helper()
			got := s.purgeTags(most)
			var first []byte
			for _, g := range got {
				first = append(first, g[0])
			}
			slices.Sort(first)
			if !slices.Equal(first, of) {
				t.Errorf("read %v, want %v", first, of)
			}
		}
		time.Sleep(time.Hour)
		put(1)
		time.Sleep(time.Hour)
		put(2)
		s.item(mesh.PutTombstone{Tombstone: mesh.Tombstone{ID: bundle.ID{2}}}, time.Now())
		want(10, 1, 2, 9)
		want(2, 1, 2)
		time.Sleep(purgesLinger)
		want(10, 1, 2) // 1 still lives, 2 is just a day old
		time.Sleep(time.Second)
		want(10, 1)
	})
}

// A node that reads the tag it has written to is given its own bundle and the
// purge record of it: neither takes the other's place.
func TestCoreBundleAndItsPurgeWaitSideBySide(t *testing.T) {
	ledger, err := coresync.OpenLedger(t.TempDir(), [16]byte{1})
	if err != nil {
		t.Fatal(err)
	}
	defer ledger.Close()
	s := newCoreStore(t.Context(), nil, ledger, nil, noDownloads())
	key := bundle.PurgeKey{7}
	b, err := bundle.New(bundle.Header{Version: 1, Tag: identity.Tag{1}, Lifetime: time.Hour, Commitment: key.Commit(identity.Tag{1})}, []byte("x"), 0)
	if err != nil {
		t.Fatal(err)
	}
	id := b.ID()
	parcels := []coresync.Parcel{{ID: id, Bundle: &b}, {ID: id, Purge: &bundle.PurgeRecord{Header: b.Header, Key: key}}}
	for first := range parcels {
		s.take(parcels[first])
		s.take(parcels[1-first])
		if _, _, err := s.Load(t.Context(), id); err != nil {
			t.Errorf("the bundle: %v", err)
		}
		if _, err := s.Tombstone(t.Context(), id); err != nil {
			t.Errorf("its purge record: %v", err)
		}
		if it, _, _ := s.item(mesh.PutTombstone{Tombstone: mesh.Tombstone{ID: id}}, time.Now()); it != nil {
			t.Error("the purge record goes back to where it came from")
		}
		s.drop(parcels[first], false)
		if ids, _ := s.waiting(); len(ids) != 1 || !s.has(coresync.Name{ID: id, Purge: first == 0}) || s.has(coresync.Name{ID: id, Purge: first == 1}) {
			t.Errorf("one is dropped: %d are left", len(ids))
		}
		s.drop(parcels[1-first], false)
	}
}

// fullCore has one bundle in a mailbox and counts what is done with it.
type fullCore struct {
	b                    *bundle.Bundle
	fetched, acked, held int
}

func (f *fullCore) Ack(coresync.Parcel)  { f.acked++ }
func (f *fullCore) Hold(coresync.Parcel) { f.held++ }

func (f *fullCore) List(context.Context, coresync.Mailboxes) ([]coresync.Name, error) {
	return []coresync.Name{{Tag: f.b.Header.Tag, ID: f.b.ID()}}, nil
}

func (f *fullCore) Fetch(context.Context, coresync.Name) (p coresync.Parcel, err error) {
	f.fetched++
	return p, coresync.ErrAbsent // how it is taken is not looked at here
}

// What the node has no room for takes none of the places that the core has for
// what is delivered and not acknowledged: FLASH still comes. Its mailbox is
// listed again, also after a restart, and it is fetched after a while.
func TestCoreRefusedIsGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger, err := coresync.OpenLedger(t.TempDir(), [16]byte{1})
		if err != nil {
			t.Fatal(err)
		}
		defer ledger.Close()
		path := filepath.Join(t.TempDir(), "mailboxes")
		done, err := openCursor(path, [16]byte{1}, write)
		if err != nil {
			t.Fatal(err)
		}
		done.Add(boxes(1, 2), 0)
		b, err := bundle.New(bundle.Header{Version: 1, Tag: identity.Tag{1}, Lifetime: time.Hour}, []byte("x"), 0)
		if err != nil {
			t.Fatal(err)
		}
		core := &fullCore{b: &b}
		c := &session{client: core, cursor: done, store: newCoreStore(t.Context(), nil, ledger, nil, noDownloads()), relist: make(chan struct{}, 1)}
		refuse := func() {
			t.Helper()
			c.store.take(coresync.Parcel{ID: b.ID(), Bundle: &b})
			_, waiting := c.store.waiting()
			c.settleOne(waiting[0], mesh.Standing{State: mesh.StateRefused}, mesh.Standing{})
		}
		refuse()
		if core.acked != 1 || c.store.spoolLen() != 0 || len(c.relist) != 1 {
			t.Errorf("acknowledged %d, %d wait here, to be looked at: %d", core.acked, c.store.spoolLen(), len(c.relist))
		}
		again, err := openCursor(path, [16]byte{1}, write)
		if err != nil {
			t.Fatal(err)
		}
		if m, _ := again.Behind(boxes(1, 2)); !slices.Equal(m.Tags, []identity.Tag{{1}}) {
			t.Errorf("after a restart %v need a list", m.Tags)
		}
		look := func(fetched int, want time.Duration) {
			t.Helper()
			m, asOf := c.cursor.Behind(boxes(1, 2))
			again, err := c.catchUpOnce(t.Context(), m, asOf)
			if err != nil || len(m.Tags) != 1 || core.fetched != fetched || again != want {
				t.Errorf("listed %v, fetched %d, again in %v, %v; want %d and %v", m.Tags, core.fetched, again, err, fetched, want)
			}
		}
		look(0, backoffMin)
		time.Sleep(backoffMin)
		look(1, catchUpMin)
		refuse()
		look(1, 2*backoffMin)
		for range 9 {
			refuse()
		}
		look(1, backoffMax)
	})
}

// The core delivers a parcel again after a minute unless it hears that the node is
// still taking it. One that is delivered again has waited since it came first.
func TestCorePatienceEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done, err := openCursor(filepath.Join(t.TempDir(), "mailboxes"), [16]byte{1}, write)
		if err != nil {
			t.Fatal(err)
		}
		core := &fullCore{}
		c := &session{client: core, cursor: done, store: newCoreStore(t.Context(), nil, nil, nil, noDownloads()), relist: make(chan struct{}, 1)}
		p := coresync.Parcel{ID: bundle.ID{1}, Purge: &bundle.PurgeRecord{}}
		c.store.take(p)
		for s := 0; s <= int(parcelTimeout/time.Second); s++ {
			if s == 50 {
				c.store.take(p)
			}
			_, waiting := c.store.waiting()
			if len(waiting) != 1 {
				t.Fatalf("%d s: %d wait", s, len(waiting))
			}
			c.settleOne(waiting[0], mesh.Standing{State: mesh.StateWriting}, mesh.Standing{})
			time.Sleep(time.Second)
		}
		if _, waiting := c.store.waiting(); core.held < 4 || core.acked != 0 || len(waiting) != 1 {
			t.Errorf("held %d times, acknowledged %d, %d wait", core.held, core.acked, len(waiting))
		}
		_, waiting := c.store.waiting()
		c.settleOne(waiting[0], mesh.Standing{State: mesh.StateWriting}, mesh.Standing{})
		if core.acked != 1 || c.store.spoolLen() != 0 {
			t.Errorf("after %v it is acknowledged %d times, %d wait", parcelTimeout, core.acked, c.store.spoolLen())
		}
	})
}
