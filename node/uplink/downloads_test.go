package uplink

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/blob"
	"outrider/offline/coresync"
)

// half is a core at which the second half of a file arrives after a minute. One
// chunk is bad at first.
type half struct {
	since time.Time
	mu    sync.Mutex
	got   map[int]int
	looks int
}

func (h *half) Have(context.Context, blob.Descriptor) ([]coresync.Holding, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.looks++
	there := []int{0, 1, 2, 3, 4}
	if time.Since(h.since) > time.Minute {
		there = append(there, 5, 6, 7, 8, 9)
	}
	return []coresync.Holding{{Node: "x", Chunks: there}}, nil
}

func (h *half) Get(_ context.Context, d blob.Descriptor, group int, _ []coresync.Holding) (coresync.Chunk, error) {
	time.Sleep(time.Second)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.got[group]++; group == 3 && h.got[group] == 1 {
		return coresync.Chunk{}, coresync.ErrAbsent
	}
	return coresync.Chunk{Blob: d, Index: group}, nil
}

// A node that has a part of a file gets the rest, as it comes to the core, each
// chunk once; few are kept.
func TestDownloadsGetWhatIsLacking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		core := &half{since: time.Now(), got: map[int]int{}}
		d := blob.Descriptor{Root: blob.Root{1}, Length: 10 * blob.GroupLeaves * blob.LeafSize}
		lacking := map[int]bool{}
		for group := 2; group < 10; group++ {
			lacking[group] = true
		}
		var mu sync.Mutex
		var downs *downloads
		downs = newDownloads(core, func(blob.Root) ([]int, bool) {
			mu.Lock()
			defer mu.Unlock()
			return slices.Sorted(maps.Keys(lacking)), true
		}, func(root blob.Root, leaves []int) { // the node takes them at once
			group := leaves[0] / blob.GroupLeaves
			if c, ok := downs.Chunk(root, group); !ok || c.Index != group || len(leaves) != blob.GroupLeaves {
				t.Errorf("chunk %d cannot be read: %v", group, ok)
			}
			mu.Lock()
			defer mu.Unlock()
			delete(lacking, group)
		})
		if !downs.Wants(d) || downs.Wants(blob.Descriptor{Root: blob.Root{2}}) != true {
			t.Error("what the node lacks is not wanted")
		}
		downs.Drop(blob.Root{2})
		done := make(chan struct{})
		go func() {
			defer close(done)
			downs.Run(ctx)
		}()
		time.Sleep(2 * time.Minute)
		want := map[int]int{2: 1, 3: 2, 4: 1, 5: 1, 6: 1, 7: 1, 8: 1, 9: 1}
		core.mu.Lock()
		if !maps.Equal(core.got, want) || core.looks > 20 {
			t.Errorf("got %v, looked %d times", core.got, core.looks)
		}
		core.mu.Unlock()
		if _, ok := downs.Chunk(d.Root, 9); ok || downs.chunkCount != 0 || len(downs.files) != 0 {
			t.Errorf("%d chunks of %d files are kept", downs.chunkCount, len(downs.files))
		}
		cancel()
		<-done
	})
}

// many is a core that answers after a while, and has the first chunk of all files or
// nothing.
type many struct {
	has  bool
	mu   sync.Mutex
	now  int
	most int
	got  int
	seen map[blob.Root]bool
}

func (c *many) Have(_ context.Context, d blob.Descriptor) (list []coresync.Holding, err error) {
	c.mu.Lock()
	c.seen[d.Root] = true
	c.now++
	c.most = max(c.most, c.now)
	if c.has {
		list = []coresync.Holding{{Node: "x", Chunks: []int{0}}}
	}
	c.mu.Unlock()
	time.Sleep(600 * time.Millisecond)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now--
	return list, nil
}

func (c *many) Get(_ context.Context, d blob.Descriptor, group int, _ []coresync.Holding) (coresync.Chunk, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got++
	return coresync.Chunk{Blob: d, Index: group}, nil
}

// running runs downloads of files of one chunk until end is called.
func running(d *downloads, files int) (wanted []blob.Descriptor, end func()) {
	for i := range files {
		wanted = append(wanted, blob.Descriptor{Root: blob.Root{byte(i), 1}, Length: 100})
		d.Want(wanted[i])
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.Run(ctx)
	}()
	return wanted, func() {
		cancel()
		<-done
	}
}

// A node may never take the bundle that names a file, as one that has expired. It is
// asked for such files ever more rarely, and at once when the bundle comes again.
func TestDownloadsLeaveUnknownFilesAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &many{has: true, seen: map[blob.Root]bool{}}
		var asked, taken atomic.Int32
		var known atomic.Bool
		d := newDownloads(core, func(blob.Root) ([]int, bool) {
			asked.Add(1)
			return []int{0}[taken.Load():], known.Load()
		}, func(blob.Root, []int) { taken.Store(1) })
		files, end := running(d, 10)
		defer end()
		time.Sleep(time.Hour)
		synctest.Wait()
		if n := asked.Load(); n > 10*100 || core.got != 0 {
			t.Errorf("the node was asked %d times in an hour, and %d chunks were got", n, core.got)
		}
		known.Store(true)
		d.Want(files[7])
		time.Sleep(2 * time.Second)
		if taken.Load() == 0 {
			t.Error("a file whose bundle came again is not got")
		}
	})
}

// What the node is told before it can hear it, it is told again, and nothing is got
// twice for that.
func TestDownloadsOfferAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &many{has: true, seen: map[blob.Root]bool{}}
		var told atomic.Int32
		d := newDownloads(core, func(blob.Root) ([]int, bool) { return []int{0}[told.Load()/2:], true }, func(blob.Root, []int) { told.Add(1) })
		_, end := running(d, 1)
		time.Sleep(time.Minute)
		end()
		if n := told.Load(); n != 2 || core.got != 1 || len(d.files) != 0 {
			t.Errorf("told %d times, got %d times", n, core.got)
		}
	})
}

// 100 files are not at the core. All are looked for in turn, few at once.
func TestDownloadsLookInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &many{seen: map[blob.Root]bool{}}
		d := newDownloads(core, func(blob.Root) ([]int, bool) { return []int{0}, true }, nil)
		_, end := running(d, 100)
		time.Sleep(time.Minute)
		end()
		if len(core.seen) != 100 || core.most > maxPolls {
			t.Errorf("%d were looked for, %d at once", len(core.seen), core.most)
		}
	})
}
