package coresync

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go/jetstream"

	"outrider/mesh/blob"
)

// This file has the handlers of the core's mailbox service for requests about files. A file is
// stored as chunks, each on its own NATS subject. On a slow link, a chunk is uploaded in
// smaller pieces.

// have handles askHave. It returns which nodes have uploaded which chunks of a file or, if
// q.Node is set, checks one chunk. If the list must be truncated, the requester's entry stays,
// because it tells the requester which chunks it must still upload.
func (d *MailboxService) have(ctx context.Context, requester string, q question) (answer, error) {
	root := blob.Root(q.Root)
	if q.Node != "" {
		return d.checkChunk(ctx, storedChunk{q.Node, root, int(q.Index)})
	}
	st, err := d.stream(ctx, streamFiles)
	if err != nil {
		return answer{}, err
	}
	list, err := listChunks(ctx, st, root)
	if err == nil && q.Again {
		list, err = d.withoutDamaged(ctx, list)
	}
	if err != nil {
		return answer{}, err
	}
	chunks := map[string][]byte{}
	for _, c := range list {
		chunks[c.node] = setChunk(chunks[c.node], c.index())
	}
	return answer{Holders: holders(chunks, requester)}, nil
}

// listChunks returns the chunks of a file whose subjects hold a message, even a damaged one.
func listChunks(ctx context.Context, files jetstream.Stream, root blob.Root) (list []storedChunk, err error) {
	info, err := files.Info(ctx, jetstream.WithSubjectFilter("or.f.*."+root.String()+".*"))
	if err != nil {
		return nil, err
	}
	for subject := range info.State.Subjects {
		if node, number, ok := parseChunkSubject(subject, root); ok && number >= 0 {
			list = append(list, storedChunk{node, root, number})
		}
	}
	return list, nil
}

// holders converts a map from node to chunk bitmap into at most maxHolders entries: the
// requester first, then the others by name.
func holders(chunks map[string][]byte, requester string) (list []holder) {
	for _, node := range slices.Sorted(maps.Keys(chunks)) {
		if node == requester {
			list = slices.Insert(list, 0, holder{Node: node, Chunks: chunks[node]})
		} else {
			list = append(list, holder{Node: node, Chunks: chunks[node]})
		}
	}
	return list[:min(len(list), maxHolders)]
}

// chunk handles askChunk and askPart. It returns a chunk or a byte range of it, whether the
// chunk was uploaded whole or in pieces.
func (d *MailboxService) chunk(ctx context.Context, q question) (a answer, err error) {
	subject := chunkSubject(q.Node, blob.Root(q.Root), int(q.Index))
	data := d.chunkCache.get(subject)
	if data == nil {
		for spare := 0; spare < maxCopies && data == nil && err == nil; spare++ {
			data, err = d.readChunk(ctx, storedChunk{q.Node, blob.Root(q.Root), chunkNumber(int(q.Index), spare)})
		}
		if data == nil {
			return answer{Verdict: verdictAbsent}, err
		}
		d.chunkCache.add(subject, data)
	}
	if q.Ask == askChunk {
		return answer{Data: data}, nil
	}
	from := min(int(q.From), len(data))
	return answer{Data: data[from:min(from+int(q.Size), len(data))], Size: uint32(len(data))}, nil
}

// readChunk reads one copy of a chunk from the stream. It returns nil if that is absent or damaged.
func (d *MailboxService) readChunk(ctx context.Context, c storedChunk) ([]byte, error) {
	m, err := d.readSubject(ctx, streamFiles, c.subject())
	if err != nil {
		return nil, err
	}
	data, err := d.assemble(ctx, c, m)
	if err == nil {
		d.suspects.set(c, data == nil)
	}
	return data, err
}

// assemble returns a chunk, given the message m on the chunk's subject. That message is the
// chunk itself or, after an upload in pieces, a table with the chunk's length. assemble returns
// nil if m is nil or a piece is missing.
func (d *MailboxService) assemble(ctx context.Context, c storedChunk, m *jetstream.RawStreamMsg) ([]byte, error) {
	if m == nil {
		return nil, nil
	}
	length, ok := readTable(m.Data)
	if !ok {
		return m.Data, nil
	}
	data := make([]byte, 0, length)
	for i := range pieceCount(length) {
		m, err := d.readSubject(ctx, streamFiles, pieceSubject(c.node, c.root, c.number, i))
		if err != nil || m == nil || len(m.Data) != min(pieceSize, length-len(data)) {
			return nil, err
		}
		data = append(data, m.Data...)
	}
	return data, nil
}

// pieces handles askPieces. It returns a bitmap of the pieces of a chunk that node has uploaded.
func (d *MailboxService) pieces(ctx context.Context, node string, root blob.Root, index int) (a answer, err error) {
	st, err := d.stream(ctx, streamFiles)
	if err != nil {
		return a, err
	}
	all := strings.TrimSuffix(pieceSubject(node, root, index, 0), "0")
	info, err := st.Info(ctx, jetstream.WithSubjectFilter(all+"*"))
	if err != nil {
		return a, err
	}
	for i := range pieceCount(maxChunk) {
		if info.State.Subjects[pieceSubject(node, root, index, i)] > 0 {
			a.Data = setChunk(a.Data, i)
		}
	}
	return a, nil
}

// recentChunks is an LRU cache of chunks, by subject. A node that requests one part of a chunk
// soon requests the next.
type recentChunks struct {
	mu   sync.Mutex
	list []recentChunk // most recently used last
}

type recentChunk struct {
	subject string
	data    []byte
}

// chunkCacheSize is the capacity of recentChunks.
const chunkCacheSize = 32

func (r *recentChunks) get(subject string) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, c := range r.list {
		if c.subject == subject {
			r.list = append(slices.Delete(r.list, i, i+1), c)
			return c.data
		}
	}
	return nil
}

func (r *recentChunks) add(subject string, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.list) >= chunkCacheSize {
		r.list = slices.Delete(r.list, 0, 1)
	}
	r.list = append(r.list, recentChunk{subject, data})
}
