package coresync

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"outrider/mesh/blob"
)

// On a slow link, a chunk of a file (about 512 KiB) is uploaded in small pieces, so that a
// disconnect wastes only the pieces in flight. The chunk's own NATS subject then holds a
// "table", a record with just the chunk's length, and the core's mailbox service reassembles
// the chunk for downloads. Downloads are split likewise, into byte ranges called parts.

const (
	pieceSize   = 8 << 10 // bytes of each piece of a chunk but the last
	partsAtOnce = 8       // concurrent requests for parts of one chunk; together they fill the window
	// The next chunk begins when so many windows of pieces are left. They keep the link busy while
	// it asks which of its pieces the core has.
	windowsAhead = 3
)

// tableMark distinguishes a table from a chunk. A chunk starts with the length of its Merkle
// proof, which is never this large.
const tableMark = 0xffff

func appendTable(dst []byte, length int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(dst, tableMark), uint32(length))
}

// readTable returns the chunk length that a table holds. ok is false if data is not a valid table.
func readTable(data []byte) (length int, ok bool) {
	if len(data) != 6 || binary.BigEndian.Uint16(data) != tableMark {
		return 0, false
	}
	n := binary.BigEndian.Uint32(data[2:])
	return int(n), n > 0 && n <= maxChunk
}

func pieceCount(length int) int { return (length + pieceSize - 1) / pieceSize }

// putPieces uploads a chunk's pieces, and then the table, which declares that all pieces are
// stored. A table without its pieces would block the chunk's subject permanently. Pieces can
// vanish during any disconnect, because the core may be restored from a backup. So the table is
// sent only over the connection on which the core listed its pieces.
//
// It calls nearEnd, perhaps several times, when the next chunk should begin.
func (e *Edge) putPieces(ctx context.Context, c storedChunk, data []byte, nearEnd func()) (Fate, error) {
	for {
		counted, err := e.putMissingPieces(ctx, c, data, nearEnd)
		if err != nil {
			return 0, err
		}
		table := chunkMessage(ctx, c, appendTable(nil, len(data)))
		table.onlySession = counted
		table.bulk = false // it must not wait behind the pieces of the next chunk
		fate, err := e.putConfirmed(ctx, table)
		if !errors.Is(err, errReconnected) {
			return fate, err
		}
	}
}

// putMissingPieces asks the core which pieces it has, and uploads the others. It returns the
// connection on which it asked.
func (e *Edge) putMissingPieces(ctx context.Context, c storedChunk, data []byte, nearEnd func()) (counted *session, err error) {
	var storedBits []byte
	listPieces := func(s *session) error {
		counted = s
		a, err := s.ask(ctx, question{Ask: askPieces, Root: c.root[:], Index: uint32(c.number)})
		storedBits = a.Data
		return err
	}
	if err := e.retry(ctx, listPieces); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var all sync.WaitGroup
	var left atomic.Int64 // bytes
	left.Store(int64(len(data)))
	stored := func(piece []byte) {
		if left.Add(-int64(len(piece))) <= windowsAhead*int64(e.uploads.size()) {
			nearEnd()
		}
	}
	errs := make([]error, pieceCount(len(data)))
	for i, piece := range slices.Collect(slices.Chunk(data, pieceSize)) {
		if hasChunk(storedBits, i) {
			stored(piece)
			continue
		}
		all.Go(func() {
			_, errs[i] = e.putConfirmed(ctx, message{
				stream: streamFiles, subject: pieceSubject(c.node, c.root, c.number, i), bulk: true, size: len(piece), data: func() []byte { return piece },
				isStored: func(s *session) (bool, error) {
					a, err := s.ask(ctx, question{Ask: askPieces, Root: c.root[:], Index: uint32(c.number)})
					return hasChunk(a.Data, i), err
				},
			})
			if errs[i] != nil {
				cancel()
				return
			}
			stored(piece)
		})
	}
	all.Wait()
	return counted, errors.Join(errs...)
}

// getPieces downloads the chunk with the given index that node has uploaded. It requests parts
// sized for the link, a few at a time; on a fast link, one part is the whole chunk. It returns
// nil if the core does not have the chunk.
func (e *Edge) getPieces(ctx context.Context, d blob.Descriptor, node string, index int) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	place := e.downloads.nextPlace() // chunks that took turns would all end at once, and leave the link idle
	first, err := e.getPart(ctx, place, question{Ask: askPart, Root: d.Root[:], Node: node, Index: uint32(index), Size: uint32(e.partSize())})
	length := int(first.Size)
	if err != nil || first.Verdict == verdictAbsent || length > maxChunk || len(first.Data) > length || len(first.Data) == 0 {
		return nil, err
	}
	whole := make([]byte, length)
	next := copy(whole, first.Data)
	var mu sync.Mutex
	var workers sync.WaitGroup
	for range partsAtOnce {
		workers.Go(func() {
			for ctx.Err() == nil {
				mu.Lock()
				from, end := next, min(next+e.partSize(), length)
				next = end
				mu.Unlock()
				if from == end {
					return
				}
				a, err := e.getPart(ctx, place, question{Ask: askPart, Root: d.Root[:], Node: node, Index: uint32(index), From: uint32(from), Size: uint32(end - from)})
				if err != nil {
					cancel(err)
					return
				}
				copy(whole[from:end], a.Data) // a short part fails the caller's verification
			}
		})
	}
	workers.Wait()
	return whole, context.Cause(ctx)
}

// getPart requests a part of a chunk once the download window has space for it.
func (e *Edge) getPart(ctx context.Context, place uint64, q question) (a answer, err error) {
	err = e.retry(ctx, func(s *session) error {
		p := &windowSlot{bulk: true, size: int(q.Size), seq: place}
		if err := e.acquireBulk(ctx, e.downloads, p); err != nil {
			return err
		}
		a, err = s.ask(ctx, q)
		e.downloads.release(p, err == nil)
		return err
	})
	return a, err
}

// acquireBulk acquires a slot of f for file data. While the day's byte budget is spent, it
// waits without holding a slot.
func (e *Edge) acquireBulk(ctx context.Context, f *flowWindow, p *windowSlot) error {
	for {
		if err := f.acquire(ctx, p); err != nil || !e.meter.spent() {
			return err
		}
		f.release(p, false)
		*p = windowSlot{bulk: true, size: p.size, seq: p.seq}
		if err := e.meter.await(ctx); err != nil {
			return err
		}
	}
}

// partSize returns the bytes to request at once. Parts are small because FLASH waits behind
// the one in transit, and a disconnect wastes it.
func (e *Edge) partSize() int { return min(max(e.downloads.size()/partsAtOnce, pieceSize), maxChunk) }
