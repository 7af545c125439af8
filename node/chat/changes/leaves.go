package changes

import (
	"context"
	"errors"
	"io"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/identity"
	"outrider/mesh/memory"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// leafPlain is the content of a full leaf, bytes.
const leafPlain = blob.LeafSize - identity.SealOverhead

// A stored file is one whose leaves are here. Reading it ends with the context.
type stored struct {
	ctx   context.Context
	blobs chat.Blobs
	seal  fileseal.Seal
}

func (c *Changes) stored(ctx context.Context, f content.File) stored {
	return stored{ctx, c.Cfg.Blobs, f.Seal}
}

func (s stored) ReadLeaf(i int) ([]byte, error) {
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	return s.blobs.ReadLeaf(s.ctx, s.seal.Blob.Root, i)
}

func (s stored) write(w io.Writer) error { return fileseal.Decrypt(s.seal, s, w) }

func (s stored) version() version { return version{s.seal.Size, s.write} }

// anywhere lets use read the file at any place. A packed one is laid out for that
// in a blob of its own, under a key that is nowhere but in memory.
func (s stored) anywhere(use func(*io.SectionReader) error) error {
	open := s.seal.OpenLeaf
	if s.seal.Packed {
		w, err := s.blobs.NewWriter(s.ctx)
		if err != nil {
			return err
		}
		cipher := identity.LocalSuites().Best().Cipher(history.NewKey())
		out := &scratch{w: w, cipher: cipher}
		if err := errors.Join(s.write(out), out.flush()); err != nil {
			return errors.Join(err, w.Abort())
		}
		if s.seal.Blob, err = w.Finish(s.ctx); err != nil {
			return err
		}
		defer s.blobs.Drop(context.WithoutCancel(s.ctx), s.seal.Blob.Root) // else it goes at the next start, as nothing pins it
		open = func(i int, leaf []byte) ([]byte, error) {
			return cipher.AppendOpen(nil, leaf, history.Uint64Bytes(uint64(i)))
		}
	}
	return use(io.NewSectionReader(&places{leaves: s, open: open, last: -1}, 0, int64(s.seal.Size)))
}

// A scratch seals what is written to it, leaf by leaf.
type scratch struct {
	w      chat.BlobWriter
	cipher identity.Cipher
	piece  []byte
	next   uint64
}

func (s *scratch) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		m := min(len(b)-n, leafPlain-len(s.piece))
		if s.piece, n = append(s.piece, b[n:n+m]...), n+m; len(s.piece) == leafPlain {
			err = s.flush()
		}
	}
	return n, err
}

func (s *scratch) flush() error {
	if len(s.piece) == 0 {
		return nil
	}
	leaf := s.cipher.AppendSeal(nil, s.piece, history.Uint64Bytes(s.next))
	s.piece, s.next = s.piece[:0], s.next+1
	return s.w.WriteLeaf(leaf)
}

// places reads leaves by the place of their content, and keeps the last.
type places struct {
	leaves fileseal.LeafReader
	open   func(i int, leaf []byte) ([]byte, error)
	last   int
	plain  []byte
}

func (p *places) ReadAt(b []byte, at int64) (n int, err error) {
	for n < len(b) {
		i, skip := int((at+int64(n))/leafPlain), int((at+int64(n))%leafPlain)
		if i != p.last {
			leaf, err := p.leaves.ReadLeaf(i)
			if err == nil {
				leaf, err = p.open(i, leaf)
			}
			if err != nil {
				return n, err
			}
			p.last, p.plain = i, leaf
		}
		if skip >= len(p.plain) {
			return n, io.ErrUnexpectedEOF
		}
		n += copy(b[n:], p.plain[skip:])
	}
	return n, nil
}

// piped lets use read what write writes, and returns when both have ended.
func piped(write func(io.Writer) error, use func(io.Reader) error) error {
	r, w := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.CloseWithError(write(w))
	}()
	err := use(r)
	r.Close()
	<-ended
	return err
}

// rewriteMemory is for unpacking a stored file, and for the index of its chunks.
const rewriteMemory = 20 << 20

var rewrites = make(memory.Slots, 1)

// rewrite is piped within a small memory cap. Without the slot, many deltas at once would
// take the memory that each needs for encrypting its result.
func rewrite(ctx context.Context, write func(io.Writer) error, use func(io.Reader) error) error {
	return rewrites.Do(ctx, func() error {
		if memory.Small() {
			release, err := memory.Hold(ctx, rewriteMemory)
			if err != nil {
				return err
			}
			defer release()
		}
		return piped(write, use)
	})
}

// seal stores what write writes as a file like another.
func (c *Changes) seal(ctx context.Context, like content.File, suite identity.Suite, write func(io.Writer) error) (content.File, error) {
	err := rewrite(ctx, write, func(r io.Reader) error {
		body, _, err := c.around.Write(ctx, chat.FileDraft{Name: like.Name, MediaType: like.Type, Suite: suite}, r)
		if err != nil {
			return err
		}
		f, err := content.ParseFile(body)
		like.Seal, like.Changes = f.Seal, nil
		return err
	})
	return like, err
}

// forget deletes a blob that no row has come to need.
func (c *Changes) forget(ctx context.Context, root blob.Root) {
	if err := c.Cfg.Blobs.Drop(context.WithoutCancel(ctx), root); err != nil {
		c.Cfg.Log.Warn("chat: cannot delete a file's chunks", "err", err)
	}
}
