package coresync

import (
	"container/heap"
	"slices"
	"sync"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// cacheBytes is how much of the newest content an index keeps, so that connected nodes
// are served without reading the stream again.
const cacheBytes = 16 << 20

// An index is the mailbox service's view of BOX: what is still worth delivering, who
// follows it, and what can be deleted. It does no I/O, is bounded by the stream's size, and
// is rebuilt from the stream at each start.
type index struct {
	mu     sync.Mutex
	last   mark
	now    time.Time // by the servers' clock, at the last sweep
	byKey  map[itemKey]*indexed
	byTag  map[identity.Tag]map[*indexed]struct{}
	expiry expiryHeap
	series map[seriesID]*series
	files  map[blob.Root]int // how many live bundles name each

	charged map[uploader]int64 // bytes that count against each node's quota

	cached     []*indexed // the oldest first
	cachedSize int

	dead      []*indexed // to be deleted from the stream
	deadFiles []*indexed // the same, after their chunks

	feeds     map[string]*feedState // by node
	followers map[identity.Tag]map[*feedState]struct{}
}

type itemKey struct {
	id    bundle.ID
	purge bool
}

// An indexed is one valid message of BOX.
type indexed struct {
	itemKey
	class     class
	purgeable bool
	renamed   bool // on a random or spare subject
	hidden    bool // not delivered: dead, or the purge record of a replaced position
	by        uploader
	tag       identity.Tag
	at        mark
	ends      int64 // in s: when it expires or, once dead, when it died
	size      int
	heapAt    int
	data      []byte // while cached
	file      *blob.Descriptor
	position  *position
}

type series struct {
	id      seriesID
	newest  bundle.Serial
	current []*indexed // with the newest number
	members int
}

type position struct {
	series *series
	header bundle.Header
	key    *bundle.PurgeKey // once a later position has released it
}

func newIndex() *index {
	return &index{
		byKey: map[itemKey]*indexed{}, byTag: map[identity.Tag]map[*indexed]struct{}{}, series: map[seriesID]*series{}, files: map[blob.Root]int{},
		charged: map[uploader]int64{}, feeds: map[string]*feedState{}, followers: map[identity.Tag]map[*feedState]struct{}{},
	}
}

// A storedMessage is a message as BOX holds it.
type storedMessage struct {
	subject string
	data    []byte
	at      mark
	origin  string
	urgent  bool
	by      uploader

	replacesDamaged bool // the indexed copy of the same item cannot be read
}

// add takes the stream's next message. One that is not what its subject says is left to
// the stream's maximum age.
func (x *index) add(m storedMessage) {
	p, err := openParcel(m.subject, m.data)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.last = mark{m.at.seq, max(x.last.stored, m.at.stored)}
	if err != nil {
		return
	}
	it := p.item()
	it.Urgent = m.urgent
	h, _ := it.head()
	left := it.lifeLeft()
	e := &indexed{
		itemKey: itemKey{p.ID, p.Purge != nil}, class: it.class(), purgeable: purgeable(h), by: m.by, tag: h.Tag, at: m.at,
		ends: time.Unix(0, m.at.stored).Add(left).Unix(), size: len(m.data), renamed: m.subject != it.subject(),
	}
	if p.Bundle != nil && h.Kind == bundle.KindBlob {
		if d, err := blob.ParseDescriptor(p.Bundle.Payload); err == nil {
			e.file = &d
		}
	}
	// Of two copies the longer-lived stays: anybody can file one with a false age.
	if twin := x.byKey[e.itemKey]; twin != nil {
		// A subject takes one message, so a second on the same subject means that the first was lost.
		replacesLost := (m.replacesDamaged || !twin.renamed && !e.renamed) && left > 0
		if twin.ends >= e.ends && !replacesLost {
			x.dead = append(x.dead, e)
			return
		}
		e.class = min(e.class, twin.class)
		x.retire(twin)
	}
	x.insert(e)
	x.joinSeries(e, h)
	if b := x.byKey[itemKey{id: e.id}]; b != nil && b.purgeable && x.byKey[itemKey{e.id, true}] != nil {
		x.retire(b)
	}
	if left <= 0 || e.ends < x.now.Unix() {
		x.retire(e)
	}
	if !e.hidden && len(x.followers[e.tag]) > 0 {
		x.cache(e, m.data)
		for f := range x.followers[e.tag] {
			f.arrived(e, m.origin)
		}
	}
}

func (x *index) insert(e *indexed) {
	x.byKey[e.itemKey] = e
	addTo(x.byTag, e.tag, e)
	heap.Push(&x.expiry, e)
	x.charged[e.by] += int64(e.size + storedOverhead)
	if e.file != nil {
		x.files[e.file.Root]++
	}
}

// retire takes an entry out of the index and queues it for deletion.
func (x *index) retire(e *indexed) {
	if x.byKey[e.itemKey] != e {
		return
	}
	delete(x.byKey, e.itemKey)
	removeFrom(x.byTag, e.tag, e)
	heap.Remove(&x.expiry, e.heapAt)
	x.charged[e.by] -= int64(e.size + storedOverhead)
	e.hidden = true
	e.data = nil
	e.ends = x.now.Unix()
	if p := e.position; p != nil {
		p.series.current = slices.DeleteFunc(p.series.current, func(o *indexed) bool { return o == e })
		p.series.members--
		if p.series.members == 0 {
			delete(x.series, p.series.id)
		}
	}
	if e.file == nil {
		x.dead = append(x.dead, e)
		return
	}
	x.files[e.file.Root]--
	if x.files[e.file.Root] == 0 {
		delete(x.files, e.file.Root)
	}
	x.deadFiles = append(x.deadFiles, e)
}

// joinSeries lets a position, or its purge record, replace the earlier ones of its series.
func (x *index) joinSeries(e *indexed, h bundle.Header) {
	id, ok := seriesOf(h)
	if !ok {
		return
	}
	s := x.series[id]
	if s == nil {
		s = &series{id: id}
		x.series[id] = s
	}
	s.members++
	e.position = &position{series: s, header: h}
	var outdated []*indexed
	switch {
	case h.Serial.Number < s.newest.Number:
		outdated = []*indexed{e}
	case h.Serial.Number > s.newest.Number:
		outdated = s.current
		s.newest = h.Serial
		s.current = []*indexed{e}
	default:
		s.current = append(s.current, e)
	}
	for _, old := range outdated {
		key, ok := releasedKey(s.newest, old.position.header)
		old.hidden = ok
		if ok && !old.purge {
			old.position.key = &key
			x.retire(old)
		}
	}
}

func (x *index) cache(e *indexed, data []byte) {
	e.data = data
	x.cached = append(x.cached, e)
	for x.cachedSize += e.size; x.cachedSize > cacheBytes; x.cached = x.cached[1:] {
		x.cachedSize -= x.cached[0].size
		x.cached[0].data = nil
	}
}

// expire retires what has outlived its lifetime, and drops feeds that nobody polls.
func (x *index) expire(now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.now = now
	for len(x.expiry) > 0 && x.expiry[0].ends < now.Unix() {
		x.retire(x.expiry[0])
	}
	for node, f := range x.feeds {
		if time.Since(f.polled) > feedIdle {
			x.closeFeed(node)
		}
	}
}

// takeDead returns up to most entries to delete. Those that fail go back by addDead.
func (x *index) takeDead(most int) (list []*indexed) {
	x.mu.Lock()
	defer x.mu.Unlock()
	list = slices.Clone(x.dead[:min(most, len(x.dead))])
	clear(x.dead[:len(list)])
	x.dead = x.dead[len(list):]
	return list
}

func (x *index) addDead(e *indexed) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.dead = append(x.dead, e)
}

// takeDeadFile returns a file's bundle that has been dead for grace, or nil.
func (x *index) takeDeadFile(grace time.Duration) (e *indexed) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.deadFiles) > 0 && x.deadFiles[0].ends <= x.now.Add(-grace).Unix() {
		e, x.deadFiles = x.deadFiles[0], x.deadFiles[1:]
	}
	return e
}

// replacedBy returns the purge key of a position that a later one has replaced, or nil.
func (x *index) replacedBy(e *indexed) *bundle.PurgeKey {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e.position == nil {
		return nil
	}
	return e.position.key
}

// needsFile reports whether a live bundle names the file.
func (x *index) needsFile(root blob.Root) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.files[root] > 0
}

func (x *index) find(k itemKey) *indexed {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.byKey[k]
}

// covering returns the entry of an item, or that of a purge record which deletes it, or nil.
func (x *index) covering(n Name) *indexed {
	e := x.find(itemKey{n.ID, n.Purge})
	if e == nil {
		e = x.find(itemKey{n.ID, true})
		if e != nil && !e.purgeable {
			return nil
		}
	}
	if e == nil || e.tag != n.Tag {
		return nil
	}
	return e
}

func (x *index) end() mark {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.last
}

func addTo[V comparable](sets map[identity.Tag]map[V]struct{}, tag identity.Tag, v V) {
	if sets[tag] == nil {
		sets[tag] = map[V]struct{}{}
	}
	sets[tag][v] = struct{}{}
}

func removeFrom[V comparable](sets map[identity.Tag]map[V]struct{}, tag identity.Tag, v V) {
	delete(sets[tag], v)
	if len(sets[tag]) == 0 {
		delete(sets, tag)
	}
}

type expiryHeap []*indexed

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].ends < h[j].ends }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapAt, h[j].heapAt = i, j
}

func (h *expiryHeap) Push(v any) {
	e := v.(*indexed)
	e.heapAt = len(*h)
	*h = append(*h, e)
}

func (h *expiryHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return e
}
