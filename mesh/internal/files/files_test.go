package files

import (
	"slices"
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
)

// completions records the slots whose files are complete.
type completions struct {
	Observer
	slots []uint32
}

func (c *completions) FileComplete(slot uint32) { c.slots = append(c.slots, slot) }

func TestDownloadSurvivesACorruptSource(t *testing.T) {
	b, obs := componenttest.New(t, step.Limits{}), &completions{}
	fs := New(b.Env, b.Links, b.Index, b.Tags)
	d := blob.Descriptor{Root: blob.Root{1}, Length: 100}
	slot := b.Hold(componenttest.Head(1, 40))
	fs.Retain(slot, d)
	fs.Opened(d, blob.NewBitmap(1), nil, obs)
	all := blob.NewBitmap(1)
	all.Set(0)
	stretch, _ := all.AppendStretch(nil, 0, frame.MaxStretch)

	for i, result := range []error{step.ErrVerify, nil} {
		l, needsProof := b.Connect(byte(1+i)), i == 0
		fs.LinkUp(l)
		fs.LinkReady(l)
		b.WantSent(l, frame.BlobAsk{Roots: []blob.Root{d.Root}})
		fs.Handle(l, frame.BlobHave{Root: d.Root, Length: d.Length, Stretch: stretch}, 0, obs)
		fs.Request(l)
		b.WantSent(l, frame.BlobWant{Pull: 1, Root: d.Root, Count: 1, Proof: needsProof})
		if needsProof {
			fs.Handle(l, frame.Proof{Pull: 1}, 1, obs)
		}
		fs.Handle(l, frame.Leaf{Pull: 1, Body: make([]byte, d.Length)}, 2, obs)
		if writes := componenttest.Take[step.WriteLeaf](b); len(writes) != 1 || len(obs.slots) != 0 {
			t.Fatalf("before the store's result: writes %+v, complete %v", writes, obs.slots)
		}
		fs.Written([]BlobResult{{Root: d.Root, Err: result}}, obs)
		fs.Request(l)
		b.WantSent(l) // the first source is banned, and the second has completed the file
	}
	if !slices.Equal(obs.slots, []uint32{slot}) {
		t.Errorf("complete: %v", obs.slots)
	}
	if banned := fs.Progress(0, d.Root).Liars; !slices.Equal(banned, []identity.NodeID{{1}}) {
		t.Errorf("banned: %v", banned)
	}
}

func TestLastReferenceDeletesAFile(t *testing.T) {
	b := componenttest.New(t, step.Limits{})
	fs := New(b.Env, b.Links, b.Index, b.Tags)
	slots := []uint32{b.Hold(componenttest.Head(1, 40)), b.Hold(componenttest.Head(2, 40))}
	for _, slot := range slots {
		fs.Retain(slot, blob.Descriptor{Root: blob.Root{1}, Length: 100})
	}
	for i, slot := range slots {
		fs.Release(slot)
		if drops := componenttest.Take[step.DropBlob](b); len(drops) != i {
			t.Errorf("%d deletions after %d of 2 releases", len(drops), i+1)
		}
	}
}
