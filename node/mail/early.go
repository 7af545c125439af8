package mail

import (
	"context"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// earlyFrom is the number of leaves, 32 MiB, from which a file is sent while it is written.
const earlyFrom = 32 << 20 / blob.LeafSize

var (
	_ mesh.PrefixStore = blobStore{}
	_ chat.EarlySender = (*Post)(nil)
)

func (s blobStore) NewPrefix() (mesh.PrefixWriter, error) { return s.blobs().NewWriter() }

// SendEarly implements chat.EarlySender.
func (p *Post) SendEarly(w chat.BlobWriter, readers func() []identity.Tag) chat.BlobWriter {
	if own, ok := w.(blobWriter); ok {
		return &earlyWriter{blobWriter: own, agent: p.d.Agent, readers: readers, from: earlyFrom}
	}
	return w
}

// An earlyWriter tells the agent how a blob grows.
type earlyWriter struct {
	blobWriter
	agent   *mesh.Shell
	readers func() []identity.Tag
	from    int
	written int
	sender  *mesh.EarlySender
}

func (e *earlyWriter) WriteLeaf(leaf []byte) error {
	if err := e.blobWriter.WriteLeaf(leaf); err != nil {
		return err
	}
	before := e.written
	e.written = e.w.Written()
	if before < e.from && e.written >= e.from {
		e.sender = e.agent.SendEarly(e.readers(), e)
	}
	if e.sender != nil && e.written > before {
		e.sender.Extend(e.written)
	}
	return nil
}

// AppendLeaf implements mesh.LeafSource.
func (e *earlyWriter) AppendLeaf(dst []byte, leaf int) ([]byte, error) {
	b, err := e.w.AppendLeaf(dst, leaf)
	return b, agentError(err)
}

func (e *earlyWriter) Finish(ctx context.Context) (blob.Descriptor, error) {
	d, err := e.blobWriter.Finish(ctx)
	if err != nil {
		d = blob.Descriptor{}
	}
	e.end(ctx, d)
	return d, err
}

func (e *earlyWriter) Abort() error {
	e.end(context.Background(), blob.Descriptor{})
	return e.blobWriter.Abort()
}

func (e *earlyWriter) end(ctx context.Context, d blob.Descriptor) {
	if e.sender != nil {
		e.sender.End(ctx, d)
		e.sender = nil
	}
}
