package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

var testPassword = []byte("a good password")

// A tree is the content of a backup, in the order of a directory walk.
type tree struct {
	sources []Source
	content map[string][]byte
}

func (tr *tree) add(name string, content []byte) {
	tr.content[name] = content
	tr.sources = append(tr.sources, Source{
		Entry:     Entry{Name: name, Mode: 0o600, Size: int64(len(content))},
		Essential: !strings.HasPrefix(name, "blobs/"),
		Open:      func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil },
	})
}

func noise(rng *rand.Rand, n int) []byte {
	out := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(rng.Uint32()), byte(rng.Uint32()), byte(rng.Uint32())}).Read(out)
	return out
}

// nodeLike has attachments of the given sizes between keys and a history that compresses.
func nodeLike(rng *rand.Rand, attachments ...int) *tree {
	tr := &tree{content: map[string][]byte{}}
	tr.add("admin", noise(rng, 300))
	tr.sources = append(tr.sources, Source{Entry: Entry{Name: "blobs", Dir: true, Mode: 0o700}})
	for i, size := range attachments {
		tr.add(fmt.Sprintf("blobs/%d.leaves", i), noise(rng, size))
		tr.add(fmt.Sprintf("blobs/%d.proofs", i), append(noise(rng, 400), make([]byte, 2000)...))
	}
	var history []byte
	for range rng.IntN(4000) {
		history = append(append(history, "a row of the history"...), noise(rng, 40)...)
	}
	tr.add("history", append(history, make([]byte, 100_000)...))
	tr.add("lock", nil)
	tr.add("state", noise(rng, 500))
	tr.add("vault", noise(rng, 40_000))
	return tr
}

func (tr *tree) format2(t testing.TB) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := Write(t.Context(), &out, testPassword, cost, Info{Node: "n"}, tr.sources); err != nil {
		t.Fatal(err)
	}
	if got, limit := int64(out.Len()), MaxSize(tr.sources); got > limit {
		t.Errorf("backup of %d bytes, want at most MaxSize = %d", got, limit)
	}
	return out.Bytes()
}

func (tr *tree) format1(t testing.TB) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := Create(t.Context(), &out, testPassword, cost, Info{Node: "n", Files: len(tr.sources)})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range tr.sources {
		err = errors.Join(err, w.Add(s.Entry, bytes.NewReader(tr.content[s.Name])))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// A disk holds a backup. Like a real one, it fails a whole read that touches a bad sector.
type disk struct {
	*bytes.Reader
	bad map[int64]bool // by sector number
}

func (d disk) Read(p []byte) (int, error) {
	at := d.Size() - int64(d.Len())
	for s := at / sectorSize; s*sectorSize < at+int64(min(len(p), d.Len())); s++ {
		if d.bad[s] {
			return 0, &fs.PathError{Op: "read", Path: "disk", Err: syscall.EIO}
		}
	}
	return d.Reader.Read(p)
}

// scan reads a backup and checks what holds for any damage: each byte that is returned is
// right and comes once, and the report accounts for all others. It returns the files that
// are not whole.
func (tr *tree) scan(t testing.TB, in io.Reader) (r Report, lost []string, err error) {
	t.Helper()
	s, err := Scan(t.Context(), in, testPassword)
	if err != nil {
		return r, nil, err
	}
	defer s.Close()
	got := map[string]int64{}
	folders := 0
	for {
		p, err := s.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return r, nil, err
		}
		if p.Dir {
			folders++
			continue
		}
		want, known := tr.content[p.Name]
		if !known || p.Size != int64(len(want)) || !bytes.HasPrefix(want[p.Offset:], p.Data) {
			t.Fatalf("%d bytes at %d of %q are not those that were written", len(p.Data), p.Offset, p.Name)
		}
		got[p.Name] += int64(len(p.Data))
	}
	r = s.Report()
	for _, f := range r.Files {
		if want := f.Size - got[f.Name]; f.Missing != want {
			t.Errorf("%s: reported %d missing bytes, want %d", f.Name, f.Missing, want)
		}
	}
	if got, want := len(r.Files)+folders+r.Unnamed, len(tr.sources); got != want {
		t.Errorf("the report accounts for %d entries, want %d", got, want)
	}
	for _, s := range tr.sources {
		if got[s.Name] < s.Size {
			lost = append(lost, s.Name)
		}
	}
	return r, lost, nil
}

func seeds(t *testing.T, run func(t *testing.T, rng *rand.Rand)) {
	n := 16
	if testing.Short() {
		n = 4
	}
	if more, err := strconv.Atoi(os.Getenv("BACKUP_SEEDS")); err == nil {
		n = more
	}
	for seed := range uint64(n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { run(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// position prefers the places that matter most: the header and both copies of the keys.
func position(rng *rand.Rand, size int) int {
	switch rng.IntN(4) {
	case 0:
		return rng.IntN(min(size, 200))
	case 1:
		return rng.IntN(min(size, 100_000))
	case 2:
		return max(0, size-stripeSize) + rng.IntN(min(size, 100_000))
	}
	return rng.IntN(size)
}

// ruinSectors makes a run of sectors zero, unreadable, random, or a copy of other sectors.
func ruinSectors(rng *rand.Rand, raw []byte, bad map[int64]bool, count int) {
	first := position(rng, len(raw)) / sectorSize
	run := raw[first*sectorSize : min(len(raw), (first+count)*sectorSize)]
	switch rng.IntN(4) {
	case 0:
		clear(run)
	case 1:
		for i := range count {
			bad[int64(first+i)] = true
		}
	case 2:
		copy(run, noise(rng, len(run)))
	default:
		copy(run, raw[(first+1)%(len(raw)/sectorSize)*sectorSize:])
	}
}

func TestSmallDamageCostsNothing(t *testing.T) {
	seeds(t, func(t *testing.T, rng *rand.Rand) {
		tr := nodeLike(rng, rng.IntN(1<<20), rng.IntN(1<<10))
		raw, bad := tr.format2(t), map[int64]bool{}
		if rng.IntN(3) == 0 {
			raw[position(rng, len(raw))] ^= 1 << rng.IntN(8)
		} else {
			ruinSectors(rng, raw, bad, 1+rng.IntN(paritySectors))
		}
		r, lost, err := tr.scan(t, disk{bytes.NewReader(raw), bad})
		if err != nil || len(lost) > 0 {
			t.Fatalf("lost %v, error %v; want neither", lost, err)
		}
		if !errors.Is(r.Err(), ErrDamaged) {
			t.Errorf("report says %v, want %v", r.Err(), ErrDamaged)
		}
	})
}

func TestOneBadBlockNeverCostsTheKeys(t *testing.T) {
	seeds(t, func(t *testing.T, rng *rand.Rand) {
		tr := nodeLike(rng, rng.IntN(2)*rng.IntN(2<<20), rng.IntN(1<<10))
		raw, bad := tr.format2(t), map[int64]bool{}
		want := ErrDamaged
		if rng.IntN(3) == 0 { // everything after the first copy may be cut off
			raw, want = raw[:400_000+rng.IntN(len(raw)-400_000)], ErrCut
		} else {
			ruinSectors(rng, raw, bad, 1+rng.IntN(64))
		}
		r, lost, err := tr.scan(t, disk{bytes.NewReader(raw), bad})
		if err != nil || !errors.Is(r.Err(), want) {
			t.Fatalf("error %v, and the report says %v; want none and %v", err, r.Err(), want)
		}
		if r.Unnamed > 0 || slices.ContainsFunc(lost, func(name string) bool { return !strings.HasPrefix(name, "blobs/") }) {
			t.Errorf("lost %v and %d names, want only attachments", lost, r.Unnamed)
		}
	})
}

// Whatever the damage, scan's invariants hold.
func TestAnyDamageIsAccountedFor(t *testing.T) {
	seeds(t, func(t *testing.T, rng *rand.Rand) {
		tr := nodeLike(rng, rng.IntN(1<<20), rng.IntN(1<<18), rng.IntN(1<<10))
		for format, intact := range [][]byte{tr.format1(t), tr.format2(t)} {
			raw, bad := bytes.Clone(intact), map[int64]bool{}
			for range 1 + rng.IntN(1+5*format) {
				ruinSectors(rng, raw, bad, 1+rng.IntN(40))
				raw[rng.IntN(len(raw))] ^= 0x10
			}
			if rng.IntN(3) == 0 {
				raw = raw[:rng.IntN(len(raw))]
			}
			r, _, err := tr.scan(t, disk{bytes.NewReader(raw), bad})
			if err == nil {
				err = r.Err()
			}
			if !slices.ContainsFunc([]error{ErrCut, ErrDamaged, ErrNoBackup}, func(e error) bool { return errors.Is(err, e) }) {
				t.Errorf("format %d: %v, want an error about damage", format+1, err)
			}
		}
	})
}

func TestIntactBackupsHaveNoDamage(t *testing.T) {
	seeds(t, func(t *testing.T, rng *rand.Rand) {
		tr := nodeLike(rng, rng.IntN(3)*pieceSize, rng.IntN(1<<19))
		for format, raw := range [][]byte{tr.format1(t), tr.format2(t)} {
			if r, lost, err := tr.scan(t, bytes.NewReader(raw)); err != nil || r.Err() != nil || len(lost) > 0 {
				t.Errorf("format %d: lost %v, errors %v and %v; want none", format+1, lost, err, r.Err())
			}
			_, entries, contents, err := all(raw, string(testPassword))
			if err != nil || len(entries) != len(tr.sources) {
				t.Fatalf("format %d: a Reader gave %d entries and %v, want %d", format+1, len(entries), err, len(tr.sources))
			}
			for i, e := range entries {
				if contents[i] != string(tr.content[e.Name]) {
					t.Errorf("format %d: a Reader gave other bytes for %s", format+1, e.Name)
				}
			}
		}
	})
}

func TestReaderRefusesWhatIsNotWhole(t *testing.T) {
	raw := nodeLike(rand.New(rand.NewPCG(1, 0)), 2<<20).format2(t)
	if _, _, _, err := all(raw[:1<<20], string(testPassword)); !errors.Is(err, ErrCut) {
		t.Errorf("cut off: %v, want %v", err, ErrCut)
	}
	clear(raw[1<<20:][:100_000])
	if _, _, _, err := all(raw, string(testPassword)); !errors.Is(err, ErrDamaged) {
		t.Errorf("with a gap: %v, want %v", err, ErrDamaged)
	}
}

func TestFormat1SurvivesAChangedByteInEachChunk(t *testing.T) {
	seeds(t, func(t *testing.T, rng *rand.Rand) {
		tr := nodeLike(rng, rng.IntN(1<<18))
		raw := tr.format1(t)
		raw[rng.IntN(len(magic))] ^= 1
		for chunk := range slices.Chunk(raw[len(magic)+3+format1Lock:], 4+chunkSize+tagSize) {
			places := []int{rng.IntN(4), len(chunk) - 1 - rng.IntN(tagSize+4), rng.IntN(len(chunk))} // length, tag, anywhere
			chunk[places[rng.IntN(3)]] ^= byte(1 + rng.IntN(255))
		}
		r, lost, err := tr.scan(t, bytes.NewReader(raw))
		if err != nil || len(lost) > 0 || !errors.Is(r.Err(), ErrDamaged) {
			t.Errorf("lost %v, error %v, report %v; want no loss, and damage reported", lost, err, r.Err())
		}
	})
}

func TestFormat1GoesOnBeyondAGapInAnAttachment(t *testing.T) {
	seeds(t, func(t *testing.T, rng *rand.Rand) {
		tr := nodeLike(rng, 1<<20+rng.IntN(1<<16), rng.IntN(1<<18))
		raw, bad := tr.format1(t), map[int64]bool{}
		ruined := 20 + rng.IntN(180)
		bad[int64(ruined)] = true
		clear(raw[ruined*sectorSize:][:rng.IntN(100_000)])
		_, lost, err := tr.scan(t, disk{bytes.NewReader(raw), bad})
		if want := []string{"blobs/0.leaves"}; err != nil || !slices.Equal(lost, want) {
			t.Errorf("lost %v, error %v; want %v", lost, err, want)
		}
	})
}

// zstd stores the second of two equal files as a reference to the first.
func TestFormat1ReturnsNoCopyOfLostBytes(t *testing.T) {
	tr := &tree{content: map[string][]byte{}}
	content := noise(rand.New(rand.NewPCG(1, 0)), 6*pieceSize)
	tr.add("a", content)
	tr.add("b", content)
	tr.add("state", []byte("the key"))
	raw := tr.format1(t)
	clear(raw[150_000:][:sectorSize])
	_, lost, err := tr.scan(t, bytes.NewReader(raw))
	if want := []string{"a", "b"}; err != nil || !slices.Equal(lost, want) {
		t.Errorf("lost %v, error %v; want %v", lost, err, want)
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// A broken upload, or a bad sector in a pipe, says nothing about the rest of the file.
func TestFailedReadIsNotACutOffEnd(t *testing.T) {
	tr := nodeLike(rand.New(rand.NewPCG(1, 0)), 1<<20)
	for format, raw := range [][]byte{tr.format1(t), tr.format2(t)} {
		for _, want := range []error{io.ErrUnexpectedEOF, syscall.EIO, context.Canceled} {
			for _, at := range []int{10, 3000, len(raw) / 2, len(raw) - 1} {
				if _, _, err := tr.scan(t, io.MultiReader(bytes.NewReader(raw[:at]), failing{want})); !errors.Is(err, want) {
					t.Errorf("format %d, failure at %d: %v, want %v", format+1, at, err, want)
				}
			}
		}
	}
}

func TestDamagedHeaderIsNotAWrongPassword(t *testing.T) {
	raw := nodeLike(rand.New(rand.NewPCG(1, 0))).format2(t)
	if _, err := Scan(t.Context(), bytes.NewReader(raw), []byte("another password")); !errors.Is(err, ErrPassword) {
		t.Errorf("another password: %v, want %v", err, ErrPassword)
	}
	raw[headerOffset(0)+50] ^= 1
	raw[headerOffset(1)+50] ^= 1
	if _, err := Scan(t.Context(), bytes.NewReader(raw), testPassword); !errors.Is(err, ErrDamaged) {
		t.Errorf("both copies damaged: %v, want %v", err, ErrDamaged)
	}
	raw[len(magic)] = stripedVersion + 1
	if _, err := Scan(t.Context(), bytes.NewReader(raw), testPassword); !errors.Is(err, ErrLater) {
		t.Errorf("another version: %v, want %v", err, ErrLater)
	}
}

func TestDeletedFileIsNotLost(t *testing.T) {
	tr := nodeLike(rand.New(rand.NewPCG(1, 0)), 1000)
	tr.sources[2].Open = func() (io.ReadCloser, error) { return nil, fs.ErrNotExist }
	_, entries, _, err := all(tr.format2(t), string(testPassword))
	if want := len(tr.sources) - 1; err != nil || len(entries) != want {
		t.Errorf("%d entries and %v, want %d and no error", len(entries), err, want)
	}
}

func TestSpoilLeavesNoCopyOfTheKey(t *testing.T) {
	tr := nodeLike(rand.New(rand.NewPCG(1, 0)), 9<<20)
	raw := tr.format2(t)
	h, _ := parseHeader(raw[:sectorSize])
	if got, want := bytes.Count(raw, h.lock), len(headerStripes); got != want {
		t.Fatalf("%d copies of the key, want %d", got, want)
	}
	clear(raw[:headerOffset(len(headerStripes)-1)])
	if _, lost, err := tr.scan(t, bytes.NewReader(raw)); err != nil || !slices.Equal(lost, []string{"blobs/0.leaves"}) || !Is(bytes.NewReader(raw)) {
		t.Errorf("with only the last header: lost %v, error %v; want a backup that lacks the attachment", lost, err)
	}
	raw = tr.format2(t)
	h, _ = parseHeader(raw[:sectorSize])
	f, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(raw); err != nil {
		t.Fatal(err)
	}
	if err := Spoil(f); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadFile(f.Name()); err != nil || bytes.Contains(left, h.lock) {
		t.Errorf("the spoilt file still has its key (%v)", err)
	}
}

func TestMemoryOfFormat2IsFlat(t *testing.T) {
	const size = 64 << 20
	in, out := io.Pipe()
	go func() {
		open := func() (io.ReadCloser, error) { return io.NopCloser(rand.NewChaCha8([32]byte{})), nil }
		out.CloseWithError(Write(t.Context(), out, testPassword, cost, Info{}, []Source{{Entry: Entry{Name: "a", Size: size}, Open: open}}))
	}()
	s, err := Scan(t.Context(), in, testPassword)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for p := (Piece{}); p.Offset < size-pieceSize; {
		if p, err = s.Next(); err != nil {
			t.Fatal(err)
		}
	}
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	if stats.HeapAlloc > 16<<20 {
		t.Errorf("heap of %d bytes, want at most 16 MiB", stats.HeapAlloc)
	}
	if _, err := s.Next(); err != io.EOF {
		t.Errorf("after the last piece: %v, want EOF", err)
	}
}

func FuzzHeader(f *testing.F) {
	sector, err := header{lock: []byte("lock"), info: []byte("info")}.encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(sector[:40])
	f.Fuzz(func(t *testing.T, raw []byte) {
		sector := append(raw, make([]byte, sectorSize)...)[:sectorSize]
		h, ok := parseHeader(sector)
		if !ok {
			return
		}
		used := headerFields + 4 + len(h.lock) + len(h.info)
		if again, err := h.encode(); err != nil || !bytes.Equal(again[:used], sector[:used]) {
			t.Errorf("the header is encoded differently (%v)", err)
		}
	})
}

// drain checks the pieces of a backup whose author is hostile.
func drain(t *testing.T, in records) {
	s := &Scanner{m: &medium{}, in: in, entries: map[string]*scanned{}}
	defer s.Close()
	for p, err := s.Next(); err == nil; p, err = s.Next() {
		if checkName(p.Name) != nil || p.Offset < 0 || p.Offset+int64(len(p.Data)) > p.Size {
			t.Fatalf("piece of %d bytes at %d of %+v", len(p.Data), p.Offset, p.Entry)
		}
	}
	for _, f := range s.Report().Files {
		if f.Missing < 0 {
			t.Fatalf("%d bytes of %s are missing", f.Missing, f.Name)
		}
	}
}

func FuzzRecords(f *testing.F) {
	const abc = "\x28\xb5\x2f\xfd\x20\x03\x19\x00\x00abc" // a zstd frame
	f.Add(plain(f, recordHeader{Kind: kindDir, Name: "d"}, recordHeader{Kind: kindListed, Name: "d/a", Size: 3}, recordHeader{Kind: kindFile, Name: "d/a", Size: 3, Packed: len(abc)}, abc, recordHeader{Kind: kindEnd}))
	f.Add(plain(f, recordHeader{Kind: kindFile, Name: "a", Size: 3 - pieceSize, Offset: -pieceSize, Packed: len(abc)}, abc))
	f.Fuzz(func(t *testing.T, raw []byte) {
		in, err := newRecordReader(bytes.NewReader(raw))
		if err != nil {
			t.Fatal(err)
		}
		drain(t, in)
	})
}

// FuzzBridge seals any bytes as the zstd stream of format 1.
func FuzzBridge(f *testing.F) {
	key := make([]byte, 32)
	aead, err := newCipher(key)
	if err != nil {
		f.Fatal(err)
	}
	stream := plain(f, recordHeader{Kind: kindFile, Name: "a", Size: 3}, "abc", recordHeader{Kind: kindEnd, Files: 1, Size: 3})
	f.Add(slices.Concat([]byte("\x28\xb5\x2f\xfd\x04\x00"), []byte{byte(len(stream)<<3 | 1), byte(len(stream) >> 5), 0}, stream, make([]byte, frameSum)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var file bytes.Buffer
		s := &chunkEncrypter{w: &file, aead: aead}
		_, err := s.Write(raw)
		if err := errors.Join(err, s.close()); err != nil {
			t.Fatal(err)
		}
		var report Report
		b, err := newBridge(&chunkReader{m: &medium{ctx: t.Context(), r: &file}, aead: aead, report: &report})
		if err != nil {
			t.Fatal(err)
		}
		drain(t, &format1Reader{plain: b, entries: &Reader{in: b}, report: &report, buf: make([]byte, pieceSize)})
	})
}
