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

// lookAgain is how soon a follower notices the end of its message, its session or its
// policy. Leaves that come wake it at once.
const lookAgain = time.Second

// followers are those who read a file while it comes.
type followers struct {
	mu   sync.Mutex
	all  map[*follower]bool
	news chan struct{} // see next
}

// next returns a channel that the next wake closes.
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

// opened is how many bytes of a file have been read already, and need no check.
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

// A follower reads the leaves of one file, and waits for those that are not here.
type follower struct {
	fs     *Files
	id     chat.MessageID
	locked func(func() error) error
	news   chan struct{}

	ctx      context.Context
	seal     fileseal.Seal // fixed before a byte has passed
	complete bool          // and checked
	passed   atomic.Uint64 // bytes of the file
}

// FollowFile is OpenFile for a file that may be on its way: its bytes are read as they
// come, the last one when the whole is checked. locked runs its argument under the
// session's lock, which the caller does not hold.
func (fs *Files) FollowFile(ctx context.Context, id chat.MessageID, locked func(func() error) error) (chat.File, io.ReadCloser, error) {
	f := &follower{fs: fs, id: id, locked: locked, news: make(chan struct{}, 1), ctx: ctx}
	defer fs.followers.add(f)()
	view, err := f.look()
	for err == nil && !f.complete && f.seal.Size == 0 { // changes, or no last byte to wait with
		if err = f.wait(); err == nil {
			view, err = f.look()
		}
	}
	if err != nil {
		return view, nil, err
	}
	return view, newPlainFile(ctx, f.seal.Packed, f.copy), nil
}

func (f *follower) look() (view chat.File, err error) {
	var seal fileseal.Seal
	err = f.locked(func() (err error) {
		view, seal, err = f.fs.readable(f.id)
		return err
	})
	if f.complete = err == nil; !f.complete && !errors.Is(err, chat.ErrNotComplete) {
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
	case <-time.After(lookAgain):
	case <-f.ctx.Done():
	}
	return f.ctx.Err()
}

func (f *follower) next() error {
	err := f.wait()
	if err == nil {
		_, err = f.look()
	}
	return err
}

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

// AppendProven leaves the root to the check of the whole, which the last byte waits for.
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

// allButLast keeps the last byte of a file: who has them all takes it for good.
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
	if a.passed.Add(uint64(n)); err != nil {
		return n, err
	}
	return len(b), nil
}
