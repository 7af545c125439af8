package uplink

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/blob"
	"outrider/offline/coresync"
)

// deafEdge does not take the first chunk it is given, and answers each question
// after a second.
type deafEdge struct {
	coresync.Core
	mu          sync.Mutex
	tried       int
	there       []int
	asked, asks int
	most        int
}

func (*deafEdge) PutManifest(context.Context, blob.Descriptor) error { return nil }

func (e *deafEdge) Put(_ context.Context, it coresync.Item) (coresync.Fate, error) {
	time.Sleep(time.Duration(1+it.Chunk.Index) * time.Second)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.tried++; e.tried == 1 {
		return 0, errors.New("the desk does not run")
	}
	e.there = append(e.there, it.Chunk.Index)
	return coresync.Stored, nil
}

func (e *deafEdge) Have(context.Context, blob.Descriptor) ([]coresync.Holding, error) {
	e.mu.Lock()
	e.asked, e.asks = e.asked+1, e.asks+1
	e.most = max(e.most, e.asks)
	e.mu.Unlock()
	time.Sleep(time.Second)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.asks--
	return nil, nil
}

// openFile begins the upload of a file of which the node has lost some chunks. write writes a range of leaves and syncs.
func openFile(t *testing.T, edge *deafEdge, leaves int, lost []int) (files coreFiles, write func(first, end int) error) {
	data := make([]byte, blob.LeafSize)
	var bld blob.Builder
	for range leaves {
		if err := bld.AddLeaf(data); err != nil {
			t.Fatal(err)
		}
	}
	d := blob.Descriptor{Length: uint64(leaves) * blob.LeafSize}
	root, hashes := bld.Finish()
	d.Root = root
	down := newDownloads(nil, func(blob.Root) ([]int, bool) { return lost, true }, nil)
	files = newCoreFiles(t.Context(), edge, down)
	if _, err := files.open(d); err != nil {
		t.Fatal(err)
	}
	write = func(first, end int) (err error) {
		for i := first; i < end; i++ {
			err = errors.Join(err, files.writeLeaf(root, i, data))
		}
		return errors.Join(err, files.sync([]blob.Root{root}))
	}
	for group := range d.Geometry().Groups() {
		proof, err := blob.Proof(hashes, group).MarshalBinary()
		if err == nil {
			err = files.writeProof(root, group, proof)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return files, write
}

// No later sync would report or repeat an upload that is left running.
func TestSyncAwaitsTheLastChunkThatTheNodeHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, write := openFile(t, &deafEdge{}, 2*blob.GroupLeaves, []int{1})
		defer files.close()
		files.mu.Lock()
		for _, file := range files.byRoot {
			file.wanted = false // the loss was found after the file was opened
		}
		files.mu.Unlock()
		if write(0, blob.GroupLeaves) == nil {
			t.Fatal("a chunk counts as written that is not there")
		}
		if err := write(0, blob.GroupLeaves); err != nil || !files.idle() {
			t.Errorf("given again: error %v and idle = %v, want none and true", err, files.idle())
		}
	})
}

// A chunk that could not be put goes again with the next leaves, though its own count as written.
// The file's last leaves do not count while a failure is unreported.
func TestCoreChunkGoesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const leaves = blob.GroupLeaves + 3
		edge := &deafEdge{}
		files, write := openFile(t, edge, leaves, nil)
		if err := write(0, 20); err != nil {
			t.Fatal(err)
		}
		if err := write(20, blob.GroupLeaves); err != nil {
			t.Fatalf("the sync waited for the only upload of an unfinished file: %v", err)
		}
		if write(blob.GroupLeaves, leaves) == nil {
			t.Fatal("a file counts as written that is not there")
		}
		if err := write(blob.GroupLeaves, leaves); err != nil {
			t.Errorf("given again: %v", err)
		}
		slices.Sort(edge.there)
		if !slices.Equal(edge.there, []int{0, 1}) || !files.idle() {
			t.Errorf("there are the chunks %v", edge.there)
		}
	})
}

func (e *deafEdge) Verify(ctx context.Context, d blob.Descriptor) ([]coresync.Holding, error) {
	return e.Have(ctx, d)
}

func TestFileThatTheDiskHasLostDoesNotKeepASyncOpen(t *testing.T) {
	var lacks []int
	down := newDownloads(nil, func(blob.Root) ([]int, bool) { return lacks, true }, nil)
	files := newCoreFiles(t.Context(), &deletingCore{holders: []coresync.Holding{{Own: true, Chunks: []int{0}}}}, down)
	if _, err := files.open(blob.Descriptor{Root: blob.Root{1}, Length: 3 * blob.GroupLeaves * blob.LeafSize}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		lacks []int
		want  bool
	}{{nil, false}, {[]int{1}, false}, {[]int{1, 2}, true}} {
		lacks = c.lacks
		if got := files.idle(); got != c.want {
			t.Errorf("idle with chunk 0 at the core and %v lost = %v, want %v", lacks, got, c.want)
		}
	}
}

func TestAnUnansweredQueryAboutAFileKeepsASyncOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := newDownloads(nil, func(blob.Root) ([]int, bool) { return nil, true }, nil)
		files := newCoreFiles(t.Context(), &deafEdge{}, down)
		opened := make(chan error)
		go func() {
			_, err := files.open(blob.Descriptor{Root: blob.Root{1}, Length: blob.LeafSize})
			opened <- err
		}()
		synctest.Wait()
		if files.idle() {
			t.Error("idle before the core has said which chunks it has")
		}
		if err := <-opened; err != nil {
			t.Error(err)
		}
	})
}

// After a start all files are looked for. Few questions are on their way at a time,
// or a message would wait behind thousands.
func TestCoreIsAskedForFewFilesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge := &deafEdge{}
		files := newCoreFiles(t.Context(), edge, noDownloads())
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				if _, err := files.open(blob.Descriptor{Root: blob.Root{byte(i)}, Length: 1}); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if edge.asked != 100 || edge.most > maxFileQueries {
			t.Errorf("%d questions, %d at once", edge.asked, edge.most)
		}
	})
}
