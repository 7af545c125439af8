package store_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/store"
	"outrider/store/internal/vfs"
	"outrider/store/keep"
	"outrider/store/storetest"
)

// A worn is a store of everything there is, left as a kill leaves it.
type worn struct {
	dir     string
	o       store.Options
	bundles []store.PutBundle
	epoch   [8]byte
	seq     uint64
}

const wornRows = 60

func newWorn(t *testing.T) *worn {
	t.Helper()
	live := t.TempDir()
	w := &worn{dir: t.TempDir()}
	s := open(t, live, store.Options{})
	for round := range 2 { // a table, then a log
		for n := range wornRows {
			payload := make([]byte, 700)
			rand.Read(payload)
			meta := store.Meta{Seq: uint64(round*wornRows + n + 1), Due: uint64(n), Own: true}
			p := storetest.Draft{Payload: payload, Tag: identity.Tag{1}, Precedence: bundle.Priority, Meta: meta}.Put(t)
			must(t, s.Commit(t.Context(), p,
				store.PutKV{Bucket: "b", Key: fmt.Sprint(round, n), Value: bytes.Repeat([]byte{byte(n)}, 300)},
				store.PutRow{Row: store.Row{User: identity.UserID{1}, Conv: [16]byte{byte(n % 3)}, Msg: [16]byte{byte(round), byte(n)}, Order: uint64(n), Data: make([]byte, 300)}},
			))
			w.bundles = append(w.bundles, p)
		}
		if round == 0 {
			must(t, s.Commit(t.Context(), store.DeleteBundle{ID: w.bundles[0].Record.ID}, store.PutPurge{Purge: storetest.Purge(t, w.bundles[0], store.Meta{Due: 9})}))
			must(t, s.Close())
			s = open(t, live, store.Options{})
		}
	}
	w.bundles = w.bundles[1:]
	w.epoch, w.seq = s.Epoch(), s.LastSeq()
	must(t, os.CopyFS(w.dir, os.DirFS(live)))
	must(t, s.Close())
	return w
}

func (w *worn) copy(t *testing.T) *worn {
	t.Helper()
	c := *w
	c.dir = t.TempDir()
	c.o.Shelf = keep.NewShelf(c.dir, filepath.Join(c.dir, "damaged"))
	must(t, os.CopyFS(c.dir, os.DirFS(w.dir)))
	return &c
}

// whole checks that all parts of a store agree with each other, and returns how
// many bundles and rows there are.
func whole(t *testing.T, s *store.Store) (bundles, rows int) {
	t.Helper()
	list := func(q store.Query) (ids []bundle.ID) {
		for r, err := range s.Bundles(q) {
			must(t, err)
			ids = append(ids, r.ID)
		}
		slices.SortFunc(ids, func(a, b bundle.ID) int { return bytes.Compare(a[:], b[:]) })
		return ids
	}
	all := list(store.Query{Index: store.ByID})
	for _, index := range []store.Index{store.ByExpiry, store.ByPrecedence} {
		if got := list(store.Query{Index: index}); !slices.Equal(got, all) {
			t.Errorf("index %d leads to %d of %d bundles", index, len(got), len(all))
		}
	}
	for _, id := range all {
		if _, err := s.Payload(id); err != nil {
			t.Errorf("payload: %v", err)
		}
	}
	convs, err := s.Convs(identity.UserID{1})
	must(t, err)
	for _, c := range convs {
		page, err := s.Rows(identity.UserID{1}, c.ID, 1<<40, 1000)
		must(t, err)
		if len(page) == 0 || page[0].Order != c.Order {
			t.Errorf("a conversation of %d rows says that its newest is %d", len(page), c.Order)
		}
		for _, r := range page {
			if _, err := s.Row(r.User, r.Msg); err != nil {
				t.Errorf("row: %v", err)
			}
		}
		rows += len(page)
	}
	if st := statsOf(t, s); st.Bundles != uint64(len(all)) || st.Rows != uint64(rows) {
		t.Errorf("counted %d bundles and %d rows, there are %d and %d", st.Bundles, st.Rows, len(all), rows)
	}
	return len(all), rows
}

// What a disk does to the index costs what it hit: the rest is there, all of it
// fits together, and the store goes on. Neighbours are to compare anew.
func TestDamagedIndex(t *testing.T) {
	made := newWorn(t)
	index, err := os.ReadDir(filepath.Join(made.dir, "index"))
	must(t, err)
	for _, e := range index {
		if ext := filepath.Ext(e.Name()); ext != ".sst" && ext != ".mem" {
			continue
		}
		for _, how := range []string{"a bit", "a sector", "gone"} {
			t.Run(e.Name()+"/"+how, func(t *testing.T) {
				w := made.copy(t)
				path := filepath.Join(w.dir, "index", e.Name())
				raw, err := os.ReadFile(path)
				must(t, err)
				middle := len(bytes.TrimRight(raw, "\x00")) / 2
				switch how {
				case "a bit":
					raw[middle] ^= 4
				case "a sector":
					clear(raw[middle : middle+512])
				}
				must(t, os.WriteFile(path, raw, 0o600))
				if how == "gone" {
					must(t, os.Remove(path))
				}
				s := open(t, w.dir, w.o)
				bundles, rows := whole(t, s)
				all, allRows := len(w.bundles), 2*wornRows
				switch {
				case how == "a bit" && (bundles != all || rows != allRows || s.Epoch() != w.epoch):
					t.Errorf("a flipped bit cost %d bundles and %d rows", all-bundles, allRows-rows)
				case how == "a sector" && (bundles < all-15 || rows < allRows-15):
					t.Errorf("a sector cost %d bundles and %d rows", all-bundles, allRows-rows)
				case how == "gone" && e.Name()[0] == '0' && filepath.Ext(e.Name()) == ".sst" && (bundles < wornRows-1 || s.Epoch() == w.epoch):
					t.Errorf("%d bundles left, epoch %x", bundles, s.Epoch())
				}
				if bundles < all && how != "gone" && (s.Epoch() == w.epoch || s.LastSeq() <= w.seq) {
					t.Error("neighbours will not compare anew")
				}
				readable(t, s, put(t, s, 1000))
				must(t, s.Close())
				s = open(t, w.dir, w.o)
				if again, _ := whole(t, s); again != bundles+1 {
					t.Errorf("%d bundles at the next start, were %d", again, bundles+1)
				}
				must(t, s.Close())
			})
		}
	}
}

// A store whose index is gone as a whole begins anew, and throws no payload
// away.
func TestIndexGone(t *testing.T) {
	w := newWorn(t).copy(t)
	must(t, os.RemoveAll(filepath.Join(w.dir, "index")))
	s := open(t, w.dir, w.o)
	defer s.Close()
	if bundles, _ := whole(t, s); bundles != 0 {
		t.Errorf("%d bundles out of nothing", bundles)
	}
	readable(t, s, put(t, s, 1000))
	kept := 0
	for _, n := range w.o.Shelf.Notes() {
		if n.Kept != "" && n.Lost {
			kept++
		}
	}
	if kept != 1 {
		t.Errorf("%d segments kept: %+v", kept, w.o.Shelf.Notes())
	}
}

// A flipped bit in the payload of mail that was written here, of which there
// may be no other copy, is put right when it is read, once.
func TestOwnPayloadIsMended(t *testing.T) {
	w := newWorn(t).copy(t)
	path := filepath.Join(w.dir, "payload", "00000001.seg")
	raw, err := os.ReadFile(path)
	must(t, err)
	mine := w.bundles[5]
	at := bytes.Index(raw, mine.Payload) + 333
	raw[at] ^= 0x20
	must(t, os.WriteFile(path, raw, 0o600))
	s := open(t, w.dir, w.o)
	readable(t, s, mine)
	must(t, s.Close())
	if raw, err = os.ReadFile(path); err != nil || !bytes.Contains(raw, mine.Payload) {
		t.Errorf("it was not written anew (%v)", err)
	}
}

// A disk that goes away while the store is open ends in an error, in time.
func TestDiskGoesAway(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "db")
	s := open(t, dir, store.Options{})
	put(t, s, 1000)
	if err := s.Failing(); err != nil {
		t.Errorf("failing: %v", err)
	}
	must(t, os.RemoveAll(dir))
	if err := s.Close(); !errors.Is(err, store.ErrBroken) {
		t.Errorf("close without a disk: %v", err)
	}
}

// The space that is kept back is used when the disk is full.
func TestReserve(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, store.Options{FreeFloor: 1 << 20})
	must(t, s.KeepReserve())
	must(t, s.KeepReserve())
	must(t, s.Close())
	name := filepath.Join(dir, "reserve")
	if info, err := os.Stat(name); err != nil || info.Size() != 32<<20 {
		t.Fatalf("reserve: %v", err)
	}
	if s = open(t, dir, store.Options{FS: fullDisk{}}); !s.ReadOnly() { // it stays full
		t.Error("the index is written on a full disk")
	}
	must(t, s.Close())
	if _, err := os.Stat(name); err == nil {
		t.Error("the disk is full, and the reserve is still there")
	}
}

type fullDisk struct{ vfs.OS }

func (fullDisk) Free(string) (uint64, error) { return 1 << 20, nil }

// A tightDisk is full until it has room.
type tightDisk struct {
	vfs.OS
	room *bool
}

func (d tightDisk) Free(dir string) (uint64, error) {
	if *d.room {
		return d.OS.Free(dir)
	}
	return 0, nil
}

// Damage costs no more on a full disk than on one with room, and what the store has
// shown meanwhile is what it goes on with.
func TestDamagedIndexOnFullDisk(t *testing.T) {
	tier.Sweep(t)
	made := newWorn(t)
	change := func(f func(middle []byte)) func(string) error {
		return func(path string) error {
			raw, err := os.ReadFile(path)
			f(raw[len(bytes.TrimRight(raw, "\x00"))/2:])
			return errors.Join(err, os.WriteFile(path, raw, 0o600))
		}
	}
	bit, sector := change(func(b []byte) { b[0] ^= 4 }), change(func(b []byte) { clear(b[:512]) })
	for _, c := range []struct {
		name, files string
		harm        func(string) error
	}{
		{"a bit of a table", "*.sst", bit}, {"a sector of a table", "*.sst", sector}, {"a sector of a log", "*.mem", sector},
		{"no table", "*.sst", os.Remove}, {"no manifest", "MANIFEST", os.Remove}, {"nothing", "*", os.Remove},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := made.copy(t)
			paths, err := filepath.Glob(filepath.Join(w.dir, "index", c.files))
			must(t, err)
			for _, path := range paths {
				must(t, c.harm(path))
			}
			roomy := w.copy(t)
			s := open(t, roomy.dir, roomy.o)
			bundles, rows := whole(t, s)
			must(t, s.Close())

			room := false
			w.o.FS = tightDisk{room: &room}
			s = open(t, w.dir, w.o)
			epoch := s.Epoch()
			same := func(when string) {
				if b, r := whole(t, s); b != bundles || r != rows || s.Epoch() != epoch {
					t.Errorf("%s: %d bundles, %d rows, epoch %x; want %d, %d, %x", when, b, r, s.Epoch(), bundles, rows, epoch)
				}
			}
			same("full")
			wantErr(t, s.Commit(t.Context(), newBundle(t, 1)), store.ErrFull)
			_, err = store.Open(w.dir, w.o)
			wantErr(t, err, store.ErrInUse)
			room = true
			must(t, s.Resume())
			readable(t, s, put(t, s, 1000))
			bundles++
			same("with room")
			must(t, s.Close())
			s = open(t, w.dir, w.o)
			same("at the next start")
			must(t, s.Close())
		})
	}
}
