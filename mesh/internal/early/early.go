// Package early receives the start of a blob while its sender is still writing it. The leaves
// stay in a temporary file until a stored bundle names their root. See PROTOCOL.md, section 11d.
package early

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
	"outrider/mesh/memory"
)

const (
	window     = 8 * blob.GroupLeaves // leaves that may wait for the disk: 4 MiB
	memoryCost = 8 << 20              // the window and the writer's buffers
	patience   = 2 * time.Minute      // for the next group of leaves, or for the bundle
)

var (
	errCancelled = errors.New("cancelled, or the link ended")
	errTimeout   = errors.New("no bundle named it in time")
	errQuota     = errors.New("the quota for files is used up")
)

// A Writer stores leaves in order. A crash before FinishPrefix leaves nothing behind.
type Writer interface {
	WriteLeaf(leaf []byte) error
	// FinishPrefix verifies the whole groups by the proof of the last, and makes them durable
	// as the start of a blob.
	FinishPrefix(ctx context.Context, d blob.Descriptor, last blob.GroupProof) error
	// Abort deletes the leaves, unless FinishPrefix has succeeded.
	Abort() error
}

// A Receiver takes one transfer at a time. Only Claim and Close wait for the disk.
type Receiver struct {
	Create func() (Writer, error)
	Free   func() int // leaves that fit the quota
	Send   func(step.LinkID, frame.Frame)
	Log    *slog.Logger

	mu      sync.Mutex
	current *transfer
}

type transfer struct {
	link step.LinkID
	num  uint64
	done chan struct{}

	// These change under the receiver's lock, until leaves is closed.
	leaves  chan []byte
	next    int
	end     *frame.EarlyEnd
	closed  bool
	claimed bool
}

func (t *transfer) close(claimed bool) {
	if !t.closed {
		t.closed, t.claimed = true, claimed
		close(t.leaves)
	}
}

// Begin starts a transfer unless one is under way.
func (r *Receiver) Begin(link step.LinkID, num uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current != nil {
		return
	}
	t := &transfer{link: link, num: num, leaves: make(chan []byte, window), done: make(chan struct{})}
	r.current = t
	go func() {
		defer close(t.done)
		if err := r.write(t); err != nil {
			r.Log.Debug("early file transfer dropped", "err", err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.current = nil
	}()
}

// arriving calls f if a transfer expects frames from the link.
func (r *Receiver) arriving(link step.LinkID, f func(*transfer)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.current; t != nil && t.link == link && !t.closed && t.end == nil {
		f(t)
	}
}

// Leaf takes a leaf, and keeps its bytes.
func (r *Receiver) Leaf(link step.LinkID, f frame.Early) {
	r.arriving(link, func(t *transfer) {
		if f.Num != t.num || f.Leaf != t.next || len(f.Body) != blob.LeafSize || len(t.leaves) == window {
			t.close(false)
			return
		}
		t.next++
		t.leaves <- f.Body
	})
}

// End records which blob the leaves belong to.
func (r *Receiver) End(link step.LinkID, f frame.EarlyEnd) {
	r.arriving(link, func(t *transfer) {
		t.end = &f
		if f.Num != t.num || len(f.Proof) == 0 {
			t.close(false)
		}
	})
}

// LinkDown drops a transfer whose end has not arrived.
func (r *Receiver) LinkDown(link step.LinkID) {
	r.arriving(link, func(t *transfer) { t.close(false) })
}

// Claim moves what has arrived of a blob into the store, if it verifies.
func (r *Receiver) Claim(d blob.Descriptor) { r.finish(&d) }

// Close drops what is unclaimed.
func (r *Receiver) Close() { r.finish(nil) }

func (r *Receiver) finish(claim *blob.Descriptor) {
	r.mu.Lock()
	t := r.current
	if t == nil || claim != nil && (t.end == nil || t.end.Blob != *claim) {
		r.mu.Unlock()
		return
	}
	t.close(claim != nil)
	r.mu.Unlock()
	<-t.done
}

func (r *Receiver) write(t *transfer) (err error) {
	release, err := memory.TryHold(memoryCost)
	if err != nil {
		return err
	}
	defer release()
	w, err := r.Create()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Abort()) }()
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	for n := 0; ; n++ {
		if n%blob.GroupLeaves == 0 {
			free := r.Free()
			if free < max(n, 1) {
				return errQuota
			}
			r.Send(t.link, frame.EarlyWant{Num: t.num, Limit: min(n+window, free)})
			timeout.Reset(patience)
		}
		select {
		case <-timeout.C:
			return errTimeout
		case leaf, more := <-t.leaves:
			if !more {
				return r.keep(t, w)
			}
			if err := w.WriteLeaf(leaf); err != nil {
				return err
			}
		}
	}
}

func (r *Receiver) keep(t *transfer, w Writer) error {
	if !t.claimed {
		return errCancelled
	}
	if r.Free() < t.next {
		return errQuota
	}
	last, err := blob.ParseProof(t.end.Proof)
	if err != nil {
		return err
	}
	return w.FinishPrefix(context.Background(), t.end.Blob, last)
}
