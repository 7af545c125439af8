package uplink

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/coresync"
)

// A cursor is how far a node has read: the mailboxes that need no list, because
// it has all that lay in them, and the core has delivered from them without a gap
// since. One that is not read any more leaves the set before the core is told, and
// on disk: what comes into it meanwhile is not delivered, and the next reading
// begins with a list. So do all if the core has begun to deliver anew.
type cursor struct {
	path    string
	head    []byte // what the file begins with
	replace func(path string, data []byte) error

	mu      sync.Mutex
	since   time.Time // when the core began to deliver
	set     map[mailbox]bool
	turn    int             // counts changes; a list is as of the turn at which it began
	dropped int             // the turn at which something left last
	from    map[mailbox]int // the turn since which the core delivers from each; nil before it is told
}

// notYet is the turn of a mailbox of which the core has not said that it delivers from
// it. A list proves nothing then: what comes just after it would never be fetched.
const notYet = math.MaxInt

// drop makes the lists void that are under way.
func (c *cursor) drop() {
	c.turn++
	c.dropped = c.turn
}

// A mailbox is what is filed under a tag, or only the purge records of it.
type mailbox struct {
	Purges bool
	Tag    identity.Tag
}

const (
	cursorRow  = 1 + len(identity.Tag{})
	cursorTime = 8
)

// openCursor reads the cursor of one core; replace writes a file whole or not at
// all. What cannot be read is listed again.
func openCursor(path string, core [16]byte, replace func(path string, data []byte) error) (*cursor, error) {
	c := &cursor{path: path, replace: replace, head: append([]byte("outrider core mailboxes 1\n"), core[:]...), set: map[mailbox]bool{}}
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return nil, fmt.Errorf("uplink: %w", err)
	}
	body, ok := bytes.CutPrefix(raw, c.head)
	end := len(body) - sha256.Size
	if !ok || end < cursorTime || (end-cursorTime)%cursorRow != 0 || sha256.Sum256(body[:end]) != [sha256.Size]byte(body[end:]) {
		return c, nil
	}
	c.since = time.Unix(0, int64(binary.BigEndian.Uint64(body)))
	for row := range slices.Chunk(body[cursorTime:end], cursorRow) {
		c.set[mailbox{row[0] == 'p', identity.Tag(row[1:])}] = true
	}
	return c, nil
}

// write replaces the file. One that cannot be written must not stay either.
func (c *cursor) write() error {
	out := binary.BigEndian.AppendUint64(bytes.Clone(c.head), uint64(c.since.UnixNano()))
	for b := range c.set {
		kind := byte('b')
		if b.Purges {
			kind = 'p'
		}
		out = append(append(out, kind), b.Tag[:]...)
	}
	sum := sha256.Sum256(out[len(c.head):])
	err := c.replace(c.path, append(out, sum[:]...))
	if err == nil {
		return nil
	}
	if gone := os.Remove(c.path); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
		return err
	}
	return nil // without a file everything is listed at the next start
}

func mailboxesOf(m coresync.Mailboxes) map[mailbox]bool {
	set := make(map[mailbox]bool, len(m.Tags)+len(m.Purges))
	for _, t := range m.Tags {
		set[mailbox{false, t}] = true
	}
	for _, t := range m.Purges {
		set[mailbox{true, t}] = true
	}
	return set
}

// Keep drops all mailboxes but these. The core may be told of these only once
// it has returned nil.
func (c *cursor) Keep(m coresync.Mailboxes) error {
	read := mailboxesOf(m)
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.from
	c.from = make(map[mailbox]int, len(read))
	for b := range read {
		turn, told := before[b]
		if !told && !c.set[b] {
			turn = notYet
		}
		c.from[b] = turn
	}
	left := false
	for b := range c.set {
		if !read[b] {
			delete(c.set, b)
			left = true
		}
	}
	if !left {
		return nil
	}
	c.drop()
	return c.write()
}

// Lacks drops the mailboxes of a tag, of which something was given back: the
// core does not deliver it again, so a list has to find it. left tells whether
// there was any to drop. Only once it has returned nil may the thing be given back.
func (c *cursor) Lacks(tag identity.Tag) (left bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop() // a list that is under way has seen it here
	for _, b := range []mailbox{{false, tag}, {true, tag}} {
		left = left || c.set[b]
		delete(c.set, b)
	}
	if !left {
		return false, nil
	}
	return true, c.write()
}

// Delivered tells that the core delivers from all that were kept, and since when it
// delivers at all. If that has changed, all mailboxes need a list.
func (c *cursor) Delivered(since time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turn++
	for b, turn := range c.from {
		c.from[b] = min(turn, c.turn)
	}
	if c.since.Equal(since) {
		return nil
	}
	c.since = since
	clear(c.set)
	c.drop()
	return c.write()
}

// Relist has all mailboxes listed again, as the core may not have delivered from them.
func (c *cursor) Relist() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.set)
	c.drop()
}

// Behind are those of the mailboxes that need a list; asOf is for Add.
func (c *cursor) Behind(m coresync.Mailboxes) (out coresync.Mailboxes, asOf int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range m.Tags {
		if b := (mailbox{false, t}); !c.set[b] && c.from[b] != notYet {
			out.Tags = append(out.Tags, t)
		}
	}
	for _, t := range m.Purges {
		if b := (mailbox{true, t}); !c.set[b] && c.from[b] != notYet {
			out.Purges = append(out.Purges, t)
		}
	}
	return out, c.turn
}

// Add notes mailboxes of which everything is here, unless some have left since
// asOf: then these may be among them.
func (c *cursor) Add(m coresync.Mailboxes, asOf int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dropped > asOf {
		return
	}
	before := len(c.set)
	for b := range mailboxesOf(m) {
		if turn, told := c.from[b]; c.from == nil || told && turn <= asOf {
			c.set[b] = true
		}
	}
	if len(c.set) != before {
		_ = c.write() // without it there is one list more
	}
}

// Purges are the mailboxes of purge records among them.
func (c *cursor) Purges() (tags []identity.Tag) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for b := range c.set {
		if b.Purges {
			tags = append(tags, b.Tag)
		}
	}
	return tags
}
