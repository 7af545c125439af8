package commit

import (
	"bytes"
	"slices"
	"sync"

	"outrider/mesh/envelope/secret"
	"outrider/node/chat/internal/chat"
)

// A fileQueue holds commits until they are written to a vault's files, in order. Commits are
// numbered from 1. It is safe for concurrent use, and only write and close wait for the disk.
type fileQueue struct {
	files   chat.Vault
	writing chan struct{} // holds a token while the files are written; taken before mu

	mu      sync.Mutex
	commits []changes // oldest first
	written uint64    // number of the last commit that the files have
}

func newFileQueue(files chat.Vault) *fileQueue {
	return &fileQueue{files: files, writing: make(chan struct{}, 1)}
}

// add takes over c and returns its number.
func (q *fileQueue) add(c changes) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.commits = append(q.commits, c)
	return q.written + uint64(len(q.commits))
}

// last returns the number of the latest commit, and whether it has yet to be written.
func (q *fileQueue) last() (number uint64, waiting bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.written + uint64(len(q.commits)), len(q.commits) > 0
}

// has reports whether a queued commit changes a secret.
func (q *fileQueue) has(id [16]byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.commits, func(c changes) bool {
		_, ok := c[id]
		return ok
	})
}

// get returns a secret as the files will have it.
func (q *fileQueue) get(id [16]byte) ([]byte, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, c := range slices.Backward(q.commits) {
		switch value, ok := c[id]; {
		case value != nil:
			return bytes.Clone(value), nil
		case ok:
			return nil, secret.ErrNone
		}
	}
	return q.files.Get(id)
}

// write writes the commits up to a number as one. After an error they stay queued.
func (q *fileQueue) write(number uint64) error {
	q.writing <- struct{}{}
	defer func() { <-q.writing }()
	due, err := q.upTo(number)
	if len(due) == 0 {
		return err
	}
	if err := q.commit(due); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drop(len(due))
	q.written = number
	return nil
}

// upTo returns the unwritten commits up to a number. It fails if close has dropped them.
func (q *fileQueue) upTo(number uint64) ([]changes, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := max(number, q.written) - q.written
	if n > uint64(len(q.commits)) {
		return nil, chat.ErrLocked
	}
	return q.commits[:n], nil
}

func (q *fileQueue) commit(due []changes) error {
	for _, c := range due {
		if err := c.applyTo(q.files); err != nil {
			return err
		}
	}
	return q.files.Commit()
}

func (q *fileQueue) drop(n int) {
	for _, c := range q.commits[:n] {
		c.wipe()
	}
	q.commits = slices.Delete(q.commits, 0, n)
}

// close wipes the commits that could not be written.
func (q *fileQueue) close() {
	q.writing <- struct{}{}
	defer func() { <-q.writing }()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drop(len(q.commits))
}
