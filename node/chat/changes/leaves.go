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

// leafPlain is the number of plaintext bytes in a full leaf (chunk of a blob).
const leafPlain = blob.LeafSize - identity.SealOverhead

// A storedFile reads an encrypted file from the local blob store. Reads fail once ctx is done.
type storedFile struct {
	ctx   context.Context
	blobs chat.Blobs
	seal  fileseal.Seal
}

func (c *Changes) stored(ctx context.Context, f content.File) storedFile {
	return storedFile{ctx, c.Cfg.Blobs, f.Seal}
}

func (s storedFile) ReadLeaf(i int) ([]byte, error) {
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	return s.blobs.ReadLeaf(s.ctx, s.seal.Blob.Root, i)
}

func (s storedFile) write(w io.Writer) error { return fileseal.Decrypt(s.seal, s, w) }

func (s storedFile) version() version { return version{s.seal.Size, s.write} }

// withRandomAccess calls the function with a random-access reader of the plaintext. A
// compressed file is first unpacked into a temporary blob, under a key that exists only in
// memory.
func (s storedFile) withRandomAccess(use func(*io.SectionReader) error) error {
	open := s.seal.OpenLeaf
	if s.seal.Packed {
		w, err := s.blobs.NewWriter(s.ctx)
		if err != nil {
			return err
		}
		cipher := identity.LocalSuites().Best().Cipher(history.NewKey())
		out := &scratchWriter{w: w, cipher: cipher}
		if err := errors.Join(s.write(out), out.flush()); err != nil {
			return errors.Join(err, w.Abort())
		}
		if s.seal.Blob, err = w.Finish(s.ctx); err != nil {
			return err
		}
		defer s.blobs.Drop(context.WithoutCancel(s.ctx), s.seal.Blob.Root) // if this fails, the unpinned blob is deleted at the next start
		open = func(i int, leaf []byte) ([]byte, error) {
			return cipher.AppendOpen(nil, leaf, history.Uint64Bytes(uint64(i)))
		}
	}
	return use(io.NewSectionReader(&leafReaderAt{leaves: s, open: open, last: -1}, 0, int64(s.seal.Size)))
}

// A scratchWriter encrypts its input into the leaves of a temporary blob.
type scratchWriter struct {
	w      chat.BlobWriter
	cipher identity.Cipher
	piece  []byte
	next   uint64
}

func (s *scratchWriter) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		m := min(len(b)-n, leafPlain-len(s.piece))
		s.piece = append(s.piece, b[n:n+m]...)
		n += m
		if len(s.piece) == leafPlain {
			err = s.flush()
		}
	}
	return n, err
}

func (s *scratchWriter) flush() error {
	if len(s.piece) == 0 {
		return nil
	}
	leaf := s.cipher.AppendSeal(nil, s.piece, history.Uint64Bytes(s.next))
	s.piece, s.next = s.piece[:0], s.next+1
	return s.w.WriteLeaf(leaf)
}

// leafReaderAt is an io.ReaderAt over the plaintext of a blob's leaves. It caches the last leaf.
type leafReaderAt struct {
	leaves fileseal.LeafReader
	open   func(i int, leaf []byte) ([]byte, error)
	last   int
	plain  []byte
}

func (p *leafReaderAt) ReadAt(b []byte, at int64) (n int, err error) {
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

// piped runs a producer and a consumer that are connected by a pipe, and returns when both have
// finished.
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

// rewrite is like piped, but only one call runs at a time, and on a small machine it reserves
// memory. Otherwise many concurrent deltas could take the memory that each needs to encrypt its
// result.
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

// seal encrypts and stores the output of the given function. It returns a copy of the template
// that describes the new blob.
func (c *Changes) seal(ctx context.Context, template content.File, suite identity.Suite, write func(io.Writer) error) (content.File, error) {
	err := rewrite(ctx, write, func(r io.Reader) error {
		body, _, err := c.around.Write(ctx, chat.FileDraft{Name: template.Name, MediaType: template.Type, Suite: suite}, r)
		if err != nil {
			return err
		}
		f, err := content.ParseFile(body)
		template.Seal, template.Changes = f.Seal, nil
		return err
	})
	return template, err
}

// dropBlob deletes a blob that no row refers to.
func (c *Changes) dropBlob(ctx context.Context, root blob.Root) {
	if err := c.Cfg.Blobs.Drop(context.WithoutCancel(ctx), root); err != nil {
		c.Cfg.Log.Warn("chat: cannot delete a file's chunks", "err", err)
	}
}
