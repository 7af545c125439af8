// Package stick syncs a node with a USB drive (package carry). While the drive is
// plugged in, a second agent runs on its store and talks to the node's agent like any
// neighbour, over the API socket. The drive is thus accessed with the permissions of
// whoever plugged it in, and the node needs none.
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
	"outrider/node/internal/space"
	"outrider/offline/carry"
)

// Progress says how a contact with a stick stands.
type Progress struct {
	Took, Gave           uint64 // bundles and purge records, onto the stick and from it
	BytesTaken, BytesOut uint64 // on the link, onto the stick and from it
	InSync               bool   // nothing is missing on either side, as far as told
}

// Result is how it ended.
type Result struct {
	Progress
	Held     int   // bundles on the stick now
	Bytes    int64 // of these, and of files' leaves
	Complete bool  // all that could cross has
	Full     bool  // something found no room on the stick
	Lack     Lack  // what it was
	Room     Room  // at the end
	Failed   bool  // a write or a read did
}

// What a contact with a stick waits for. Sets that stay unequal are no
// failure: a node may put objects off until it knows what they depend on.
const (
	carryLook   = 100 * time.Millisecond
	carryQuiet  = time.Second     // nothing moved and both sets are equal: done
	carryStuck  = 6 * time.Second // nothing moved although they are not: done as far as possible
	carryMurmur = 4 << 10         // bytes of comparing that are no movement
)

// Contact runs the agent of a stick on conn, whose other end is the node's,
// until both have what the other could give. in holds what was already read of
// conn; progress may be nil.
func Contact(ctx context.Context, m *carry.Medium, t CarryTerms, conn pipe.Conn, in io.Reader, log *slog.Logger, progress func(Progress)) (r Result, err error) {
	return ContactWithin(ctx, space.Budget{}, m, t, conn, in, log, progress)
}

// ContactWithin is Contact for a directory that may be on the node's own disk.
func ContactWithin(ctx context.Context, disk space.Budget, m *carry.Medium, t CarryTerms, conn pipe.Conn, in io.Reader, log *slog.Logger, progress func(Progress)) (r Result, err error) {
	m.KeepSpare()
	room, err := roomOf(m, disk)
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
		return agent.AddLink(ctx, pipe.New(conn, in, t.Node, cla.Info{Class: cla.LAN, Addr: "node", Dialled: true, Version: 1}))
	})
	g.Go(func() error {
		defer done()
		r = watchCarry(ctx, agent, store, over, progress)
		r.Lack = lackOf(m, agent.Status(), room) // while the agent still answers
		return nil
	})
	if err := unlessEnded(ctx, g.Wait()); err != nil {
		return r, err
	}
	r.Full = r.Lack != ""
	r.Complete = r.Complete && !r.Full
	r.Room, err = roomOf(m, disk)
	return r, err
}

// watchCarry waits until nothing moves any more.
func watchCarry(ctx context.Context, agent *mesh.Shell, store *countingStore, over <-chan struct{}, progress func(Progress)) (r Result) {
	tick := time.NewTicker(carryLook)
	defer tick.Stop()
	quiet := lull{moved: time.Now(), bundles: time.Now()}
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
		s := sight{Progress: r.Progress, LeafWork: agent.LeafWork(), wrote: store.wrote.Load()}
		s.gave, s.giving = store.giving()
		moved, done := quiet.over(time.Now(), s)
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
	return p.Took != q.Took || p.Gave != q.Gave || p.BytesTaken+p.BytesOut > q.BytesTaken+q.BytesOut+carryMurmur
}

// unlessEnded is an error, but that of a ctx that has ended.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
