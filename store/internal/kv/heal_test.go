package kv_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/tier"
	"outrider/store/internal/kv"
	"outrider/store/keep"
)

// fill writes keys in several commits, as a store does: n pairs with values of
// 200 bytes.
func fill(t testing.TB, d *kv.DB, from, n int) {
	t.Helper()
	for i := from; i < from+n; i += 100 {
		var b kv.Batch
		for k := i; k < min(i+100, from+n); k++ {
			b.Set(pair(k))
		}
		must(t, d.Write(&b))
	}
}

func pair(i int) (key, value []byte) {
	return fmt.Appendf(nil, "key%05d", i), bytes.Repeat(fmt.Appendf(nil, "value%05d.", i), 20)
}

// holds counts the pairs that are right and fails on a wrong one.
func holds(t testing.TB, d *kv.DB, n int) (right int) {
	t.Helper()
	for i := range n {
		key, want := pair(i)
		got, err := d.Get(key)
		switch {
		case err == nil && bytes.Equal(got, want):
			right++
		case err == nil:
			t.Fatalf("%s has a wrong value", key)
		}
	}
	return right
}

// A tableful and a logful of pairs, left as a kill leaves them.
func damageable(t *testing.T) (dir string) {
	t.Helper()
	live, dir := t.TempDir(), t.TempDir()
	d := open(t, live)
	fill(t, d, 0, 1500)
	must(t, d.Close()) // makes a table
	d = open(t, live)
	fill(t, d, 1500, 500)
	copyDir(t, live, dir)
	must(t, d.Close())
	return dir
}

const pairs = 2000

func files(t testing.TB, dir string) (out []string) {
	t.Helper()
	list, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range list {
		out = append(out, e.Name())
	}
	return out
}

func reopen(t *testing.T, dir string) (*kv.DB, *keep.Shelf) {
	t.Helper()
	shelf := keep.NewShelf(dir, dir+".damaged")
	d, err := kv.Open(dir, kv.Options{Shelf: shelf})
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return d, shelf
}

// One flipped bit, wherever it is in whichever file, costs nothing.
func TestFlippedBitCostsNothing(t *testing.T) {
	tier.Sweep(t)
	made := damageable(t)
	rng := rand.New(rand.NewPCG(1, 2))
	for _, name := range files(t, made) {
		good, err := os.ReadFile(filepath.Join(made, name))
		must(t, err)
		end := len(bytes.TrimRight(good, "\x00"))
		for _, at := range []int{0, 9, end - 1, end - 8, rng.IntN(end + 1), rng.IntN(end + 1)} {
			if at < 0 || at >= len(good) {
				continue
			}
			dir := t.TempDir()
			copyDir(t, made, dir)
			bad := bytes.Clone(good)
			bad[at] ^= 1 << rng.IntN(8)
			must(t, os.WriteFile(filepath.Join(dir, name), bad, 0o600))
			d, shelf := reopen(t, dir)
			if got := holds(t, d, pairs); got != pairs || d.Unsettled() {
				t.Errorf("%s, byte %d of %d: %d pairs left, unsettled %v: %+v", name, at, end, got, d.Unsettled(), shelf.Notes())
			}
			must(t, d.Close())
		}
	}
}

// Whatever happens to a file, the map opens, says what it did, keeps what the
// file held, and has all that lies elsewhere.
func TestDamageCostsWhatItHit(t *testing.T) {
	tier.Sweep(t)
	made := damageable(t)
	for _, name := range files(t, made) {
		good, err := os.ReadFile(filepath.Join(made, name))
		must(t, err)
		end := max(1, len(bytes.TrimRight(good, "\x00")))
		sector := bytes.Clone(good)
		clear(sector[end/3 : min(end/3+512, end)])
		for what, bad := range map[string][]byte{
			"cut": good[:end*2/3], "empty": {}, "zeros": make([]byte, len(good)), "a sector of zeros": sector, "gone": nil, "unreadable": nil,
		} {
			t.Run(name+"/"+what, func(t *testing.T) {
				dir := t.TempDir()
				copyDir(t, made, dir)
				path := filepath.Join(dir, name)
				must(t, os.Remove(path))
				switch what {
				case "gone":
				case "unreadable":
					must(t, os.Mkdir(path, 0o700)) // read(2) of it is an error
				default:
					must(t, os.WriteFile(path, bad, 0o600))
				}
				onFullDisk, err := kv.Open(dir, kv.Options{ReadOnly: true})
				must(t, err)
				read := holds(t, onFullDisk, pairs)
				must(t, onFullDisk.Close())
				d, shelf := reopen(t, dir)
				got := holds(t, d, pairs)
				if read != got {
					t.Errorf("%d pairs on a full disk, %d with room", read, got)
				}
				fill(t, d, pairs, 100)
				least := map[string]int{".sst": 500, ".mem": 1500}[filepath.Ext(name)]
				switch {
				case least == 0 && got != pairs:
					t.Errorf("%d pairs left although the file holds none", got)
				case got < least:
					t.Errorf("%d pairs left, %d lay elsewhere", got, least)
				case what == "a sector of zeros" && got < pairs-60:
					t.Errorf("%d pairs left after losing a sector", got)
				}
				if notes := shelf.Notes(); got < pairs && what != "gone" && filepath.Ext(name) == ".sst" && (!d.Unsettled() || len(notes) == 0 || !notes[0].Lost) {
					t.Errorf("%d pairs left, unsettled %v, notes %+v", got, d.Unsettled(), notes)
				}
				must(t, d.Settled())
				must(t, d.Close())
				d, _ = reopen(t, dir)
				if again := holds(t, d, pairs+100); again != got+100 || d.Unsettled() {
					t.Errorf("%d pairs at the next start, unsettled %v", again, d.Unsettled())
				}
				must(t, d.Close())
			})
		}
	}
}

// The list of tables holds no pairs, so a cut costs none: also between two of its
// changes, where it looks whole, and on a full disk, where it cannot be written anew.
func TestCutManifestCostsNothing(t *testing.T) {
	const rounds, each = 6, 20 // more tables than badger takes without merging some
	made := t.TempDir()
	for round := range rounds {
		d := open(t, made)
		fill(t, d, round*each, each)
		must(t, d.Close())
		if round != 0 && round != rounds-1 {
			continue
		}
		raw, err := os.ReadFile(filepath.Join(made, "MANIFEST"))
		must(t, err)
		cuts := []int{len(raw) - 1}
		for at := 8; at < len(raw); at += 8 + int(binary.BigEndian.Uint32(raw[at:])) {
			cuts = append(cuts, at)
		}
		for _, at := range cuts {
			dir, want := t.TempDir(), (round+1)*each
			copyDir(t, made, dir)
			must(t, os.Truncate(filepath.Join(dir, "MANIFEST"), int64(at)))
			d, err := kv.Open(dir, kv.Options{ReadOnly: true})
			must(t, err)
			full := holds(t, d, want)
			must(t, d.Resume())
			if got := holds(t, d, want); full != want || got != want {
				t.Errorf("cut at %d of %d: %d of %d pairs on a full disk, %d with room", at, len(raw), full, want, got)
			}
			must(t, d.Close())
		}
	}
}

// A log of which a piece is missing keeps what was behind it: badger by itself
// would cut that off.
func TestDamageInTheMiddleOfALog(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	d := open(t, dir)
	for i := range 1000 {
		must(t, d.Write(batch(fmt.Sprintf("key %04d", i), strings.Repeat("v", 300))))
	}
	copyDir(t, dir, copied)
	must(t, d.Close())
	log := newestLog(t, copied)
	raw, err := os.ReadFile(log)
	must(t, err)
	at := bytes.Index(raw, []byte("key 0100"))
	clear(raw[at : at+512])
	must(t, os.WriteFile(log, raw, 0o600))
	d, shelf := reopen(t, copied)
	defer d.Close()
	if got := len(keys(t, d, kv.Range{})); got < 997 || got == 1000 || !d.Unsettled() {
		t.Errorf("%d of 1,000 keys left, unsettled %v", got, d.Unsettled())
	}
	if notes := shelf.Notes(); len(notes) != 1 || !notes[0].Lost || notes[0].Kept == "" {
		t.Errorf("notes %+v", notes)
	}
}

// A byte that was changed in a table of a real node, which ended the whole
// program, is put right.
func TestTheTableThatPanicked(t *testing.T) {
	raw, err := os.ReadFile("testdata/one-byte-changed.sst")
	must(t, err)
	made := t.TempDir()
	must(t, open(t, made).Close())
	must(t, os.WriteFile(filepath.Join(made, "000002.sst"), raw, 0o600))
	must(t, os.Remove(filepath.Join(made, "MANIFEST"))) // all tables that are there count
	d, shelf := reopen(t, made)
	defer d.Close()
	n := 0
	for _, err := range d.Scan(kv.Range{}) {
		must(t, err)
		n++
	}
	if n == 0 || len(shelf.Notes()) != 2 || shelf.Notes()[1].Lost {
		t.Errorf("%d keys, notes %+v", n, shelf.Notes())
	}
}
