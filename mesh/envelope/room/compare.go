package room

import (
	"iter"
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// This file holds the queries with which two replicas of a room's log find the operations that
// the other lacks. The log is a graph of signed changes, called operations. Each names as its
// parents the latest operations that its issuer knew.

// A Held is an encoded operation in a Log.
type Held struct {
	Hash   Hash
	Raw    []byte
	Issuer identity.DeviceID
}

// After returns the log's operations in the order of acceptance, parents first, and skips the
// first n.
func (l *Log) After(n int) (out []Held) {
	for _, o := range l.ops[n:] {
		out = append(out, Held{o.hash, o.raw, o.device})
	}
	return out
}

// Tips returns at most n operations that have no children, starting with those farthest from
// the room's first operation. It includes void operations, those that the log holds but that
// have no effect.
func (l *Log) Tips(n int) (out []Hash) {
	tips := slices.DeleteFunc(slices.Clone(l.ops), func(o *op) bool { return len(o.children) > 0 })
	slices.SortFunc(tips, func(a, b *op) int { return older(b, a) })
	for _, o := range tips[:min(n, len(tips))] {
		out = append(out, o.hash)
	}
	return out
}

// Known returns a function that reports whether a replica with these tips holds an operation.
// Tips that this log lacks are ignored.
func (l *Log) Known(tips []Hash) func(Hash) bool {
	var held []*op
	for _, h := range tips {
		if o := l.held[h]; o != nil {
			held = append(held, o)
		}
	}
	known := pastOf(held)
	return func(h Hash) bool {
		o := l.held[h]
		return o != nil && known.has(o.index)
	}
}

// Users yields every user to whom an operation gives a role, even a void operation.
func (l *Log) Users() iter.Seq[identity.UserID] { return maps.Keys(l.grants) }
