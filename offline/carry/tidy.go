package carry

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"outrider/mesh/blob"
)

// snapshotBatchBytes is about how many bytes of operations go into one transaction of a snapshot.
const snapshotBatchBytes = 1 << 20

// compact deletes unreferenced part files. If the logs are damaged or more than half garbage,
// it also replaces them with one snapshot log. The old logs are deleted only once the snapshot
// is complete, so an interruption leaves one or the other. If the snapshot does not fit, the
// drive stays usable as it is, and compaction is tried again at the next Open.
func (m *Medium) compact() error {
	if err := m.removeOrphanParts(); err != nil {
		return err
	}
	var size int64
	for _, n := range m.sizes {
		size += n
	}
	damaged := m.lost != Damage{}
	if dead := size - m.state.liveBytes; !damaged && (dead < minCompactBytes || dead < m.state.liveBytes) {
		return nil
	}
	err := m.replaceLogs()
	if errors.Is(err, ErrFull) {
		m.full, m.broken = false, nil // only the snapshot failed; no bundle was refused
		return nil
	}
	if !damaged && m.broken == nil {
		return nil // the old logs are still usable
	}
	return err
}

// replaceLogs writes a snapshot log and deletes the other logs. If writing fails, it deletes
// the snapshot instead.
func (m *Medium) replaceLogs() error {
	was := m.newest
	next, err := m.writeSnapshot()
	if err == nil {
		return m.adoptSnapshot(next)
	}
	if m.newest != was {
		err = errors.Join(err, m.removeLog(m.newest))
	}
	return err
}

// adoptSnapshot switches to the state of the newest log, and deletes the older logs.
func (m *Medium) adoptSnapshot(next *state) error {
	m.state = next
	for n := range m.logs {
		if n < m.newest {
			if err := m.removeLog(n); err != nil {
				return err
			}
		}
	}
	return m.syncDir()
}

// writeSnapshot writes the state into a new log. It returns an equivalent state whose locations
// refer to that log.
func (m *Medium) writeSnapshot() (*state, error) {
	if err := m.newLog(); err != nil {
		return nil, err
	}
	next, number := newState(), m.newest
	var batch []Op
	pending := 0
	flush := func() error {
		buf, err := appendFrame(nil, number, batch)
		if err != nil {
			return err
		}
		at := opLocation{log: number, offset: m.sizes[number], length: len(buf)}
		if _, err := m.logs[number].WriteAt(buf, at.offset); err != nil {
			return m.writeError(err)
		}
		m.sizes[number] += int64(len(buf))
		for at.op = range batch {
			next.apply(at, batch[at.op])
		}
		batch, pending = nil, 0
		return nil
	}
	put := func(op Op) error {
		batch = append(batch, op)
		pending += len(op.Data) + len(op.Meta) + len(op.Key)
		if pending > snapshotBatchBytes || op.Kind == KindBundle || op.Kind == kindProof {
			return flush() // bundles and proofs are read back individually, so each ends its frame
		}
		return nil
	}
	batch = append(batch, Op{Kind: kindSnapshot})
	if err := flush(); err != nil {
		return nil, err
	}
	if err := m.emitState(put); err != nil {
		return nil, err
	}
	batch = append(batch, Op{Kind: kindSnapshotEnd})
	if err := flush(); err != nil {
		return nil, err
	}
	if err := m.logs[number].Sync(); err != nil {
		m.broken = ErrBroken
		return nil, m.writeError(err)
	}
	return next, nil
}

// emitState calls put with the operations that recreate the state. Unreadable entries are
// skipped and counted as damage.
func (m *Medium) emitState(put func(Op) error) error {
	for _, r := range m.state.bundles {
		op, err := readOp(m.logs[r.at.log], r.at)
		if err != nil {
			m.lost.Frames++
			continue
		}
		op.Meta = r.Meta
		if err := put(op); err != nil {
			return err
		}
	}
	for id, p := range m.state.purges {
		if err := put(Op{Kind: KindPurge, Key: id[:], Data: p.raw, Meta: p.Meta}); err != nil {
			return err
		}
	}
	for k, v := range m.state.values {
		if err := put(Op{Kind: KindValue, Key: []byte(k), Data: v}); err != nil {
			return err
		}
	}
	for root, b := range m.state.blobs {
		if err := m.emitBlob(root, b, put); err != nil {
			return err
		}
	}
	return nil
}

func (m *Medium) emitBlob(root blob.Root, b *blobState, put func(Op) error) error {
	raw, err := b.desc.MarshalBinary()
	if err != nil {
		return err
	}
	if err := put(Op{Kind: kindBlob, Key: root[:], Data: raw}); err != nil {
		return err
	}
	for group := range b.proofs {
		raw, err := m.readProof(root, group)
		if err != nil {
			m.lost.Frames++
			continue
		}
		if err := put(Op{Kind: kindProof, Key: root[:], Data: raw, First: uint32(group)}); err != nil {
			return err
		}
	}
	for i := b.have.Next(0); i < b.have.Len(); {
		end := b.have.NextMissing(i)
		if err := put(Op{Kind: kindLeaves, Key: root[:], First: uint32(i), Count: uint32(end - i)}); err != nil {
			return err
		}
		i = b.have.Next(end)
	}
	return nil
}

// removeOrphanParts deletes the part files of blobs that are not in the state.
func (m *Medium) removeOrphanParts() error {
	keep := map[string]bool{}
	for root, b := range m.state.blobs {
		last, _ := leafLocation(b.have.Len() - 1)
		for part := range last + 1 {
			keep[filepath.Base(m.partName(root, part))] = true
		}
	}
	entries, err := os.ReadDir(m.dir)
	if err != nil {
		return fmt.Errorf("carry: tidy: %w", err)
	}
	for _, e := range entries {
		if isPart(e.Name()) && !keep[e.Name()] {
			if err := os.Remove(filepath.Join(m.dir, e.Name())); err != nil {
				return fmt.Errorf("carry: tidy: %w", err)
			}
		}
	}
	return nil
}
