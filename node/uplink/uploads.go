package uplink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/offline/coresync"
)

const (
	maxChunkUploads = 16 // concurrent uploads of 512 KiB chunks
	maxFileQueries  = 8  // concurrent queries about files; on a slow link, all later traffic waits behind them
)

// coreFiles uploads files to the core. The mesh agent writes a file as Merkle tree leaves.
// coreFiles buffers the leaves of each group until the group is complete, and uploads it as one
// chunk.
type coreFiles struct {
	ctx     context.Context
	edge    coreEdge
	foreign func(blob.Root) bool // whether another gateway is known to upload a file; may be nil

	uploadSlots chan struct{} // semaphore for uploads
	querySlots  chan struct{} // semaphore for queries
	mu          *sync.Mutex
	byRoot      map[blob.Root]*coreFile
	down        *downloads // downloads of the files that the node lacks
	uploads     *sync.WaitGroup
	failed      *error // upload errors since the last sync
}

// A coreFile is the upload state of one file.
type coreFile struct {
	desc         blob.Descriptor
	own          map[int]bool // chunks at the core that need no upload; see open
	groups       map[int]*coreGroup
	wanted       bool // the node lacks part of the file, or did
	manifestSent bool // the manifest was uploaded

	repairing bool // chunks that the core has lost are being uploaded again
}

// A coreGroup buffers a chunk that is not at the core yet.
type coreGroup struct {
	raw       []byte // the encoded proof
	proof     blob.GroupProof
	leaves    [][]byte
	have      int  // number of leaves received
	uploading bool // complete, and being uploaded
}

func newCoreFiles(ctx context.Context, edge coreEdge, down *downloads) coreFiles {
	return coreFiles{
		ctx: ctx, edge: edge, uploadSlots: make(chan struct{}, maxChunkUploads), querySlots: make(chan struct{}, maxFileQueries), mu: &sync.Mutex{}, byRoot: map[blob.Root]*coreFile{},
		down: down, uploads: &sync.WaitGroup{}, failed: new(error),
	}
}

// close waits for the uploads in progress. f.ctx must have ended.
func (f *coreFiles) close() { f.uploads.Wait() }

// open asks the core which chunks of a file it has, and returns the leaves that need no upload.
// Only chunks that this node uploaded count, because those of other nodes may be invalid,
// unless another gateway is responsible for the file. For a file that the node is downloading,
// open returns no leaves: they count only once they have been downloaded.
func (f *coreFiles) open(d blob.Descriptor) (*blob.Bitmap, error) {
	select {
	case f.querySlots <- struct{}{}:
	case <-f.ctx.Done():
		return nil, f.ctx.Err()
	}
	defer func() { <-f.querySlots }()
	ask := f.edge.Verify // a chunk that counts now is not uploaded
	if lacks, _ := f.down.lacks(d.Root); len(lacks) > 0 {
		ask = f.edge.Have // the download finds damage
	}
	list, err := ask(f.ctx, d)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	file := &coreFile{desc: d, own: map[int]bool{}, groups: map[int]*coreGroup{}}
	f.byRoot[d.Root] = file
	have := blob.NewBitmap(d.Geometry().Leaves())
	file.wanted = f.down.Wants(d)
	foreign := f.foreign != nil && f.foreign(d.Root)
	for _, h := range list {
		for _, g := range h.Chunks {
			if !h.Own && !foreign {
				continue
			}
			file.own[g] = true
			first, end := d.Geometry().GroupRange(g)
			for i := first; i < end && !file.wanted; i++ {
				have.Set(i)
			}
		}
	}
	return have, nil
}

// idle reports whether no file has chunks left to upload. Chunks that the node's own disk has
// lost do not count.
func (f *coreFiles) idle() bool {
	if len(f.querySlots) > 0 { // the answer may show missing chunks
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for root, file := range f.byRoot {
		groups := file.desc.Geometry().Groups()
		if file.wanted || len(file.own) == groups {
			continue
		}
		lacks, _ := f.down.lacks(root)
		for g := range groups {
			if _, lost := slices.BinarySearch(lacks, g); !lost && !file.own[g] {
				return false
			}
		}
	}
	return true
}

func (f *coreFiles) drop(root blob.Root) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byRoot, root)
	f.down.Drop(root)
}

func (f *coreFiles) writeProof(root blob.Root, group int, raw []byte) error {
	p, err := blob.ParseProof(raw)
	if err != nil {
		return mesh.ErrVerify
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	file := f.byRoot[root]
	if file == nil {
		return mesh.ErrNotStored
	}
	if p.Verify(root, file.desc.Length, group) != nil {
		return mesh.ErrVerify
	}
	if file.groups[group] == nil && !file.own[group] {
		file.groups[group] = &coreGroup{raw: bytes.Clone(raw), proof: p, leaves: make([][]byte, len(p.Leaves))}
	}
	return nil
}

// writeLeaf verifies and buffers a leaf, and starts the upload of its chunk once that is
// complete. It blocks while maxChunkUploads uploads are in progress.
func (f *coreFiles) writeLeaf(root blob.Root, leaf int, data []byte) error {
	group, at := leaf/blob.GroupLeaves, leaf%blob.GroupLeaves
	f.mu.Lock()
	file := f.byRoot[root]
	if file != nil && file.own[group] { // already at the core
		f.mu.Unlock()
		return nil
	}
	if file == nil || file.groups[group] == nil {
		f.mu.Unlock()
		return mesh.ErrNotStored
	}
	g := file.groups[group]
	if g.proof.CheckLeaf(at, data) != nil {
		f.mu.Unlock()
		return mesh.ErrVerify
	}
	if g.leaves[at] == nil {
		g.leaves[at] = bytes.Clone(data)
		g.have++
	}
	if g.have < len(g.leaves) || g.uploading {
		f.mu.Unlock()
		return nil // incomplete, or already uploading
	}
	if f.down.There(root, group) {
		delete(file.groups, group)
		f.mu.Unlock()
		return nil
	}
	g.uploading = true
	f.mu.Unlock()
	return f.startUpload(file, group, g)
}

// startUpload waits for a free slot, and uploads a chunk in the background.
func (f *coreFiles) startUpload(file *coreFile, group int, g *coreGroup) error {
	select {
	case f.uploadSlots <- struct{}{}:
	case <-f.ctx.Done():
		return f.ctx.Err()
	}
	f.uploads.Go(func() {
		defer func() { <-f.uploadSlots }()
		f.upload(file, group, g)
	})
	return nil
}

// upload uploads a chunk. After a failure the chunk stays buffered and sync returns the error.
// The leaves of that call then count as not written, so the agent writes them again later, and the
// next sync retries the upload.
func (f *coreFiles) upload(file *coreFile, group int, g *coreGroup) {
	_, err := f.edge.Put(f.ctx, coresync.Item{Chunk: &coresync.Chunk{Blob: file.desc, Index: group, Proof: g.raw, Leaves: g.leaves}})
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		g.uploading = false
		*f.failed = errors.Join(*f.failed, err)
		return
	}
	file.own[group] = true
	delete(file.groups, group)
}

// awaitsLeaves reports whether the node is sure to write more leaves of the file. It is not if its
// disk has lost some. The caller holds f.mu.
func (f *coreFiles) awaitsLeaves(root blob.Root) bool {
	file := f.byRoot[root]
	if lost, _ := f.down.lacks(root); file == nil || len(lost) > 0 {
		return false
	}
	complete := len(file.own)
	for group, g := range file.groups {
		if g.have == len(g.leaves) && !file.own[group] {
			complete++
		}
	}
	return !file.wanted && complete < file.desc.Geometry().Groups()
}

// retryFailed starts the failed uploads of a file again.
func (f *coreFiles) retryFailed(root blob.Root) (err error) {
	failed := map[int]*coreGroup{}
	f.mu.Lock()
	file := f.byRoot[root]
	if file != nil {
		for group, g := range file.groups {
			if g.have == len(g.leaves) && !g.uploading {
				g.uploading = true
				failed[group] = g
			}
		}
	}
	f.mu.Unlock()
	for group, g := range failed {
		err = errors.Join(err, f.startUpload(file, group, g))
	}
	return err
}

// awaitUploads waits for the uploads in progress. If more of every file in roots is to come, it
// leaves one running: the agent writes nothing during a sync, and the link would run empty.
func (f *coreFiles) awaitUploads(roots []blob.Root) {
	f.mu.Lock()
	ends := slices.ContainsFunc(roots, func(root blob.Root) bool { return !f.awaitsLeaves(root) })
	f.mu.Unlock()
	if ends {
		f.uploads.Wait()
		return
	}
	for range maxChunkUploads - 1 {
		f.uploadSlots <- struct{}{}
	}
	for range maxChunkUploads - 1 {
		<-f.uploadSlots
	}
}

// sync waits for the uploads in progress, uploads the manifests of the files in roots that are
// now complete, and returns all errors since the last call. The buffered leaves of an
// incomplete chunk count as written too, as do those of an upload that is left running: they are
// requested again if this process ends. A file's last leaves count only once the core has all of it.
func (f *coreFiles) sync(roots []blob.Root) (err error) {
	for _, root := range roots {
		err = errors.Join(err, f.retryFailed(root))
	}
	f.awaitUploads(roots)
	f.mu.Lock()
	err = errors.Join(err, *f.failed)
	*f.failed = nil
	var whole []*coreFile
	for _, root := range roots {
		if file := f.byRoot[root]; file != nil && !file.manifestSent && len(file.own) == file.desc.Geometry().Groups() {
			file.manifestSent = true
			whole = append(whole, file)
		}
	}
	f.mu.Unlock()
	for _, file := range whole {
		err = errors.Join(err, f.edge.PutManifest(f.ctx, file.desc))
	}
	if err != nil {
		return fmt.Errorf("uplink: %w", err)
	}
	return nil
}
