package coresync

import (
	"bytes"
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"outrider/field-tests/core"
	"outrider/field-tests/tier"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// startDev runs a core until stop is called or the test ends.
func startDev(t *testing.T, d *Dev) (stop func()) {
	t.Helper()
	server, err := core.Server()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- d.Run(ctx, server, slog.New(slog.DiscardHandler), func() { close(ready) }) }()
	select {
	case <-ready:
	case err := <-ended:
		cancel()
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		cancel()
		<-ended
	})
	t.Cleanup(stop)
	return stop
}

// flipStored flips a bit wherever the streams below dir hold these bytes.
func flipStored(t *testing.T, dir string, content []byte) {
	t.Helper()
	flipped := 0
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".blk") || !strings.Contains(path, "/streams/") {
			return err
		}
		raw, err := os.ReadFile(path)
		at := bytes.Index(raw, content)
		if at < 0 {
			return err
		}
		raw[at] ^= 1
		flipped++
		return os.WriteFile(path, raw, 0o600)
	})
	if err != nil || flipped == 0 {
		t.Fatalf("flipped %d bits (%v), want one on each server", flipped, err)
	}
}

func TestDamagedItemsCountAsAbsentAndAreStoredAgain(t *testing.T) {
	tier.Needs(t, "nats-server")
	t.Parallel()
	dir := t.TempDir()
	dev, err := makeDev(dir)
	if err != nil {
		t.Fatal(err)
	}
	stop := startDev(t, dev)
	conf, err := dev.Add("damage")
	if err != nil {
		t.Fatal(err)
	}
	e, ctx := running(t, conf), patiently(t)
	text, record := mail(t, newTag(), 100), bundle.NewPurgeRecord(mail(t, newTag(), 100), aKey)
	items := []Item{{Bundle: &text}, {Purge: &record}}
	names := []Name{{Tag: text.Header.Tag, ID: text.ID()}, {Tag: record.Header.Tag, ID: record.ID(), Purge: true}}
	d, chunks := file(t, 2*chunkLeaves*blob.LeafSize+100)
	if _, err := e.putPieces(ctx, storedChunk{e.Node(), d.Root, 0}, chunks[0].append(nil), func() {}); err != nil {
		t.Fatal(err)
	}
	sound := mail(t, newTag(), 100)
	for _, it := range append(slices.Clone(items), Item{Chunk: &chunks[2]}, Item{Chunk: &chunks[1]}, Item{Bundle: &sound}) {
		put(t, e, it)
	}
	wantStored := func(when string, wantItems bool, wantChunks ...int) {
		t.Helper()
		until(t, "the core's answers "+when, func() bool {
			there, err := e.Present(ctx, names)
			holders, verifyErr := e.Verify(ctx, d)
			t.Logf("%s: items %v (%v), want %v; chunks %v (%v), want %v", when, there, err, wantItems, holders, verifyErr, wantChunks)
			return slices.Equal(there, []bool{wantItems, wantItems}) && len(holders) == 1 && slices.Equal(holders[0].Chunks, wantChunks)
		})
	}
	wantStored("before the damage", true, 0, 1, 2)

	stop()
	for _, content := range [][]byte{text.Payload, record.PayloadHash[:], chunks[0].Leaves[0][:32], chunks[2].Leaves[0]} {
		flipStored(t, dir, content)
	}
	startDev(t, dev)
	wantStored("after the damage", false, 1)

	for _, it := range append(items, Item{Chunk: &chunks[0]}, Item{Chunk: &chunks[2]}) {
		put(t, e, it)
	}
	wantStored("after the second upload", true, 0, 1, 2)
	for index := range chunks {
		if _, err := e.Get(ctx, d, index, []Holding{{Node: e.Node(), Chunks: []int{index}}}); err != nil {
			t.Errorf("Get of chunk %d = %v, want the chunk", index, err)
		}
	}
}

// The disk fails while the service runs, so its index still has the first copy.
func TestIndexPrefersTheCopyThatReplacesADamagedOne(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		r := newIndexRig()
		it := withPrecedence(t, r.tag, bundle.Routine)
		r.store(it)
		want := r.last
		second := mark{r.last.seq + 1, r.now.UnixNano()}
		r.add(storedMessage{subject: retrySubject(r.tag, it.ID(), 7), data: it.content(), at: second, replacesDamaged: damaged})
		if damaged {
			want = second
		}
		if got := r.find(keyOf(it)).at; got != want {
			t.Errorf("first copy damaged: %v; indexed message = %v, want %v", damaged, got, want)
		}
	}
}
