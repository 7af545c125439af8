package files

import (
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/step"
)

func TestASharedBlobIsCachedUntilItsTimeOrSpaceIsNeeded(t *testing.T) {
	d := blob.Descriptor{Root: blob.Root{1}, Length: 100}
	expire := func(fs *Table, _ uint32) {
		fs.env.Now = fs.env.Now.Add(cacheTime)
		fs.Wake()
	}
	for name, c := range map[string]struct {
		then  func(fs *Table, slot uint32)
		drops int
	}{
		"time":        {expire, 1},
		"quota":       {func(fs *Table, _ uint32) { fs.makeRoom(nil, fs.env.Limits.BlobBytes) }, 1},
		"full disk":   {func(fs *Table, _ uint32) { fs.pauseFor(newFile(d), step.ErrStoreFull) }, 1},
		"named again": {func(fs *Table, slot uint32) { fs.Retain(slot, d); expire(fs, slot) }, 0},
	} {
		b := componenttest.New(t, step.Limits{})
		fs := New(b.Env, b.Links, b.Index, b.Tags)
		slot, all := b.Hold(componenttest.Head(1, 40)), blob.NewBitmap(1)
		all.Set(0)
		b.Index.SetFlags(slot, bundle.FlagShared)
		fs.Retain(slot, d)
		fs.Opened(d, all, nil, &completions{})
		fs.Release(slot)
		if got := len(componenttest.Take[step.DropBlob](b)); got != 0 {
			t.Fatalf("got %d deletions at the release, want 0", got)
		}
		c.then(fs, slot)
		if got := len(componenttest.Take[step.DropBlob](b)); got != c.drops {
			t.Errorf("%s: got %d deletions, want %d", name, got, c.drops)
		}
	}
}
