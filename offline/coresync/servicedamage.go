package coresync

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"outrider/mesh/blob"
)

// A server still lists a message that its disk has damaged, but can neither read nor delete it,
// and refuses another on its subject. The mailbox service therefore reads back what nodes ask it
// to verify, and they upload a damaged item again on a spare subject. CORE.md, section 2.

const (
	// One request reads back at most so many chunks, for about so long.
	verifyChunks = 64
	verifyTime   = 3 * time.Second
	maxSuspects  = 4096
)

// readBack returns the message on a subject. It is nil if there is none, or if it is damaged.
func (d *MailboxService) readBack(ctx context.Context, stream, subject string) (m *jetstream.RawStreamMsg, damaged bool, err error) {
	m, err = d.readSubject(ctx, stream, subject)
	if m != nil || err != nil {
		return m, false, err
	}
	st, err := d.stream(ctx, stream)
	if err != nil {
		return nil, false, err
	}
	info, err := st.Info(ctx, jetstream.WithSubjectFilter(subject))
	if err != nil || len(info.State.Subjects) == 0 {
		return nil, false, err
	}
	m, err = d.readSubject(ctx, stream, subject) // it may have been stored after the first read
	return m, m == nil && err == nil, err
}

// missing answers a request for a message that readBack did not return.
func missing(damaged bool) answer {
	if damaged {
		return answer{Verdict: verdictForged}
	}
	return answer{Verdict: verdictAbsent}
}

// A storedChunk is one copy of a chunk in FILES.
type storedChunk struct {
	node   string // that uploaded it
	root   blob.Root
	number int // see chunkNumber
}

func (c storedChunk) subject() string { return chunkSubject(c.node, c.root, c.number) }

// index is the chunk's position in its file.
func (c storedChunk) index() int { return c.number % spareStride }

// checkChunk answers a have request for one copy of a chunk, by reading it.
func (d *MailboxService) checkChunk(ctx context.Context, c storedChunk) (answer, error) {
	m, damaged, err := d.readBack(ctx, streamFiles, c.subject())
	if err != nil {
		return answer{}, err
	}
	if m == nil && !damaged {
		return answer{}, nil
	}
	data, err := d.assemble(ctx, c, m)
	if data == nil {
		return answer{Verdict: verdictForged}, err
	}
	return answer{Holders: []holder{{Node: c.node, Chunks: setChunk(nil, c.index())}}}, nil
}

// withoutDamaged reads chunks back, and removes those that cannot be read. Of a large file it
// reads a random sample, after the chunks that it has failed to read before.
func (d *MailboxService) withoutDamaged(ctx context.Context, chunks []storedChunk) ([]storedChunk, error) {
	rand.Shuffle(len(chunks), func(i, j int) { chunks[i], chunks[j] = chunks[j], chunks[i] })
	var suspects, others []storedChunk
	for _, c := range chunks {
		if d.suspects.has(c) {
			suspects = append(suspects, c)
		} else {
			others = append(others, c)
		}
	}
	began := time.Now()
	var sound []storedChunk
	for i, c := range slices.Concat(suspects, others) {
		if i < verifyChunks && time.Since(began) < verifyTime {
			data, err := d.readChunk(ctx, c)
			if err != nil {
				return nil, err
			}
			if data == nil {
				continue
			}
		}
		sound = append(sound, c)
	}
	return sound, nil
}

// A suspectSet holds the chunks whose last read has failed. The zero value is empty, and it is
// safe for concurrent use.
type suspectSet struct {
	mu     sync.Mutex
	chunks map[storedChunk]bool
}

func (s *suspectSet) has(c storedChunk) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.chunks[c]
}

func (s *suspectSet) set(c storedChunk, suspect bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !suspect {
		delete(s.chunks, c)
		return
	}
	if s.chunks == nil || len(s.chunks) >= maxSuspects { // downloads that still fail add theirs again
		s.chunks = map[storedChunk]bool{}
	}
	s.chunks[c] = true
}

// replacesDamaged reports whether a message on a spare subject repeats an indexed one that
// cannot be read any more.
func (d *MailboxService) replacesDamaged(ctx context.Context, subject string) (bool, error) {
	n, err := parseBox(subject)
	if err != nil || n.suffix == "" {
		return false, nil
	}
	twin := d.index.find(itemKey{n.id, n.purge})
	if twin == nil {
		return false, nil
	}
	_, found, err := d.load(ctx, twin)
	return !found, err
}
