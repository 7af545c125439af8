package journal

import (
	"bytes"
	"slices"
	"sort"

	"outrider/store/internal/kv"
)

// A change sets or deletes one key. It is never modified.
type change struct {
	key, value []byte
	deleted    bool
}

func (c *change) cost() int { return kv.Cost(c.key, c.value) }

// A layer holds the latest change of each key, sorted by key. The zero value is empty.
type layer struct {
	changes []*change
	size    int // as kv.Batch.Size counts it
}

func (l *layer) clone() layer { return layer{slices.Clone(l.changes), l.size} }

func (l *layer) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(l.changes, key, func(c *change, key []byte) int { return bytes.Compare(c.key, key) })
}

func (l *layer) get(key []byte) *change {
	if i, ok := l.find(key); ok {
		return l.changes[i]
	}
	return nil
}

func (l *layer) put(c *change) {
	l.size += c.cost()
	i, ok := l.find(c.key)
	if !ok {
		l.changes = slices.Insert(l.changes, i, c)
		return
	}
	l.size -= l.changes[i].cost()
	l.changes[i] = c
}

func (l *layer) remove(key []byte) {
	if i, ok := l.find(key); ok {
		l.size -= l.changes[i].cost()
		l.changes = slices.Delete(l.changes, i, i+1)
	}
}

// within returns the changes that a scan of r visits, in ascending order.
func (l *layer) within(r kv.Range) []*change {
	first, _ := l.find(r.Prefix)
	rest := l.changes[first:]
	in := layer{changes: rest[:sort.Search(len(rest), func(i int) bool { return !bytes.HasPrefix(rest[i].key, r.Prefix) })]}
	from, exact := in.find(r.From)
	switch {
	case r.From == nil || !r.Reverse:
		return in.changes[from:]
	case exact:
		return in.changes[:from+1]
	}
	return in.changes[:from]
}
