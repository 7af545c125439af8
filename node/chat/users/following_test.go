package users

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

var errReading = errors.New("still reading")

// A following is a file that somebody reads while it comes.
type following struct {
	mu    sync.Mutex
	bytes []byte
	err   error
	stop  context.CancelFunc
}

func follow(t *testing.T, d *device) *following {
	ctx, stop := context.WithCancel(t.Context())
	f, s, id := &following{err: errReading, stop: stop}, d.session(), d.files()[0].ID
	go func() {
		_, r, err := s.FollowFile(ctx, id)
		if err == nil {
			_, err = io.Copy(f, r)
			r.Close()
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.err = err
	}()
	return f
}

func (f *following) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bytes = append(f.bytes, b...)
	return len(b), nil
}

// want checks how reading has ended, and that all of the file has come only if it ended well.
func (f *following) want(t *testing.T, file []byte, least int, err error) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.bytes); !errors.Is(f.err, err) || !bytes.HasPrefix(file, f.bytes) || n < least || (n == len(file)) != (err == nil) {
		t.Errorf("%d bytes of %d, %v; want %d at least, %v", n, len(file), f.err, least, err)
	}
}

// halfway sends a file of which forty leaves arrive, until rest is called.
func (p *pair) halfway(t *testing.T, file []byte) (m chat.Message, rest func()) {
	m = sendFile(t, p.da, p.bob, "map", file)
	b := p.a.blobs[p.root(t, p.da, m.ID)]
	p.a.change(func() { b.limit = 40 })
	p.settle()
	return m, func() {
		p.a.change(func() { b.limit = 0 })
		p.settle()
	}
}

func TestAFileIsReadAsItComes(t *testing.T) {
	for name, file := range map[string][]byte{"noise": noise(1 << 20), "packed": hex.AppendEncode(nil, noise(1<<20))} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				m, rest := p.halfway(t, file)
				f := follow(t, p.db)
				p.rest(time.Minute)
				f.want(t, file, 500_000, errReading)
				rest()
				f.want(t, file, 0, nil)
				p.da.wantState(m.ID, chat.StateDelivered)
				f = follow(t, p.db)
				p.settle()
				f.want(t, file, 0, nil)
			})
		})
	}
}

func TestWaitingForAFileEnds(t *testing.T) {
	file := noise(1 << 20)
	for want, end := range map[error]func(*pair, chat.Message, *following){
		context.Canceled: func(_ *pair, _ chat.Message, f *following) { f.stop() },
		chat.ErrLocked:   func(p *pair, _ chat.Message, _ *following) { p.b.restart() },
		chat.ErrGone:     func(p *pair, m chat.Message, _ *following) { must(p.da.session().Recall(context.Background(), m.ID)) },
	} {
		scene(t, func(t *testing.T, p *pair) {
			m, _ := p.halfway(t, file)
			f := follow(t, p.db)
			p.settle()
			end(p, m, f)
			p.settle()
			p.rest(2 * time.Second)
			f.want(t, file, 500_000, want)
		})
	}
}

func TestChangesAreWaitedForWhole(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		first := noise(8 << 20)
		sendFile(t, p.da, p.bob, "map", first[:7<<20])
		p.settle()
		p.settle()
		_, rest := p.halfway(t, first)
		if f := p.db.files()[0].File; f.Changes == 0 || f.Complete {
			t.Fatalf("%+v", f)
		}
		f := follow(t, p.db)
		p.settle()
		f.want(t, first, 0, errReading)
		rest()
		p.rest(2 * time.Second)
		f.want(t, first, 0, nil)
	})
}

// The sender names a size that leaves bytes where zeros must be. All before them opens.
func TestTheLastByteOfABadFileIsKeptBack(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "hello")
		p.settle()
		s, file := p.da.session(), noise(1<<20)
		body, root, err := s.parts.Files.WriteFile(t.Context(), chat.FileDraft{To: with(p.bob.id), Name: "x"}, bytes.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		named := must(content.ParseFile(body))
		named.Seal.Size, named.Seal.Stream, file = 100_000, 100_000, file[:100_000]
		b := p.a.blobs[root]
		p.a.change(func() { b.limit = 3 })
		must(s.post(t.Context(), delivery.Address{To: with(p.bob.id)}, delivery.Act{}, func(r *history.Record, t *history.Tx) error {
			r.Type, r.File = chat.TypeFile, &history.FileRecord{Body: must(named.Encode()), Root: root, Done: true}
			s.parts.Files.PinOp(t, r)
			return nil
		}))
		p.settle()
		f := follow(t, p.db)
		p.settle()
		p.a.change(func() { b.limit = 0 })
		p.settle()
		p.rest(2 * time.Second)
		f.mu.Lock()
		defer f.mu.Unlock()
		if got := p.db.files()[0]; f.err == nil || f.err == errReading || len(f.bytes) >= len(file) || got.Reason.Code != "file_bad" {
			t.Errorf("%d bytes, %v; the message: %+v", len(f.bytes), f.err, got.Reason)
		}
	})
}

func TestAFileIsVerifiedAsItComes(t *testing.T) {
	for name, c := range map[string]struct {
		pause  time.Duration
		forged bool
	}{"at once": {}, "after a pause": {pause: time.Minute}, "with a false leaf": {forged: true}} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				root := p.root(t, p.da, sendFile(t, p.da, p.bob, "map", noise(4<<20)).ID)
				from := p.a.blobs[root]
				to := &fakeBlob{total: from.total, leaves: map[int][]byte{}, proven: true}
				p.b.change(func() { p.b.blobs[root] = to })
				if c.forged {
					p.a.change(func() { from.leaves[220] = from.leaves[0] })
				}
				readUpTo := func(leaves int) (reads int) {
					p.a.change(func() { from.limit = leaves })
					give(p.a, p.b)
					p.rest(time.Second)
					p.b.change(func() { reads = to.reads })
					return reads
				}
				readUpTo(1)
				if reads := readUpTo(200); reads != 200 {
					t.Errorf("%d of 200 leaves are verified", reads)
				}
				p.rest(c.pause)
				if reads := readUpTo(from.total); !c.forged && reads != from.total {
					t.Errorf("%d reads for %d leaves", reads, from.total)
				}
				if f := p.db.files()[0].File; f.Complete == c.forged {
					t.Errorf("%+v", f)
				}
			})
		})
	}
}
