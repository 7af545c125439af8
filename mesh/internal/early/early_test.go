package early

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
)

// A rig is a receiver with its disk.
type rig struct {
	Receiver
	free, limit, files int
	kept               bool
	disk               func() error
	sent               int
}

func (r *rig) WriteLeaf([]byte) error { return r.disk() }
func (r *rig) Abort() error           { r.files--; return nil }

func (r *rig) FinishPrefix(context.Context, blob.Descriptor, blob.GroupProof) error {
	r.kept = true
	return nil
}

func (r *rig) leaves(n int) {
	for range n {
		r.Leaf(1, frame.Early{Num: 1, Leaf: r.sent, Body: make([]byte, blob.LeafSize)})
		r.sent++
	}
	synctest.Wait()
}

func TestOnlyClaimedLeavesAreKept(t *testing.T) {
	end := frame.EarlyEnd{Num: 1, Blob: blob.Descriptor{Root: blob.Root{1}, Length: 1 << 20}, Proof: append([]byte{1}, make([]byte, 33)...)}
	for name, c := range map[string]struct {
		kept bool
		then func(*rig)
	}{
		"second sender":     {true, func(r *rig) { r.Begin(2, 1); r.Leaf(2, frame.Early{Num: 1}); r.LinkDown(2) }},
		"another bundle":    {true, func(r *rig) { r.End(1, end); r.Claim(blob.Descriptor{}) }},
		"cut after the end": {true, func(r *rig) { r.End(1, end); r.LinkDown(1) }},
		"cut":               {false, func(r *rig) { r.LinkDown(1) }},
		"cancelled":         {false, func(r *rig) { r.End(1, frame.EarlyEnd{Num: 1}) }},
		"no bundle":         {false, func(r *rig) { r.End(1, end); <-time.After(patience + time.Second) }},
		"gap":               {false, func(r *rig) { r.sent++; r.leaves(1) }},
		"quota taken":       {false, func(r *rig) { r.free = 5; r.leaves(blob.GroupLeaves) }},
		"shutdown":          {false, func(r *rig) { r.Close() }},
		"broken disk":       {false, func(r *rig) { r.disk = func() error { return errors.New("broken") }; r.leaves(1) }},
		"beyond the window": {false, func(r *rig) {
			resume := make(chan error)
			r.free, r.disk = 10*window, func() error { return <-resume }
			r.leaves(window + 2)
			close(resume)
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &rig{free: 100, disk: func() error { return nil }}
			r.Create = func() (Writer, error) { r.files++; return r, nil }
			r.Free, r.Log = func() int { return r.free }, slog.New(slog.DiscardHandler)
			r.Send = func(_ step.LinkID, f frame.Frame) { r.limit = f.(frame.EarlyWant).Limit }
			r.Begin(1, 1)
			if r.leaves(blob.GroupLeaves); r.limit != r.free {
				t.Errorf("%s: %d leaves permitted, %d fit", name, r.limit, r.free)
			}
			c.then(r)
			if synctest.Wait(); r.kept || (r.files == 1) != c.kept {
				t.Errorf("%s, before the bundle: kept %v, %d temporary files", name, r.kept, r.files)
			}
			r.End(1, end)
			if r.Claim(end.Blob); r.kept != c.kept || r.files != 0 {
				t.Errorf("%s: kept %v, %d temporary files", name, r.kept, r.files)
			}
		})
	}
}
