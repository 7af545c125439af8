package delivery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/envelope/fileseal"
	"outrider/node/chat/internal/chat"
)

// followPollInterval is how soon a follower (a reader of a file that is still arriving) notices
// that its message or session has ended, or that policy now withholds the file. New chunks of
// the file wake the follower at once.
const followPollInterval = time.Second

// followers is the set of readers that are streaming files while the files still arrive. It is
// safe for concurrent use.
type followers struct {
	mu   sync.Mutex
	all  map[*follower]bool
	news chan struct{} // created by the next method, closed by the wake method
}

// next returns a channel that is closed at the next call of wake.
func (s *followers) next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.news == nil {
		s.news = make(chan struct{})
	}
	return s.news
}

// reading tells whether a file has a follower.
func (s *followers) reading(id chat.MessageID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range s.all {
		if f.id == id {
			return true
		}
	}
	return false
}

func (s *followers) add(f *follower) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[*follower]bool{}
	}
	s.all[f] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, f)
	}
}

func (s *followers) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.news != nil {
		close(s.news)
		s.news = nil
	}
	for f := range s.all {
		select {
		case f.news <- struct{}{}:
		default:
		}
	}
}

// opened returns how many bytes of a file a follower has already decrypted with the given seal
// (the file's key and blob descriptor). Those bytes need not be verified again.
func (s *followers) opened(id chat.MessageID, seal fileseal.Seal) (n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range s.all {
		if passed := f.passed.Load(); f.id == id && passed > n && f.seal == seal {
			n = passed
		}
	}
	return n
}

// A follower streams one file. It reads the file's leaves (the chunks of its encrypted blob)
// and waits for those that have not arrived.
type follower struct {
	fs     *Files
	id     chat.MessageID
	locked func(func() error) error // runs its argument under the session's lock
	news   chan struct{}            // signalled when leaves arrive

	ctx      context.Context
	seal     fileseal.Seal // the file's key and blob descriptor; fixed before the first byte is written
	complete bool          // the file is complete and verified
	passed   atomic.Uint64 // bytes of the file written so far
}

// FollowFile is like OpenFile for a file that may still be arriving. Bytes can be read as they
// arrive, but the last byte is held back until the whole file is verified. The callback must
// run its argument under the session's lock. The caller must not hold that lock.
func (fs *Files) FollowFile(ctx context.Context, id chat.MessageID, locked func(func() error) error) (chat.File, io.ReadCloser, error) {
	f := &follower{fs: fs, id: id, locked: locked, news: make(chan struct{}, 1), ctx: ctx}
	defer fs.followers.add(f)()
	view, err := f.refresh()
	// The size is zero for an empty file, and for a delta (changes to an earlier file). There
	// is then no last byte to hold back, so wait until the file is complete.
	for err == nil && !f.complete && f.seal.Size == 0 {
		if err = f.wait(); err == nil {
			view, err = f.refresh()
		}
	}
	if err != nil {
		return view, nil, err
	}
	return view, newPlainFile(ctx, f.seal.Packed, f.copy), nil
}

// refresh reads the file's current state under the session's lock. An incomplete file is not an
// error. It is an error if the file was resent with different encryption (another seal).
func (f *follower) refresh() (view chat.File, err error) {
	var seal fileseal.Seal
	err = f.locked(func() (err error) {
		view, seal, err = f.fs.readable(f.id)
		return err
	})
	f.complete = err == nil
	if !f.complete && !errors.Is(err, chat.ErrNotComplete) {
		return view, err
	}
	if f.seal.Size == 0 {
		f.seal = seal
	} else if seal != f.seal {
		return view, fmt.Errorf("chat: the file was sent again: %w", chat.ErrNotComplete)
	}
	return view, nil
}

func (f *follower) wait() error {
	select {
	case <-f.news:
	case <-time.After(followPollInterval):
	case <-f.ctx.Done():
	}
	return f.ctx.Err()
}

// next waits for more leaves or for the poll interval, and then reads the file's state again.
func (f *follower) next() error {
	err := f.wait()
	if err == nil {
		_, err = f.refresh()
	}
	return err
}

// copy decrypts the file into w. It writes the last byte only after the whole file is verified.
func (f *follower) copy(ctx context.Context, w io.Writer) error {
	f.ctx = ctx
	if f.complete {
		return fileseal.Decrypt(f.seal, f.fs.proven(ctx, f.seal.Blob), w)
	}
	defer f.fs.followers.add(f)()
	out := &allButLast{w: w, size: f.seal.Size, passed: &f.passed}
	err := fileseal.Decrypt(f.seal, f, out)
	for err == nil && !f.complete {
		err = f.next()
	}
	if err == nil {
		_, err = w.Write([]byte{out.last})
	}
	return err
}

func (f *follower) ReadLeaf(i int) ([]byte, error) { return f.AppendProven(nil, i) }

// AppendProven appends leaf i to dst, and waits for the leaf if necessary. It does not verify
// the leaf against the blob's Merkle root. The check of the whole file does that, before the
// last byte is released.
func (f *follower) AppendProven(dst []byte, i int) ([]byte, error) {
	for {
		b, err := f.appendLeaf(dst, i)
		if err == nil || f.complete {
			return b, err
		}
		if err := f.next(); err != nil {
			return nil, err
		}
	}
}

func (f *follower) appendLeaf(dst []byte, i int) ([]byte, error) {
	if store, ok := f.fs.Cfg.Blobs.(provingStore); ok {
		return store.AppendLeaf(f.ctx, dst, f.seal.Blob.Root, i)
	}
	leaf, err := f.fs.Cfg.Blobs.ReadLeaf(f.ctx, f.seal.Blob.Root, i)
	return append(dst, leaf...), err
}

// allButLast is a writer that holds back the last byte of a file, because a client that has
// received every byte takes the file as valid.
type allButLast struct {
	w      io.Writer
	size   uint64
	passed *atomic.Uint64
	last   byte
}

func (a *allButLast) Write(b []byte) (int, error) {
	head := b[:min(uint64(len(b)), a.size-1-a.passed.Load())]
	if len(head) < len(b) {
		a.last = b[len(head)]
	}
	n, err := a.w.Write(head)
	a.passed.Add(uint64(n))
	if err != nil {
		return n, err
	}
	return len(b), nil
}
