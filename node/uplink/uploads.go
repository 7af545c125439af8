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
	coreUploads = 16 // chunks of 512 KiB that are being put
	coreLooks   = 8  // files that the core is asked about at once: on a thin line all that is sent later waits behind the questions
)

// coreFiles are the files' leaves on their way up: leaves of a group gather until
// the chunk is whole and can be put.
type coreFiles struct {
	ctx     context.Context
	edge    coreEdge
	foreign func(blob.Root) bool // whether another gateway is known to upload a file; may be nil

	window  chan struct{} // of uploads
	looks   chan struct{} // of questions what is there
	mu      *sync.Mutex
	byRoot  map[blob.Root]*coreFile
	down    *downloads // what the node lacks
	uploads *sync.WaitGroup
	failed  *error // of an upload since the last sync
}

// A coreFile is one file.
type coreFile struct {
	desc   blob.Descriptor
	own    map[int]bool // chunks that are there by this node
	groups map[int]*coreGroup
	wanted bool // the node lacks it, or did
	told   bool // the manifest was put

	repairing bool // chunks that the core has lost are being uploaded again
}

// A coreGroup is a chunk that is not there.
type coreGroup struct {
	raw    []byte
	proof  blob.GroupProof
	leaves [][]byte
	have   int
	going  bool // whole, and being put
}

func newCoreFiles(ctx context.Context, edge coreEdge, down *downloads) coreFiles {
	return coreFiles{
		ctx: ctx, edge: edge, window: make(chan struct{}, coreUploads), looks: make(chan struct{}, coreLooks), mu: &sync.Mutex{}, byRoot: map[blob.Root]*coreFile{},
		down: down, uploads: &sync.WaitGroup{}, failed: new(error),
	}
}

// close waits until nothing is on its way up any more; ctx has ended.
func (f *coreFiles) close() { f.uploads.Wait() }

// open asks what is there. Unless the file is another gateway's, only what this node has put
// counts: what others claim to have put may be anything. Of a file that the node lacks
// nothing counts until it is here.
func (f *coreFiles) open(d blob.Descriptor) (*blob.Bitmap, error) {
	select {
	case f.looks <- struct{}{}:
	case <-f.ctx.Done():
		return nil, f.ctx.Err()
	}
	defer func() { <-f.looks }()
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

// idle says that no file is on its way up. A chunk that the node's disk has lost is not.
func (f *coreFiles) idle() bool {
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

// writeLeaf takes a leaf, and puts the chunk with its last one. It waits
// while too many are being put.
func (f *coreFiles) writeLeaf(root blob.Root, leaf int, data []byte) error {
	group, at := leaf/blob.GroupLeaves, leaf%blob.GroupLeaves
	f.mu.Lock()
	file := f.byRoot[root]
	if file != nil && file.own[group] { // it is there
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
	if g.have < len(g.leaves) || g.going {
		f.mu.Unlock()
		return nil // more is to come
	}
	if f.down.There(root, group) {
		delete(file.groups, group)
		f.mu.Unlock()
		return nil
	}
	g.going = true
	f.mu.Unlock()
	select {
	case f.window <- struct{}{}:
	case <-f.ctx.Done():
		return f.ctx.Err()
	}
	f.uploads.Go(func() {
		defer func() { <-f.window }()
		f.upload(file, group, g)
	})
	return nil
}

// upload puts a chunk. One that could not be put stays: its last leaf counts as
// not written, so it comes again after a while, and the chunk goes again.
func (f *coreFiles) upload(file *coreFile, group int, g *coreGroup) {
	_, err := f.edge.Put(f.ctx, coresync.Item{Chunk: &coresync.Chunk{Blob: file.desc, Index: group, Proof: g.raw, Leaves: g.leaves}})
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		g.going = false
		*f.failed = errors.Join(*f.failed, err)
		return
	}
	file.own[group] = true
	delete(file.groups, group)
}

// sync waits for the chunks that are being put. Leaves of a chunk that is not
// whole count as had too: they are asked for again if this process ends.
func (f *coreFiles) sync(roots []blob.Root) error {
	f.uploads.Wait()
	f.mu.Lock()
	err := *f.failed
	*f.failed = nil
	var whole []*coreFile
	for _, root := range roots {
		if file := f.byRoot[root]; file != nil && !file.told && len(file.own) == file.desc.Geometry().Groups() {
			file.told = true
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
