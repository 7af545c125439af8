package delivery

import (
	"context"
	"io"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/memory"
	"outrider/node/chat/history"
)

const (
	earlyFrom     = 4 << 20          // bytes; a smaller file is still cached when it is complete
	earlyPatience = 10 * time.Second // without a leaf, after which the rest is left to CheckFile
	earlyAtOnce   = 2                // no early check begins while so many checks run
)

// An earlyCheck is how far a file was verified while it arrived.
type earlyCheck struct {
	seal   fileseal.Seal
	opened uint64 // bytes of the file
	whole  bool
}

// checkEarly verifies a large file while its leaves arrive and are in the page cache, which
// spares CheckFile a pass over the disk. It runs once for a file, and leaves every verdict
// of failure to CheckFile.
func (fs *Files) checkEarly(r *history.Record) {
	id := r.Msg
	if _, tried := fs.early[id]; tried || !fs.checking[id].IsZero() || len(fs.checking) >= earlyAtOnce ||
		r.File.Done || r.File.Bad || r.File.IsChanges() || fs.rules.Withheld(r) != "" {
		return
	}
	f, err := content.ParseFile(r.File.Body)
	if err != nil || f.Seal.Blob.Length < earlyFrom {
		return
	}
	release, err := memory.TryHold(readMemory(f.Seal.Packed))
	if err != nil {
		return
	}
	started := fs.jobs.run(func(ctx context.Context) {
		found := earlyCheck{seal: f.Seal}
		if leaves, ok := fs.proven(ctx, f.Seal.Blob).(fileseal.Proven); ok {
			// A follower verifies what it reads, but a packed file cannot be resumed behind it.
			needless := func() bool { return fs.hist.Closed() || !f.Seal.Packed && fs.followers.reading(id) }
			out := &countingWriter{w: io.Discard}
			found.whole = fileseal.Decrypt(f.Seal, arriving{leaves, ctx, &fs.followers, needless}, out) == nil
			found.opened = uint64(out.n)
		}
		release()
		fs.changes.Locked(func() {
			delete(fs.checking, id)
			if _, wanted := fs.early[id]; wanted {
				fs.early[id] = found
			}
			fs.CheckFile(id)
		})
	})
	if started {
		fs.checking[id], fs.early[id] = r.File.Root, earlyCheck{}
	} else {
		release()
	}
}

// arriving waits for leaves that are not here yet.
type arriving struct {
	fileseal.Proven
	ctx      context.Context
	news     *followers
	needless func() bool
}

func (a arriving) AppendProven(dst []byte, i int) ([]byte, error) {
	for end := time.Now().Add(earlyPatience); !a.needless(); {
		news := a.news.next()
		leaf, err := a.Proven.AppendProven(dst, i)
		if err == nil {
			return leaf, nil
		}
		select {
		case <-news:
		case <-time.After(time.Until(end)):
			return nil, err
		case <-a.ctx.Done():
			return nil, err
		}
	}
	return nil, context.Canceled
}
