package delivery

import (
	"fmt"
	"slices"
	"sync"

	"outrider/mesh/blob"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// PinKey returns the store key which records that a message needs the blob with the given root hash.
func PinKey(root blob.Root, msg chat.MessageID) string { return string(root[:]) + string(msg[:]) }

// Pins records which blobs (encrypted files) are needed by which messages, for all users of
// this node. A pinned blob must not be deleted. Its methods are safe for concurrent use.
type Pins struct {
	store chat.Store
	mu    sync.Mutex
	By    map[blob.Root][]chat.MessageID

	loading sync.Mutex
	loaded  bool
}

// NewPins returns an empty Pins. Load reads the stored pins.
func NewPins(store chat.Store) *Pins {
	return &Pins{store: store, By: make(map[blob.Root][]chat.MessageID)}
}

// Pinned tells whether a message on this node needs a blob.
func (p *Pins) Pinned(root blob.Root) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.By[root]) > 0
}

// holders lists the messages that need a blob.
func (p *Pins) holders(root blob.Root) []chat.MessageID {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.By[root])
}

func (p *Pins) pin(root blob.Root, msg chat.MessageID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.By[root], msg) {
		p.By[root] = append(p.By[root], msg)
	}
}

// All lists the messages that need blobs, of all users.
func (p *Pins) All() (ids []chat.MessageID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, msgs := range p.By {
		ids = append(ids, msgs...)
	}
	slices.SortFunc(ids, func(a, b chat.MessageID) int { return slices.Compare(a[:], b[:]) })
	// IDs can repeat, because a message may pin both a delta (changes to an earlier file) and
	// the whole file.
	return slices.Compact(ids)
}

// Of lists the blobs that a message needs.
func (p *Pins) Of(msg chat.MessageID) (roots []blob.Root) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for root, msgs := range p.By {
		if slices.Contains(msgs, msg) {
			roots = append(roots, root)
		}
	}
	return roots
}

// Unpin removes a pin from memory and reports whether the blob has none left.
func (p *Pins) Unpin(root blob.Root, msg chat.MessageID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	rest := slices.DeleteFunc(p.By[root], func(m chat.MessageID) bool { return m == msg })
	if len(rest) > 0 {
		p.By[root] = rest
		return false
	}
	delete(p.By, root)
	return true
}

// Load reads the stored pins, unless it has already done so. Call it before Unpin, which could
// otherwise report a blob as unpinned while stored pins remain.
func (p *Pins) Load() error {
	p.loading.Lock()
	defer p.loading.Unlock()
	if p.loaded {
		return nil
	}
	for v, err := range p.store.List(chat.BucketPin, "") {
		if err != nil {
			return fmt.Errorf("chat: read pins: %w", err)
		}
		if len(v.Key) != len(blob.Root{})+len(chat.MessageID{}) {
			return fmt.Errorf("chat: read pins: %w", history.ErrShape)
		}
		p.pin(blob.Root([]byte(v.Key[:32])), chat.MessageID([]byte(v.Key[32:])))
	}
	p.loaded = true
	return nil
}
