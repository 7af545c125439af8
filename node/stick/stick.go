// Package stick syncs a node with a USB drive, whose format is in package carry. While the
// drive is plugged in, a second mesh agent runs on the drive's store and talks to the node's
// agent like any neighbour, over the API socket. The drive is thus accessed with the
// permissions of the user who plugged it in, and the node needs none.
//
// Contact runs the drive's side, and Host with Routes is the node's side.
package stick

import (
	"context"
	"io"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/cla/pipe"
	"outrider/mesh/reconcile"
	"outrider/node/internal/base/space"
	"outrider/offline/carry"
)

// Progress is the state of a running sync with a USB drive.
type Progress struct {
	Took, Gave           uint64 // bundles (messages) and purge records (deletions), to the drive and from it
	BytesTaken, BytesOut uint64 // bytes on the link, to the drive and from it
	InSync               bool   // neither side is known to lack anything
}

// Result is the outcome of a sync.
type Result struct {
	Progress
	Held     int   // bundles on the drive now
	Bytes    int64 // size of those bundles and of file chunks
	Complete bool  // everything that could be transferred has been transferred
	Full     bool  // something did not fit on the drive
	Lack     Lack  // why it did not fit
	Room     Room  // the drive's space at the end
	Failed   bool  // a read or write of the drive failed
}

// Thresholds for deciding that a sync is over. It is not a failure if the two sides still
// differ then: a node may defer objects until it has those that they depend on.
const (
	syncPollInterval = 100 * time.Millisecond
	idleWhenSynced   = time.Second     // idle time that ends a sync if both sides are equal
	idleWhenStuck    = 6 * time.Second // idle time that ends it if they are not
	overheadBytes    = 4 << 10         // up to this many bytes are reconciliation overhead, not progress
)

// Contact runs the mesh agent of drive m on conn, whose other end is the node, until neither
// side has anything more to send. buffered holds any bytes already read from conn. progress may
// be nil.
func Contact(ctx context.Context, m *carry.Medium, t CarryTerms, conn pipe.Conn, buffered io.Reader, log *slog.Logger, progress func(Progress)) (r Result, err error) {
	return ContactWithin(ctx, space.Budget{}, m, t, conn, buffered, log, progress)
}

// ContactWithin is like Contact but stays within a disk budget. It is for a directory that may
// be on the node's own disk.
func ContactWithin(ctx context.Context, disk space.Budget, m *carry.Medium, t CarryTerms, conn pipe.Conn, buffered io.Reader, log *slog.Logger, progress func(Progress)) (r Result, err error) {
	m.KeepSpare()
	room, err := measureRoom(m, disk)
	if err != nil {
		return r, err
	}
	limits := room.limits()
	limits.Ceiling = t.Ceiling
	store := newCountingStore(mediumStore{m})
	agent := mesh.NewShell(mesh.ShellConfig{
		Self: m.ID(), Store: store, Salt: reconcile.Salt(t.Salt), Generation: t.Generation, Opsec: t.Opsec, Blind: true,
		Limits: limits, Log: log,
		TimeOff: func(saved time.Time) (time.Duration, bool) {
			off := time.Since(saved)
			return max(0, off), t.ClockTrusted && off >= 0
		},
	})
	ctx, done := context.WithCancel(ctx)
	defer done()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return agent.Run(ctx) })
	over := make(chan struct{})
	g.Go(func() error {
		defer close(over)
		return agent.AddLink(ctx, pipe.New(conn, buffered, t.Node, cla.Info{Class: cla.LAN, Addr: "node", Dialled: true, Version: 1}))
	})
	g.Go(func() error {
		defer done()
		r = awaitIdle(ctx, agent, store, over, progress)
		r.Lack = lackOf(m, agent.Status(), room) // while the agent still answers
		return nil
	})
	if err := ignoreIfCancelled(ctx, g.Wait()); err != nil {
		return r, err
	}
	r.Full = r.Lack != ""
	r.Complete = r.Complete && !r.Full
	r.Room, err = measureRoom(m, disk)
	return r, err
}

// awaitIdle polls the agent and reports progress until the sync is idle, the link ends or ctx ends.
func awaitIdle(ctx context.Context, agent *mesh.Shell, store *countingStore, over <-chan struct{}, progress func(Progress)) (r Result) {
	tick := time.NewTicker(syncPollInterval)
	defer tick.Stop()
	quiet := idleDetector{moved: time.Now(), bundles: time.Now()}
	for {
		select {
		case <-ctx.Done():
			return r
		case <-over:
			return r
		case <-tick.C:
		}
		st := agent.Status()
		r.Held, r.Bytes = st.Held, st.Bytes+st.BlobBytes
		for _, nb := range agent.Neighbours() {
			r.Progress = Progress{
				Took: st.Counters.Received, Gave: uint64(nb.Sent), BytesTaken: nb.Rx, BytesOut: nb.Tx,
				InSync: nb.InSync && nb.Queued == 0 && nb.InFlight == 0,
			}
		}
		s := syncSample{Progress: r.Progress, LeafWork: agent.LeafWork(), wrote: store.wrote.Load()}
		s.gave, s.giving = store.giving()
		moved, done := quiet.observe(time.Now(), s)
		if moved && progress != nil {
			progress(r.Progress)
		}
		if done {
			r.Failed = st.Counters.Dropped[mesh.DropStore] != 0
			r.Complete = !r.Failed
			return r
		}
	}
}

func (p Progress) movedSince(q Progress) bool {
	return p.Took != q.Took || p.Gave != q.Gave || p.BytesTaken+p.BytesOut > q.BytesTaken+q.BytesOut+overheadBytes
}

// ignoreIfCancelled returns err, or nil if ctx has ended.
func ignoreIfCancelled(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
