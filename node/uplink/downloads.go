package uplink

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/blob"
	"outrider/offline/coresync"
)

// Limits and intervals of file downloads. A poll asks the core which chunks of a file it has.
const (
	maxChunksPerFile = 3 // chunks of one file that are downloading or waiting for the node
	maxChunks        = 8 // the same, for all files together
	roundPause       = 250 * time.Millisecond
	pollMin          = time.Second // shortest interval between polls for a file that is incomplete at the core
	pollMax          = 10 * time.Second
	maxEmptyPolls    = 60 // polls without progress, after which the interval is pollSlow
	pollSlow         = 2 * time.Minute
	maxPolls         = 2 // concurrent polls; few, to leave room on a slow link
)

// A chunkSource lists and serves the chunks of files. The core client implements it.
type chunkSource interface {
	Have(ctx context.Context, d blob.Descriptor) ([]coresync.Holding, error)
	Get(ctx context.Context, d blob.Descriptor, group int, from []coresync.Holding) (coresync.Chunk, error)
}

// downloads fetches from the core the file chunks that the node lacks. A chunk is one group of
// a file's Merkle tree leaves. It is offered to the node only after it has been downloaded, so
// that other traffic does not wait for a slow link. It stays in memory until the node has it on
// disk.
type downloads struct {
	core     chunkSource
	lacks    func(blob.Root) (groups []int, known bool) // returns the chunks that the node lacks, and whether it knows the file
	announce func(root blob.Root, leaves []int)         // announces leaves that the node can now read

	mu         sync.Mutex
	files      []*download   // oldest first
	chunkCount int           // chunks that are downloading or in memory
	polls      int           // polls in progress
	wakeup     chan struct{} // wakes Run; capacity 1
}

// A download is the state of one file's download.
type download struct {
	desc         blob.Descriptor
	holders      []coresync.Holding         // the chunks at the core, by uploader, as of the last poll
	chunks       map[int]*coresync.Chunk    // by group; a nil value is still downloading, and a nil map means dropped
	stop         map[int]context.CancelFunc // cancels the chunks that are downloading
	lastKnown    time.Time                  // when the node last knew the file, or Want was last called
	pausedUntil  time.Time                  // there is nothing to do before this time
	offered      time.Time                  // when downloaded chunks were last offered to the node
	idle         bool                       // the node lacks no chunk that the core is known to have
	nextPoll     time.Time                  // when to poll next
	pollInterval time.Duration              // current interval between polls
	emptyPolls   int                        // consecutive polls without progress
	failed       bool                       // the last chunk could not be fetched or did not verify
}

// newDownloads returns an empty download manager. Run does the downloading.
func newDownloads(core chunkSource, lacks func(blob.Root) ([]int, bool), here func(blob.Root, []int)) *downloads {
	return &downloads{core: core, lacks: lacks, announce: here, wakeup: make(chan struct{}, 1)}
}

func (d *downloads) file(root blob.Root) *download {
	for _, f := range d.files {
		if f.desc.Root == root {
			return f
		}
	}
	return nil
}

// Want starts or resumes the download of a file.
func (d *downloads) Want(desc blob.Descriptor) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.file(desc.Root)
	if f == nil {
		f = &download{desc: desc, chunks: map[int]*coresync.Chunk{}, stop: map[int]context.CancelFunc{}, pollInterval: pollMin}
		d.files = append(d.files, f)
	}
	f.lastKnown, f.pausedUntil = time.Now(), time.Time{}
	d.wake()
}

// Wants starts the download of a file unless the node is known to have all of it, and reports
// whether the file is being downloaded. This resumes downloads after a restart. The node may not
// have opened the file yet, for example because its disk is full; the download then waits for that.
func (d *downloads) Wants(desc blob.Descriptor) bool {
	if groups, known := d.lacks(desc.Root); !known || len(groups) > 0 {
		d.Want(desc)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.file(desc.Root) != nil
}

// There reports whether the file is being downloaded and the core is known to have the given chunk.
func (d *downloads) There(root blob.Root, group int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.file(root)
	return f != nil && f.atCore(group)
}

// Drop cancels the download of a file.
func (d *downloads) Drop(root blob.Root) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.drop(root)
}

func (d *downloads) drop(root blob.Root) {
	if f := d.file(root); f != nil {
		for group := range f.chunks {
			d.forget(f, group)
		}
		f.chunks = nil
		d.files = slices.DeleteFunc(d.files, func(g *download) bool { return g == f })
	}
}

// forget releases a chunk. It cancels a download in progress, which can take a minute on a slow link.
func (d *downloads) forget(f *download, group int) {
	if stop := f.stop[group]; stop != nil {
		stop()
	}
	delete(f.stop, group)
	delete(f.chunks, group)
	d.chunkCount--
}

// Chunk returns a chunk that has been downloaded and is still in memory.
func (d *downloads) Chunk(root blob.Root, group int) (c coresync.Chunk, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.file(root); f != nil && f.chunks[group] != nil {
		return *f.chunks[group], true
	}
	return c, false
}

func (d *downloads) wake() {
	select {
	case d.wakeup <- struct{}{}:
	default:
	}
}

// Run downloads files until ctx ends.
func (d *downloads) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	tick := time.NewTicker(roundPause)
	defer tick.Stop()
	for ctx.Err() == nil {
		files, active := d.due()
		for _, f := range files {
			groups, known := d.lacks(f.desc.Root)
			d.offer(f.desc, d.advance(ctx, &work, f, groups, known))
		}
		d.startPolls(ctx, &work)
		if !active {
			select {
			case <-ctx.Done():
			case <-d.wakeup:
			}
			continue
		}
		select {
		case <-ctx.Done():
		case <-d.wakeup:
		case <-tick.C:
		}
	}
}

// due returns the files that may need work now. active reports whether any file is being downloaded.
func (d *downloads) due() (files []*download, active bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	for _, f := range d.files {
		if len(f.chunks) > 0 || d.chunkCount < maxChunks && !now.Before(f.pausedUntil) {
			files = append(files, f)
		}
	}
	return files, len(d.files) > 0
}

// advance releases the chunks of f that the node has stored, and starts to download those that
// it lacks, which groups lists in order. known is whether the node knows the file. advance
// returns the chunks in memory that should be offered to the node again.
func (d *downloads) advance(ctx context.Context, work *sync.WaitGroup, f *download, groups []int, known bool) (again []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	switch {
	case f.chunks == nil:
		return nil // dropped meanwhile
	case !known:
		d.pauseUnknown(f, now)
		return nil
	case len(groups) == 0:
		d.drop(f.desc.Root)
		return nil
	}
	f.lastKnown = now
	for group, c := range f.chunks {
		if _, lacks := slices.BinarySearch(groups, group); !lacks {
			d.forget(f, group)
		} else if c != nil && now.Sub(f.offered) >= pollMax {
			again = append(again, group)
		}
	}
	if len(again) > 0 {
		f.offered = now
	}
	f.idle = len(f.chunks) == 0
	for _, group := range groups {
		if d.chunkCount >= maxChunks || len(f.chunks) >= maxChunksPerFile {
			f.idle = false
			return again
		}
		if _, busy := f.chunks[group]; !busy && f.atCore(group) {
			holders := f.holders
			ctx, stop := context.WithCancel(ctx)
			f.chunks[group], f.stop[group] = nil, stop
			d.chunkCount++
			f.idle = false
			work.Go(func() { d.get(ctx, f, group, holders) })
		}
	}
	if f.idle {
		f.pausedUntil = now.Add(pollMax) // a finished poll ends the pause early
	}
	return again
}

// pauseUnknown pauses the download of a file that the node does not know: the file's bundle has
// not arrived yet, or the node does not want the file. The longer that lasts, the less often
// the node is asked. After pollSlow, the chunks in memory are released too.
func (d *downloads) pauseUnknown(f *download, now time.Time) {
	elapsed := now.Sub(f.lastKnown)
	f.idle, f.pausedUntil = false, now.Add(min(elapsed/4, pollSlow))
	for group, c := range f.chunks {
		if c == nil || elapsed >= pollSlow {
			d.forget(f, group)
		}
	}
}

// offer announces downloaded chunks to the node through the core's agent. That agent ignores
// files that it has not opened yet, so advance repeats the offer until the node has the chunks.
func (d *downloads) offer(desc blob.Descriptor, groups []int) {
	for _, group := range groups {
		var leaves []int
		for first, end := desc.Geometry().GroupRange(group); first < end; first++ {
			leaves = append(leaves, first)
		}
		d.announce(desc.Root, leaves)
	}
}

// startPolls polls for the idle files that are due, the most overdue first, up to maxPolls at once.
func (d *downloads) startPolls(ctx context.Context, work *sync.WaitGroup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for now := time.Now(); d.polls < maxPolls; d.polls++ {
		var first *download
		for _, f := range d.files {
			if f.idle && !now.Before(f.nextPoll) && (first == nil || f.nextPoll.Before(first.nextPoll)) {
				first = f
			}
		}
		if first == nil {
			return
		}
		first.idle, first.nextPoll = false, now.Add(pollSlow) // poll sets the real time when it ends
		work.Go(func() { d.poll(ctx, first) })
	}
}

// atCore reports whether the last poll found the chunk at the core.
func (f *download) atCore(group int) bool {
	return slices.ContainsFunc(f.holders, func(h coresync.Holding) bool { return slices.Contains(h.Chunks, group) })
}

// poll asks the core which chunks of f it has, and schedules the next poll: soon while chunks
// keep arriving there, and later when none has arrived for long.
func (d *downloads) poll(ctx context.Context, f *download) {
	list, err := d.core.Have(ctx, f.desc)
	d.mu.Lock()
	defer d.mu.Unlock()
	count := func(list []coresync.Holding) (n int) {
		for _, h := range list {
			n += len(h.Chunks)
		}
		return n
	}
	f.emptyPolls++
	switch {
	case err == nil && count(list) > count(f.holders) && !f.failed:
		f.pollInterval, f.emptyPolls = pollMin, 0
	case f.emptyPolls > maxEmptyPolls:
		f.pollInterval = pollSlow
	default:
		f.pollInterval = min(f.pollInterval*3/2, pollMax)
	}
	if err == nil {
		f.holders = list
	}
	f.nextPoll, f.pausedUntil = time.Now().Add(f.pollInterval), time.Time{}
	d.polls--
	d.wake()
}

// get downloads one chunk and offers it to the node. If that fails, for example because no
// uploader's copy verifies, it discards the list of holders, so that the core is polled again.
func (d *downloads) get(ctx context.Context, f *download, group int, from []coresync.Holding) {
	c, err := d.core.Get(ctx, f.desc, group, from)
	d.mu.Lock()
	if ctx.Err() != nil { // cancelled meanwhile
		d.mu.Unlock()
		return
	}
	if err != nil {
		d.forget(f, group)
		f.holders = nil
		f.failed = true
		f.nextPoll = time.Now().Add(f.pollInterval)
		f.pollInterval = min(2*f.pollInterval, pollSlow)
		d.mu.Unlock()
		return
	}
	f.stop[group]()
	delete(f.stop, group)
	f.chunks[group] = &c
	f.failed = false
	f.offered = time.Now()
	d.mu.Unlock()
	d.offer(f.desc, []int{group})
}
