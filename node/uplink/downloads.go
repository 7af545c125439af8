package uplink

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/blob"
	"outrider/offline/coresync"
)

// What downloads wait for, and keep.
const (
	chunksEach = 3 // of a file, on their way or waiting for the node...
	chunksKept = 8 // ...and of all files
	roundPause = 250 * time.Millisecond
	lookMin    = time.Second // between two looks for more of a file that is not whole there
	lookMax    = 10 * time.Second
	lookVain   = 60 // in vain, after which they become rare
	lookRare   = 2 * time.Minute
	looksMost  = 2 // at once: a thin line has more to do
)

// A source has files in chunks: the core.
type source interface {
	Have(ctx context.Context, d blob.Descriptor) ([]coresync.Holding, error)
	Get(ctx context.Context, d blob.Descriptor, group int, from []coresync.Holding) (coresync.Chunk, error)
}

// downloads get from the core what the node lacks of files. A chunk is offered to
// the node once it is here, so that nothing else waits for a thin line, and kept
// until the node has it on disk.
type downloads struct {
	core  source
	lacks func(blob.Root) (groups []int, known bool) // of the node
	here  func(root blob.Root, leaves []int)         // can be read now

	mu    sync.Mutex
	files []*download // in the order in which they came
	kept  int
	looks int           // under way
	news  chan struct{} // 1 deep
}

type download struct {
	desc    blob.Descriptor
	holders []coresync.Holding
	chunks  map[int]*coresync.Chunk    // nil: on its way
	stop    map[int]context.CancelFunc // of those on their way
	known   time.Time                  // when the node knew the file last, or it was wanted
	rest    time.Time                  // until then there is nothing to do
	offered time.Time                  // when the node was told last what is here
	idle    bool                       // nothing that is known to be there is lacking
	next    time.Time                  // to look what is there
	wait    time.Duration
	vain    int
	failed  bool // what somebody has put did not verify
}

// newDownloads makes them; Run gets.
func newDownloads(core source, lacks func(blob.Root) ([]int, bool), here func(blob.Root, []int)) *downloads {
	return &downloads{core: core, lacks: lacks, here: here, news: make(chan struct{}, 1)}
}

func (d *downloads) file(root blob.Root) *download {
	for _, f := range d.files {
		if f.desc.Root == root {
			return f
		}
	}
	return nil
}

// Want begins to get a file.
func (d *downloads) Want(desc blob.Descriptor) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.file(desc.Root)
	if f == nil {
		f = &download{desc: desc, chunks: map[int]*coresync.Chunk{}, stop: map[int]context.CancelFunc{}, wait: lookMin}
		d.files = append(d.files, f)
	}
	f.known, f.rest = time.Now(), time.Time{}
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

// There tells whether somebody has put a chunk of a file that is being got.
func (d *downloads) There(root blob.Root, group int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.file(root)
	return f != nil && f.there(group)
}

// Drop gives a file up.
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

// forget gives a chunk up, also one on its way: on a thin line it takes a minute.
func (d *downloads) forget(f *download, group int) {
	if stop := f.stop[group]; stop != nil {
		stop()
	}
	delete(f.stop, group)
	delete(f.chunks, group)
	d.kept--
}

// Chunk returns a chunk that is here.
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
	case d.news <- struct{}{}:
	default:
	}
}

// Run gets files until ctx ends.
func (d *downloads) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	tick := time.NewTicker(roundPause)
	defer tick.Stop()
	for ctx.Err() == nil {
		files, some := d.due()
		for _, f := range files {
			groups, known := d.lacks(f.desc.Root)
			d.offer(f.desc, d.round(ctx, &work, f, groups, known))
		}
		d.lookNext(ctx, &work)
		if !some {
			select {
			case <-ctx.Done():
			case <-d.news:
			}
			continue
		}
		select {
		case <-ctx.Done():
		case <-d.news:
		case <-tick.C:
		}
	}
}

// due are the files for which there may be something to do; some tells whether
// there are any at all.
func (d *downloads) due() (files []*download, some bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	for _, f := range d.files {
		if len(f.chunks) > 0 || d.kept < chunksKept && !now.Before(f.rest) {
			files = append(files, f)
		}
	}
	return files, len(d.files) > 0
}

// round forgets what the node has, and begins to get what it lacks. It returns
// what is here and should be offered again.
func (d *downloads) round(ctx context.Context, work *sync.WaitGroup, f *download, groups []int, known bool) (again []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	switch {
	case f.chunks == nil:
		return nil // given up meanwhile
	case !known:
		d.unknown(f, now)
		return nil
	case len(groups) == 0:
		d.drop(f.desc.Root)
		return nil
	}
	f.known = now
	for group, c := range f.chunks {
		if _, lacks := slices.BinarySearch(groups, group); !lacks {
			d.forget(f, group)
		} else if c != nil && now.Sub(f.offered) >= lookMax {
			again = append(again, group)
		}
	}
	if len(again) > 0 {
		f.offered = now
	}
	f.idle = len(f.chunks) == 0
	for _, group := range groups {
		if d.kept >= chunksKept || len(f.chunks) >= chunksEach {
			f.idle = false
			return again
		}
		if _, busy := f.chunks[group]; !busy && f.there(group) {
			holders := f.holders
			ctx, stop := context.WithCancel(ctx)
			f.chunks[group], f.stop[group] = nil, stop
			d.kept++
			f.idle = false
			work.Go(func() { d.get(ctx, f, group, holders) })
		}
	}
	if f.idle {
		f.rest = now.Add(lookMax) // or until more is known
	}
	return again
}

// unknown is for a file of which the node knows nothing: its bundle is not there
// yet, or the node wants none of it. Nothing more of it is got. The longer that is so,
// the more rarely the node is asked, and what is here makes room.
func (d *downloads) unknown(f *download, now time.Time) {
	long := now.Sub(f.known)
	f.idle, f.rest = false, now.Add(min(long/4, lookRare))
	for group, c := range f.chunks {
		if c == nil || long >= lookRare {
			d.forget(f, group)
		}
	}
}

// offer tells of chunks that are here, by way of the core's agent. That passes over
// files it has not opened yet, so it is told again until the node has them.
func (d *downloads) offer(desc blob.Descriptor, groups []int) {
	for _, group := range groups {
		var leaves []int
		for first, end := desc.Geometry().GroupRange(group); first < end; first++ {
			leaves = append(leaves, first)
		}
		d.here(desc.Root, leaves)
	}
}

// lookNext looks for more of the file that has waited longest for that.
func (d *downloads) lookNext(ctx context.Context, work *sync.WaitGroup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for now := time.Now(); d.looks < looksMost; d.looks++ {
		var first *download
		for _, f := range d.files {
			if f.idle && !now.Before(f.next) && (first == nil || f.next.Before(first.next)) {
				first = f
			}
		}
		if first == nil {
			return
		}
		first.idle, first.next = false, now.Add(lookRare) // until it is answered
		work.Go(func() { d.look(ctx, first) })
	}
}

func (f *download) there(group int) bool {
	return slices.ContainsFunc(f.holders, func(h coresync.Holding) bool { return slices.Contains(h.Chunks, group) })
}

// look asks what has come to the core: often while the rest is likely on its way
// up, rarely when nothing has come for long.
func (d *downloads) look(ctx context.Context, f *download) {
	list, err := d.core.Have(ctx, f.desc)
	d.mu.Lock()
	defer d.mu.Unlock()
	count := func(list []coresync.Holding) (n int) {
		for _, h := range list {
			n += len(h.Chunks)
		}
		return n
	}
	switch f.vain++; {
	case err == nil && count(list) > count(f.holders) && !f.failed:
		f.wait, f.vain = lookMin, 0
	case f.vain > lookVain:
		f.wait = lookRare
	default:
		f.wait = min(f.wait*3/2, lookMax)
	}
	if err == nil {
		f.holders = list
	}
	f.next, f.rest = time.Now().Add(f.wait), time.Time{}
	d.looks--
	d.wake()
}

// get gets a chunk. If nobody has one that verifies, all are looked for anew.
func (d *downloads) get(ctx context.Context, f *download, group int, from []coresync.Holding) {
	c, err := d.core.Get(ctx, f.desc, group, from)
	d.mu.Lock()
	if ctx.Err() != nil { // given up meanwhile
		d.mu.Unlock()
		return
	}
	if err != nil {
		d.forget(f, group)
		f.holders, f.failed, f.next = nil, true, time.Now().Add(f.wait)
		f.wait = min(2*f.wait, lookRare)
		d.mu.Unlock()
		return
	}
	f.stop[group]()
	delete(f.stop, group)
	f.chunks[group], f.failed, f.offered = &c, false, time.Now()
	d.mu.Unlock()
	d.offer(f.desc, []int{group})
}
