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

// A cursor is the persistent set of mailboxes that are caught up and need no listing. A mailbox
// holds the bundles and purge records that the core stores under one recipient tag. It is
// caught up if the node has everything that was in it, and the core has pushed its new contents
// without a gap since.
//
// A mailbox that the node stops reading is removed from the set, also on disk, before the core
// is told. The core does not push what arrives meanwhile, so reading must resume with a
// listing. All mailboxes need a listing when the core restarts delivery.
type cursor struct {
	path    string
	header  []byte // file header: format and core ID
	replace func(path string, data []byte) error

	mu          sync.Mutex
	since       time.Time        // when the core began to deliver
	caughtUp    map[mailbox]bool // the mailboxes that are caught up
	version     int              // counts changes; a listing is stamped with the version at which it began
	invalidated int              // the version at which listings in progress were last invalidated
	watchedFrom map[mailbox]int  // the version since which the core pushes from each mailbox; nil before the first Keep
}

// notWatched is the watchedFrom value of a mailbox from which the core has not yet confirmed
// delivery. Listing such a mailbox proves nothing: a parcel that arrives just after the listing
// would never be fetched.
const notWatched = math.MaxInt

// invalidateListings makes Add ignore the listings that are in progress. c.mu must be held.
func (c *cursor) invalidateListings() {
	c.version++
	c.invalidated = c.version
}

// A mailbox identifies everything that the core stores under a tag or, if Purges is set, only
// the tag's purge records.
type mailbox struct {
	Purges bool
	Tag    identity.Tag
}

const (
	cursorRow  = 1 + len(identity.Tag{}) // bytes for each mailbox in the file: kind and tag
	cursorTime = 8                       // bytes of the timestamp
)

// openCursor loads the cursor for one core. replace must write a file atomically. A missing or
// corrupt file, or that of another core, yields an empty cursor, so that every mailbox is
// listed again.
func openCursor(path string, core [16]byte, replace func(path string, data []byte) error) (*cursor, error) {
	c := &cursor{path: path, replace: replace, header: append([]byte("outrider core mailboxes 1\n"), core[:]...), caughtUp: map[mailbox]bool{}}
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return nil, fmt.Errorf("uplink: %w", err)
	}
	body, ok := bytes.CutPrefix(raw, c.header)
	end := len(body) - sha256.Size
	if !ok || end < cursorTime || (end-cursorTime)%cursorRow != 0 || sha256.Sum256(body[:end]) != [sha256.Size]byte(body[end:]) {
		return c, nil
	}
	c.since = time.Unix(0, int64(binary.BigEndian.Uint64(body)))
	for row := range slices.Chunk(body[cursorTime:end], cursorRow) {
		c.caughtUp[mailbox{row[0] == 'p', identity.Tag(row[1:])}] = true
	}
	return c, nil
}

// write saves the cursor. If that fails, it removes the outdated file, and returns an error
// only if the removal fails too.
func (c *cursor) write() error {
	out := binary.BigEndian.AppendUint64(bytes.Clone(c.header), uint64(c.since.UnixNano()))
	for b := range c.caughtUp {
		kind := byte('b')
		if b.Purges {
			kind = 'p'
		}
		out = append(append(out, kind), b.Tag[:]...)
	}
	sum := sha256.Sum256(out[len(c.header):])
	err := c.replace(c.path, append(out, sum[:]...))
	if err == nil {
		return nil
	}
	if removeErr := os.Remove(c.path); removeErr != nil && !errors.Is(removeErr, fs.ErrNotExist) {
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

// Keep removes all mailboxes except m from the cursor. The caller may ask the core to watch m
// only after Keep has returned nil.
func (c *cursor) Keep(m coresync.Mailboxes) error {
	read := mailboxesOf(m)
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.watchedFrom
	c.watchedFrom = make(map[mailbox]int, len(read))
	for b := range read {
		version, known := before[b]
		if !known && !c.caughtUp[b] {
			version = notWatched
		}
		c.watchedFrom[b] = version
	}
	removed := false
	for b := range c.caughtUp {
		if !read[b] {
			delete(c.caughtUp, b)
			removed = true
		}
	}
	if !removed {
		return nil
	}
	c.invalidateListings()
	return c.write()
}

// Lacks removes the mailboxes of tag, because the node has declined one of their parcels. The
// core does not push that parcel again, so a listing has to find it. removed reports whether
// the cursor held any of them. The caller may acknowledge the parcel only if err is nil.
func (c *cursor) Lacks(tag identity.Tag) (removed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.invalidateListings() // a listing in progress may have counted the parcel as received
	for _, b := range []mailbox{{false, tag}, {true, tag}} {
		removed = removed || c.caughtUp[b]
		delete(c.caughtUp, b)
	}
	if !removed {
		return false, nil
	}
	return true, c.write()
}

// Delivered records that the core now pushes from all mailboxes passed to Keep. since is when
// the core began to deliver to this node. If that time has changed, all mailboxes need a
// listing.
func (c *cursor) Delivered(since time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version++
	for b, turn := range c.watchedFrom {
		c.watchedFrom[b] = min(turn, c.version)
	}
	if c.since.Equal(since) {
		return nil
	}
	c.since = since
	clear(c.caughtUp)
	c.invalidateListings()
	return c.write()
}

// Relist marks all mailboxes as needing a listing, in case the core has failed to push from them.
func (c *cursor) Relist() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.caughtUp)
	c.invalidateListings()
}

// Behind returns the mailboxes in m that need a listing, and the cursor's version, which the
// caller passes to Add afterwards.
func (c *cursor) Behind(m coresync.Mailboxes) (out coresync.Mailboxes, asOf int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range m.Tags {
		if b := (mailbox{false, t}); !c.caughtUp[b] && c.watchedFrom[b] != notWatched {
			out.Tags = append(out.Tags, t)
		}
	}
	for _, t := range m.Purges {
		if b := (mailbox{true, t}); !c.caughtUp[b] && c.watchedFrom[b] != notWatched {
			out.Purges = append(out.Purges, t)
		}
	}
	return out, c.version
}

// Add marks the mailboxes m as caught up by a listing that began at version asOf. It does
// nothing if listings were invalidated since then, and skips mailboxes that were not yet
// watched.
func (c *cursor) Add(m coresync.Mailboxes, asOf int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.invalidated > asOf {
		return
	}
	before := len(c.caughtUp)
	for b := range mailboxesOf(m) {
		if turn, told := c.watchedFrom[b]; c.watchedFrom == nil || told && turn <= asOf {
			c.caughtUp[b] = true
		}
	}
	if len(c.caughtUp) != before {
		_ = c.write() // a failure only costs another listing
	}
}

// Purges returns the tags whose purge-record mailboxes are caught up.
func (c *cursor) Purges() (tags []identity.Tag) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for b := range c.caughtUp {
		if b.Purges {
			tags = append(tags, b.Tag)
		}
	}
	return tags
}
