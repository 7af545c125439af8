package mail

import (
	"bytes"
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

const (
	groupBytes = blob.GroupLeaves * blob.LeafSize
	testLeaves = 14 * blob.GroupLeaves
)

// An earlyPair is two linked agents, of which a writes a file for b.
type earlyPair struct {
	*testing.T
	a, b *testAgent
	dir  string // b's
	part func()
	w    *earlyWriter
}

func testLeaf(i int) []byte { return bytes.Repeat([]byte{byte(i), byte(i >> 8)}, blob.LeafSize/2) }

// writeEarly returns with the file unfinished, as if its source were blocked.
func writeEarly(t *testing.T, receiver ...func(*mesh.ShellConfig)) *earlyPair {
	p := &earlyPair{T: t, dir: t.TempDir()}
	p.a, p.b = startAgent(t, 1, t.TempDir()), startAgent(t, 2, p.dir, receiver...)
	tags := []identity.Tag{{1}}
	p.b.Watch(tags, nil)
	p.part = meet(t, p.a, p.b)
	p.send(p.b, p.a, bundle.KindMessage, []byte("follows the tags"))
	w, err := p.a.blobs.NewWriter()
	p.must(err)
	p.w = &earlyWriter{blobWriter: blobWriter{w}, agent: p.a.Shell, readers: func() []identity.Tag { return tags }, from: 1}
	for i := range testLeaves {
		p.must(p.w.WriteLeaf(testLeaf(i)))
	}
	return p
}

func (p *earlyPair) must(err error) {
	if p.Helper(); err != nil {
		p.Fatal(err)
	}
}

func (p *earlyPair) send(from, to *testAgent, kind bundle.Kind, payload []byte) {
	tag := identity.Tag{from.id[0]}
	b, err := bundle.New(bundle.Header{Version: bundle.Version, Tag: tag, Lifetime: time.Hour, Commitment: bundle.PurgeKey{1}.Commit(tag), Kind: kind}, payload, 0)
	p.must(err)
	p.must(from.Submit(p.Context(), b, mesh.SubmitOptions{}))
	to.holds(p.T, []bundle.Bundle{b})
}

func (p *earlyPair) awaitLeaves(n int) {
	p.Helper()
	wait.Until(p, "the receiver's leaves", func() bool { return p.b.blobs.Bytes() == uint64(n)*blob.LeafSize })
}

func (p *earlyPair) awaitNoTemporaryFile() {
	wait.Until(p, "no temporary file", func() bool {
		left, err := filepath.Glob(filepath.Join(p.dir, "*", "import", "*"))
		return err == nil && len(left) == 0
	})
}

func (p *earlyPair) finish() blob.Descriptor {
	d, err := p.w.Finish(p.Context())
	p.must(err)
	return d
}

// deliver sends the bundle, and returns the bytes that the link has carried. The file must
// verify after a restart.
func (p *earlyPair) deliver(d blob.Descriptor) (sent uint64) {
	payload, err := d.MarshalBinary()
	p.must(err)
	p.send(p.a, p.b, bundle.KindBlob, payload)
	wait.Until(p, "the whole file", func() bool {
		have, err := p.b.blobs.Have(d.Root)
		return err == nil && have.Full()
	})
	p.awaitLeaves(testLeaves)
	p.awaitNoTemporaryFile()
	sent = p.a.Neighbours()[0].Tx
	p.b.end()
	p.b = startAgent(p.T, 2, p.dir)
	for i := range testLeaves {
		if leaf, err := p.b.blobs.ReadLeaf(d.Root, i); err != nil || !bytes.Equal(leaf, testLeaf(i)) {
			p.Fatalf("leaf %d is wrong: %v", i, err)
		}
	}
	return sent
}

func (p *earlyPair) deliverOnce(d blob.Descriptor) {
	if sent := p.deliver(d); sent > d.Length+groupBytes {
		p.Errorf("%d bytes were sent for a file of %d", sent, d.Length)
	}
}

// A faultyStore passes each early leaf to a function first.
type faultyStore struct {
	agentStore
	fault func(leaf []byte) error
}

func (s faultyStore) NewPrefix() (mesh.PrefixWriter, error) {
	w, err := s.agentStore.NewPrefix()
	return faultyWriter{w, s.fault}, err
}

type faultyWriter struct {
	mesh.PrefixWriter
	fault func(leaf []byte) error
}

func (w faultyWriter) WriteLeaf(leaf []byte) error {
	return errors.Join(w.fault(leaf), w.PrefixWriter.WriteLeaf(leaf))
}

func faulty(fault func(leaf []byte) error) func(*mesh.ShellConfig) {
	return func(c *mesh.ShellConfig) { c.Store = faultyStore{c.Store.(agentStore), fault} }
}

func TestFileTravelsWhileItIsWritten(t *testing.T) {
	p := writeEarly(t)
	if p.w.written < testLeaves/2 {
		t.Fatalf("only %d leaves can be sent", p.w.written)
	}
	p.awaitLeaves(p.w.written)
	p.deliverOnce(p.finish())
}

func TestBlockedReceiverDelaysNeitherWriterNorTexts(t *testing.T) {
	disk := make(chan error)
	resume := sync.OnceFunc(func() { close(disk) })
	defer resume()
	p := writeEarly(t, faulty(func([]byte) error { return <-disk }))
	wait.Until(t, "a full window", func() bool { return p.a.Neighbours()[0].Tx > 8*groupBytes })
	p.send(p.a, p.b, bundle.KindMessage, []byte("text"))
	d := p.finish()
	resume()
	p.deliverOnce(d)
}

func TestFalseEarlyLeavesAreFetchedAgain(t *testing.T) {
	p := writeEarly(t, faulty(func(leaf []byte) error { leaf[0]++; return nil }))
	p.awaitLeaves(p.w.written)
	p.deliver(p.finish())
}

func TestCutEarlyTransferIsFetchedAgain(t *testing.T) {
	p := writeEarly(t)
	p.awaitLeaves(p.w.written)
	p.part()
	p.awaitLeaves(0)
	meet(t, p.a, p.b)
	p.deliverOnce(p.finish())
}

func TestEarlyTransferKeepsToTheQuotaAndIsCancelled(t *testing.T) {
	p := writeEarly(t, func(c *mesh.ShellConfig) { c.Limits.BlobBytes = 40 * blob.LeafSize })
	p.awaitLeaves(40)
	p.must(p.w.Abort())
	p.awaitLeaves(0)
	p.awaitNoTemporaryFile()
}

func TestNoEarlyTransferWithoutTheFeature(t *testing.T) {
	for name, change := range map[string]func(*mesh.ShellConfig){
		"older node": func(c *mesh.ShellConfig) { c.Store = struct{ mesh.Store }{c.Store} },
		"opsec":      func(c *mesh.ShellConfig) { c.Opsec = true },
	} {
		p := writeEarly(t, change)
		if p.w.sender != nil {
			t.Errorf("%s: the file is sent early", name)
		}
		p.must(p.w.Abort())
	}
}

func TestStoreKeepsTheWholeGroupsOfAPrefix(t *testing.T) {
	p := writeEarly(t, func(c *mesh.ShellConfig) { c.Store = struct{ mesh.Store }{c.Store} })
	d := p.finish()
	w, err := p.b.blobs.NewWriter()
	p.must(err)
	for i := range blob.GroupLeaves + 5 {
		leaf, err := p.w.AppendLeaf(nil, i)
		p.must(err)
		p.must(w.WriteLeaf(leaf))
	}
	proof, err := p.a.blobs.GroupProof(d.Root, 0)
	p.must(err)
	p.must(w.FinishPrefix(t.Context(), d, proof))
	p.awaitLeaves(blob.GroupLeaves)
	p.deliverOnce(d)
}
