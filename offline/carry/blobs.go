package carry

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"outrider/mesh/blob"
)

// A blob (a large file) is split into leaves, chunks that are verified against its Merkle root
// with one proof per group of leaves. Leaves are stored at their own offsets in part files of
// at most 1 GiB, because FAT limits files to 4 GiB. The log records which leaves are present,
// after they have been synced.

func (m *Medium) partName(root blob.Root, part int) string {
	return filepath.Join(m.dir, fmt.Sprintf("blob-%s-%02d", root, part))
}

// leafLocation returns the part file that holds a leaf, and the leaf's offset in it.
func leafLocation(leaf int) (part int, offset int64) {
	at := int64(leaf) * blob.LeafSize
	return int(at / partSize), at % partSize
}

// OpenBlob starts or resumes storing a blob, and returns the leaves that the drive already has.
func (m *Medium) OpenBlob(ctx context.Context, d blob.Descriptor) (*blob.Bitmap, error) {
	raw, err := d.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("carry: blob: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.state.blobs[d.Root]
	var ops []Op
	if b != nil && b.desc != d {
		if b.have.Count() > 0 {
			return nil, ErrVerify // a Merkle root fixes the blob's length, so the new descriptor is wrong
		}
		ops = append(ops, Op{Kind: kindDropBlob, Key: d.Root[:]}) // no leaf has confirmed the old descriptor
	}
	if b == nil || b.desc != d {
		if m.state.leaves+d.Geometry().Leaves() > MaxLeaves {
			m.full = true
			return nil, ErrFull
		}
		if err := m.commit([][]Op{append(ops, Op{Kind: kindBlob, Key: d.Root[:], Data: raw})}); err != nil {
			return nil, err
		}
	}
	have := blob.NewBitmap(d.Geometry().Leaves())
	b = m.state.blobs[d.Root]
	for i := b.have.Next(0); i < b.have.Len(); i = b.have.Next(i + 1) {
		group := d.Geometry().GroupOf(i)
		if _, stored := b.proofs[group]; stored || b.pendingProofs[group] != nil {
			have.Set(i)
		} else { // its proof was damaged
			b.have.Clear(i)
		}
	}
	return have, nil
}

// maxPendingProofs is how many proofs of one blob are buffered until a Sync: 400 kB.
const maxPendingProofs = 256

// PutProof verifies and stores the proof of a group of leaves. It is durable after Sync.
func (m *Medium) PutProof(root blob.Root, group int, raw []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.state.blobs[root]
	if b == nil {
		return ErrNotFound
	}
	if _, ok := b.proofs[group]; ok || b.pendingProofs[group] != nil {
		return nil
	}
	p, err := blob.ParseProof(raw)
	if err == nil {
		err = p.Verify(root, b.desc.Length, group)
	}
	if err != nil {
		return errors.Join(ErrVerify, err)
	}
	b.pendingProofs[group] = slices.Clone(raw)
	if len(b.pendingProofs) < maxPendingProofs {
		return nil
	}
	return m.commitBlob(b, nil)
}

// commitBlob writes the blob's pending proofs, and then the operations in ops, with one sync.
func (m *Medium) commitBlob(b *blobState, ops []Op) error {
	var txns [][]Op // one transaction for each proof, because reading a proof reads its whole transaction
	for _, group := range slices.Sorted(maps.Keys(b.pendingProofs)) {
		txns = append(txns, []Op{{Kind: kindProof, Key: b.desc.Root[:], Data: b.pendingProofs[group], First: uint32(group)}})
	}
	if len(ops) > 0 {
		txns = append(txns, ops)
	}
	if len(txns) == 0 {
		return nil
	}
	if err := m.commit(txns); err != nil {
		return err
	}
	clear(b.pendingProofs)
	return nil
}

// Proof reads a group's proof.
func (m *Medium) Proof(root blob.Root, group int) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.readProof(root, group)
}

func (m *Medium) readProof(root blob.Root, group int) ([]byte, error) {
	b := m.state.blobs[root]
	if b == nil {
		return nil, ErrNotFound
	}
	if raw := b.pendingProofs[group]; raw != nil {
		return slices.Clone(raw), nil
	}
	at, ok := b.proofs[group]
	if !ok {
		return nil, ErrNotFound
	}
	op, err := readOp(m.logs[at.log], at)
	if err != nil {
		delete(b.proofs, group)
		return nil, errors.Join(ErrNotFound, err)
	}
	return op.Data, nil
}

// proofOf returns a group's verified proof. The last one is cached, because leaves are read and
// written in runs.
func (m *Medium) proofOf(root blob.Root, group int) (*blob.GroupProof, error) {
	if key := (proofKey{root, group}); m.proof == nil || m.proofKey != key {
		raw, err := m.readProof(root, group)
		if err != nil {
			return nil, err
		}
		p, err := blob.ParseProof(raw)
		if err == nil {
			err = p.Verify(root, m.state.blobs[root].desc.Length, group)
		}
		if err != nil {
			return nil, errors.Join(ErrVerify, err)
		}
		m.proof, m.proofKey = &p, key
	}
	return m.proof, nil
}

// PutLeaf verifies a leaf and writes it. The leaf is durable and readable after Sync.
func (m *Medium) PutLeaf(root blob.Root, leaf int, data []byte) error {
	return m.putLeaf(root, leaf, data, m.verify)
}

// PutChecked is like PutLeaf but skips the hash check. It is for leaves that the local node's
// store has just verified. Every leaf is verified again when it is read.
func (m *Medium) PutChecked(root blob.Root, leaf int, data []byte) error {
	return m.putLeaf(root, leaf, data, m.checkLeafLength)
}

// checkLeafLength checks that the leaf's proof is present and that data has the right length.
func (m *Medium) checkLeafLength(root blob.Root, leaf int, data []byte) error {
	if _, err := m.proofOf(root, leaf/blob.GroupLeaves); err != nil || len(data) != m.state.blobs[root].desc.Geometry().LeafLen(leaf) {
		return errors.Join(ErrVerify, err)
	}
	return nil
}

func (m *Medium) putLeaf(root blob.Root, leaf int, data []byte, check func(blob.Root, int, []byte) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.broken != nil {
		return m.broken
	}
	b := m.state.blobs[root]
	if b == nil || leaf < 0 || leaf >= b.have.Len() {
		return ErrNotFound
	}
	if b.have.Has(leaf) {
		return nil
	}
	if err := check(root, leaf, data); err != nil {
		return err
	}
	part, offset := leafLocation(leaf)
	f, err := m.openPart(&m.parts.write, root, part, os.O_CREATE|os.O_WRONLY)
	if err == nil {
		_, err = f.WriteAt(data, offset)
	}
	if err != nil {
		return m.writeError(err)
	}
	b.pendingLeaves = append(b.pendingLeaves, leaf)
	return nil
}

func (m *Medium) verify(root blob.Root, leaf int, data []byte) error {
	p, err := m.proofOf(root, leaf/blob.GroupLeaves)
	if err != nil {
		return errors.Join(ErrVerify, err)
	}
	if err := p.CheckLeaf(leaf%blob.GroupLeaves, data); err != nil {
		return errors.Join(ErrVerify, err)
	}
	return nil
}

// Sync commits the leaves written since the last call: it syncs the part files, then records
// the leaves in the log. Other goroutines may write more leaves meanwhile.
func (m *Medium) Sync(root blob.Root) error {
	m.parts.syncing.Lock()
	defer m.parts.syncing.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.state.blobs[root]
	if b == nil {
		return nil
	}
	if len(b.pendingLeaves) == 0 {
		return m.commitBlob(b, nil)
	}
	if m.broken != nil {
		return m.broken
	}
	parts := map[int]bool{}
	var ops []Op
	for _, leaf := range b.pendingLeaves {
		part, _ := leafLocation(leaf)
		parts[part] = true
		if n := len(ops); n > 0 && ops[n-1].First+ops[n-1].Count == uint32(leaf) {
			ops[n-1].Count++
		} else {
			ops = append(ops, Op{Kind: kindLeaves, Key: root[:], First: uint32(leaf), Count: 1})
		}
	}
	fresh := len(b.pendingLeaves)
	m.mu.Unlock()
	var err error
	for part := range parts {
		err = errors.Join(err, syncFile(m.partName(root, part)))
	}
	m.mu.Lock()
	if m.state.blobs[root] != b {
		return nil // dropped meanwhile
	}
	if err != nil {
		m.broken = ErrBroken
		return m.writeError(err)
	}
	if err := m.syncDir(); err != nil {
		return err
	}
	if err := m.commitBlob(b, ops); err != nil {
		return err
	}
	b.pendingLeaves = b.pendingLeaves[fresh:]
	return nil
}

func syncFile(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Leaf reads and verifies a leaf. A corrupt leaf is recorded as missing, and the error is
// ErrNotFound.
func (m *Medium) Leaf(root blob.Root, leaf int) ([]byte, error) { return m.AppendLeaf(nil, root, leaf) }

// AppendLeaf is like Leaf but appends to dst, so that a buffer can be reused.
func (m *Medium) AppendLeaf(dst []byte, root blob.Root, leaf int) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.state.blobs[root]
	if b == nil || leaf < 0 || leaf >= b.have.Len() || !b.have.Has(leaf) {
		return nil, ErrNotFound
	}
	n := b.desc.Geometry().LeafLen(leaf)
	dst = slices.Grow(dst, n)[:len(dst)+n]
	data := dst[len(dst)-n:]
	part, offset := leafLocation(leaf)
	f, err := m.openPart(&m.parts.read, root, part, os.O_RDONLY)
	if err == nil {
		_, err = f.ReadAt(data, offset)
	}
	if err == nil {
		err = m.verify(root, leaf, data)
	}
	if err != nil {
		b.have.Clear(leaf)
		// Record the loss, so that the next node that has the leaf writes it again. If
		// recording fails, the next reader finds the damage anew.
		_ = m.commit([][]Op{{{Kind: kindLostLeaf, Key: root[:], First: uint32(leaf)}}})
		_ = m.parts.read.close() // the file may have been replaced
		return nil, errors.Join(ErrNotFound, err)
	}
	return dst, nil
}

// DropBlob deletes a blob's leaves and proofs.
func (m *Medium) DropBlob(root blob.Root) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.state.blobs[root]
	if b == nil {
		return nil
	}
	last, _ := leafLocation(b.have.Len() - 1)
	if err := m.commit([][]Op{{{Kind: kindDropBlob, Key: root[:]}}}); err != nil {
		return err
	}
	m.proof = nil
	if err := m.parts.close(); err != nil {
		m.broken = ErrBroken
		return m.writeError(err)
	}
	for part := range last + 1 {
		if err := os.Remove(m.partName(root, part)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("carry: drop blob: %w", err)
		}
	}
	return nil
}
