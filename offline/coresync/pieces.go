package coresync

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"outrider/mesh/blob"
)

// On a thin line a chunk of a file goes in pieces: a cut costs those that were
// under way, not the chunk. What stands under the chunk's own name then says how
// long it is, and the mailbox service puts it together for whoever asks for it.

const (
	pieceSize   = 8 << 10 // of all pieces of a chunk but the last
	partsAtOnce = 3       // asked for of one chunk
)

// tableMark stands where a chunk has the length of its proof, which is never so
// long.
const tableMark = 0xffff

func appendTable(dst []byte, length int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(dst, tableMark), uint32(length))
}

// readTable tells the length of a chunk that was put in pieces.
func readTable(data []byte) (length int, ok bool) {
	if len(data) != 6 || binary.BigEndian.Uint16(data) != tableMark {
		return 0, false
	}
	n := binary.BigEndian.Uint32(data[2:])
	return int(n), n > 0 && n <= maxChunk
}

func pieces(length int) int { return (length + pieceSize - 1) / pieceSize }

// putPieces puts a chunk piece by piece, and then the table that says that all are there. A
// table without its pieces would block the chunk's subject for good, and the core may be restored
// during any cut. So the table goes only over the connection on which the pieces were counted.
func (e *Edge) putPieces(ctx context.Context, c storedChunk, data []byte) (Fate, error) {
	for {
		counted, err := e.putMissingPieces(ctx, c, data)
		if err != nil {
			return 0, err
		}
		table := chunkMessage(ctx, c, appendTable(nil, len(data)))
		table.only = counted
		fate, err := e.putSure(ctx, table)
		if !errors.Is(err, errReconnected) {
			return fate, err
		}
	}
}

// putMissingPieces puts the pieces that the core lacks, and returns the connection on which it asked.
func (e *Edge) putMissingPieces(ctx context.Context, c storedChunk, data []byte) (counted *session, err error) {
	var there []byte
	look := func(s *session) error {
		counted = s
		a, err := s.ask(ctx, question{Ask: askPieces, Root: c.root[:], Index: uint32(c.number)})
		there = a.Data
		return err
	}
	if err := e.again(ctx, look); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var all sync.WaitGroup
	errs := make([]error, pieces(len(data)))
	for i, piece := range slices.Collect(slices.Chunk(data, pieceSize)) {
		if hasChunk(there, i) {
			continue
		}
		all.Go(func() {
			_, errs[i] = e.putSure(ctx, message{
				stream: streamFiles, subject: pieceSubject(c.node, c.root, c.number, i), bulk: true, size: len(piece), data: func() []byte { return piece },
				there: func(s *session) (bool, error) {
					a, err := s.ask(ctx, question{Ask: askPieces, Root: c.root[:], Index: uint32(c.number)})
					return hasChunk(a.Data, i), err
				},
			})
			if errs[i] != nil {
				cancel()
			}
		})
	}
	all.Wait()
	return counted, errors.Join(errs...)
}

// getPieces gets a chunk as the line allows: whole, or in parts, of which few are
// under way at a time. Nil is a chunk that is not there.
func (e *Edge) getPieces(ctx context.Context, d blob.Descriptor, node string, group int) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	first, err := e.part(ctx, question{Ask: askPart, Root: d.Root[:], Node: node, Index: uint32(group), Size: uint32(e.partSize())})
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
				a, err := e.part(ctx, question{Ask: askPart, Root: d.Root[:], Node: node, Index: uint32(group), From: uint32(from), Size: uint32(end - from)})
				if err != nil {
					cancel(err)
					return
				}
				copy(whole[from:end], a.Data) // what is missing does not verify
			}
		})
	}
	workers.Wait()
	return whole, context.Cause(ctx)
}

// part asks for a part of a chunk when the line has room for it.
func (e *Edge) part(ctx context.Context, q question) (a answer, err error) {
	err = e.again(ctx, func(s *session) error {
		p := &passage{bulk: true, size: int(q.Size)}
		if err := e.enterBulk(ctx, e.fetch, p); err != nil {
			return err
		}
		a, err = s.ask(ctx, q)
		e.fetch.leave(p, err == nil)
		return err
	})
	return a, err
}

// enterBulk lets a part of a file into a flow once there is budget for it.
func (e *Edge) enterBulk(ctx context.Context, f *flow, p *passage) error {
	for {
		if err := f.enter(ctx, p); err != nil || !e.meter.spent() {
			return err
		}
		f.leave(p, false)
		*p = passage{bulk: true, size: p.size}
		if err := e.meter.await(ctx); err != nil {
			return err
		}
	}
}

// partSize is how much is asked for at once: a third of what may be under way. A cut makes
// the part worthless that is just crossing.
func (e *Edge) partSize() int { return min(max(e.fetch.room()/partsAtOnce, pieceSize), maxChunk) }
