package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"outrider/mesh/blob"
	"outrider/store/internal/fault"
	"outrider/store/internal/vfs"
)

// A BlobWriter makes a blob whose root is not known before its last leaf.
// It must be ended by Finish or Abort. What a crash leaves of it is removed by
// the next Open.
//
// Leaves are gathered into runs, which are hashed and written beside the caller.
type BlobWriter struct {
	b       *Blobs
	builder blob.Builder // of the runs that are done
	marks   marks
	length  uint64 // of all leaves taken
	run     *leafRun
	busy    []*leafRun // the oldest first
	syncing chan error // nil unless a sync is at work or has not been asked how it ended
	data    vfs.File
	name    string // of the data file, without its extension

	unwritten atomic.Int64 // this writer's part of Blobs.unwritten

	ending sync.RWMutex // held to change these, and by AppendLeaf
	ended  bool
	root   blob.Root // zero unless it ended well
}

const (
	runBytes = blob.GroupLeaves * blob.LeafSize
	maxRuns  = 4        // of one writer, at work at once
	syncSpan = 32 << 20 // bytes between two syncs beside the writing
)

// A leafRun is leaves that follow each other.
type leafRun struct {
	leaves []byte
	hashes [blob.GroupLeaves][blob.HashSize]byte
	marks  [blob.GroupLeaves]mark
	done   chan error
}

func (r *leafRun) write(f vfs.File, at int64) error {
	i := 0
	for leaf := range slices.Chunk(r.leaves, blob.LeafSize) {
		r.hashes[i], r.marks[i] = blob.LeafHash(leaf), markOf(leaf)
		i++
	}
	if len(r.leaves) == 0 {
		return nil
	}
	if _, err := f.WriteAt(r.leaves, at); err != nil {
		return err
	}
	vfs.Hurry(f, at, int64(len(r.leaves)))
	return nil
}

// NewWriter begins a blob.
func (b *Blobs) NewWriter() (*BlobWriter, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, fmt.Errorf("store: write blob: %w", ErrClosed)
	}
	name := filepath.Join(b.dir, importDir, rand.Text())
	f, err := b.fs.Create(name + leavesExt)
	if err != nil {
		return nil, fmt.Errorf("store: write blob: %w", translate(err))
	}
	return &BlobWriter{b: b, data: f, name: name, marks: marks{}, run: new(leafRun)}, nil
}

// WriteLeaf adds the next leaf: blob.LeafSize bytes, or fewer for the last. A fault
// of the disk may be reported by a later call, or by Finish.
func (w *BlobWriter) WriteLeaf(leaf []byte) error {
	if w.ended {
		return fmt.Errorf("store: write blob: %w", ErrClosed)
	}
	if err := blob.CheckNext(w.length, len(leaf)); err != nil {
		return fmt.Errorf("store: write blob: %w", errors.Join(err, w.Abort()))
	}
	if err := w.reserve(uint64(len(leaf))); err != nil {
		return fmt.Errorf("store: write blob: %w", err)
	}
	w.length += uint64(len(leaf))
	if w.run.leaves = append(w.run.leaves, leaf...); len(w.run.leaves) < runBytes {
		return nil
	}
	w.begin()
	if len(w.busy) < maxRuns {
		w.run = &leafRun{leaves: make([]byte, 0, runBytes)}
		return nil
	}
	var err error
	if w.run, err = w.collect(); err == nil && w.length%syncSpan == 0 {
		err = w.syncBeside()
	}
	if err != nil {
		return fmt.Errorf("store: write blob: %w", errors.Join(translate(err), w.Abort()))
	}
	return nil
}

// begin sets to work on the run that was gathered.
func (w *BlobWriter) begin() {
	r, at := w.run, int64(w.length)-int64(len(w.run.leaves))
	r.done = make(chan error, 1)
	w.busy = append(w.busy, r)
	go func() {
		err := r.write(w.data, at)
		w.addUnwritten(-int64(len(r.leaves)))
		r.done <- err
	}()
}

// syncBeside begins a sync unless one is at work: a disk with a cache of its own would
// leave all its work to the last. It returns the fault of the one before, which no later
// sync would report.
func (w *BlobWriter) syncBeside() error {
	if w.syncing != nil && len(w.syncing) == 0 {
		return nil
	}
	if err := w.synced(); err != nil {
		return err
	}
	done := make(chan error, 1)
	w.syncing = done
	go func() { done <- w.data.Sync() }()
	return nil
}

// synced waits for the sync beside the writing.
func (w *BlobWriter) synced() (err error) {
	if w.syncing != nil {
		err, w.syncing = <-w.syncing, nil
	}
	return err
}

// collect waits for the oldest run at work, and returns it empty.
func (w *BlobWriter) collect() (*leafRun, error) {
	r := w.busy[0]
	w.busy = w.busy[1:]
	err := <-r.done
	for i := 0; err == nil && i*blob.LeafSize < len(r.leaves); i++ {
		w.marks.set(int(w.builder.Length()/blob.LeafSize), r.marks[i])
		err = w.builder.AddHash(r.hashes[i], min(blob.LeafSize, len(r.leaves)-i*blob.LeafSize))
	}
	r.leaves = r.leaves[:0]
	return r, err
}

func (w *BlobWriter) reserve(n uint64) error {
	w.b.mu.Lock()
	defer w.b.mu.Unlock()
	if err := w.b.room(n); err != nil {
		return err
	}
	w.b.used += n
	w.addUnwritten(int64(n))
	return nil
}

func (w *BlobWriter) addUnwritten(n int64) {
	w.unwritten.Add(n)
	w.b.unwritten.Add(n)
}

// giveBack returns n bytes to the quota, among them all that are not written yet.
// No run may be at work.
func (w *BlobWriter) giveBack(n uint64) {
	w.addUnwritten(-w.unwritten.Load())
	w.b.mu.Lock()
	defer w.b.mu.Unlock()
	w.b.used -= n
}

// Length is the number of bytes written so far.
func (w *BlobWriter) Length() uint64 { return w.length }

// Abort drops what was written. After Finish it does nothing.
func (w *BlobWriter) Abort() error {
	if w.ended {
		return nil
	}
	w.ending.Lock()
	w.ended = true
	w.ending.Unlock()
	for _, r := range w.busy {
		<-r.done
	}
	_ = w.synced() // of what is dropped
	w.giveBack(w.length)
	err := w.data.Close()
	for _, ext := range []string{proofsExt, leavesExt} {
		if rerr := w.b.fs.Remove(w.name + ext); !fault.Gone(rerr) {
			err = errors.Join(err, rerr)
		}
	}
	return err
}

// Finish makes the blob durable and returns what describes it. On error
// nothing is kept.
func (w *BlobWriter) Finish(ctx context.Context) (blob.Descriptor, error) {
	d, err := w.finish(ctx)
	if err != nil {
		return d, fmt.Errorf("store: finish blob: %w", errors.Join(translate(err), w.Abort()))
	}
	return d, nil
}

func (w *BlobWriter) finish(ctx context.Context) (blob.Descriptor, error) {
	if w.ended {
		return blob.Descriptor{}, ErrClosed
	}
	w.begin()
	if err := w.collectAll(); err != nil {
		return blob.Descriptor{}, err
	}
	root, hashes := w.builder.Finish()
	d := blob.Descriptor{Root: root, Length: w.builder.Length()}
	return d, w.commit(ctx, d, func(group int) blob.GroupProof { return blob.Proof(hashes, group) })
}

func (w *BlobWriter) collectAll() (err error) {
	for len(w.busy) > 0 && err == nil {
		_, err = w.collect()
	}
	return err
}

// commit makes what was written durable as the first leaves of a blob, or all of them.
func (w *BlobWriter) commit(ctx context.Context, d blob.Descriptor, proof func(group int) blob.GroupProof) error {
	if err := errors.Join(w.synced(), ctx.Err(), d.Check()); err != nil {
		return err
	}
	if err := w.data.Sync(); err != nil {
		return err
	}
	if err := w.writeProofs(d, proof); err != nil {
		return err
	}
	return w.moveIn(d)
}

func (w *BlobWriter) writeProofs(d blob.Descriptor, proof func(group int) blob.GroupProof) error {
	f, err := w.b.fs.Create(w.name + proofsExt)
	if err != nil {
		return err
	}
	g, held := d.Geometry(), blob.Descriptor{Length: w.length}.Geometry()
	_, err = f.WriteAt(encodeDescriptor(d), 0)
	for group := 0; group < held.Groups() && err == nil; group++ {
		var sector int64
		var raw []byte
		if sector, raw, err = encodeProof(g, group, proof(group)); err == nil {
			_, err = f.WriteAt(raw, sector*sectorSize)
		}
	}
	all := blob.NewBitmap(g.Leaves())
	for i := range held.Leaves() {
		all.Set(i)
	}
	for i := 0; i < held.Leaves() && err == nil; i += sectorBits {
		sector, raw := bitmapSector(all, i)
		_, err = f.WriteAt(raw, sector*sectorSize)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// moveIn gives the files their final names, the claiming one last.
func (w *BlobWriter) moveIn(d blob.Descriptor) error {
	w.ending.Lock()
	defer w.ending.Unlock()
	b := w.b
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return ErrClosed
	}
	if b.known[d.Root] != nil {
		return fmt.Errorf("there is a blob with this root: %w", ErrInvalid)
	}
	dir := filepath.Dir(b.name(d.Root, leavesExt))
	if err := b.fs.MkdirAll(dir); err != nil {
		return err
	}
	if err := b.fs.Rename(w.name+leavesExt, b.name(d.Root, leavesExt)); err != nil {
		return err
	}
	if err := b.fs.SyncDir(dir); err != nil {
		return errors.Join(err, b.removeFiles(d.Root))
	}
	if err := b.fs.Rename(w.name+proofsExt, b.name(d.Root, proofsExt)); err != nil {
		return errors.Join(err, b.removeFiles(d.Root))
	}
	if err := errors.Join(b.fs.SyncDir(dir), w.data.Close()); err != nil {
		return errors.Join(err, b.removeFiles(d.Root))
	}
	w.ended, w.root = true, d.Root
	b.known[d.Root] = &blobInfo{desc: d, held: w.length, marks: w.marks}
	return nil
}
