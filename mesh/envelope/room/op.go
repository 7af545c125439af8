package room

import (
	"bytes"
	"cmp"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// An op is an operation in a Log: a node in the graph of a room's changes. Its parents are the
// latest operations that its issuer knew.
type op struct {
	Change
	hash   Hash
	raw    []byte
	sent   uint64 // the issuer's timestamp
	device identity.DeviceID
	author identity.UserID // for an admin, who is not a user, the ID of the key
	admin  bool

	parentHashes []Hash
	grantHash    Hash // zero if it has no grant

	// The remaining fields are set once all parents are present.
	index    int // position in Log.ops, higher than its parents'; differs between replicas
	depth    int // length of the longest path from the first operation; equal on all replicas
	parents  []*op
	children []*op
	past     past // its ancestors
	grant    *op  // the operation that gave the author its role; nil for the first and for an admin's
	need     Role // the role that the grant must give
	origin   *op  // where the chain of grants starts: the room's first operation, or an admin's
}

// weight returns the operation's cost against the quotas.
func (o *op) weight() int { return 1 + len(o.raw)/weightUnit }

// follows reports whether p is an ancestor of o, which means that o's issuer knew p.
func (o *op) follows(p *op) bool { return o.past.has(p.index) }

// gives returns the role that an operation grants a user.
func (o *op) gives(u identity.UserID) Role {
	switch _, named := slices.BinarySearchFunc(o.Users, u, identity.UserID.Compare); {
	case o.Kind == envelope.OpCreate && u == o.author:
		return Owner
	case named && !o.removes():
		return o.Role
	case o.handsOver() && u == o.author && !o.admin:
		return Moderator
	}
	return Outside
}

// targets returns the users whose role an operation gives or takes.
func (o *op) targets() []identity.UserID {
	if o.Kind == envelope.OpCreate || o.Kind == envelope.OpLeave || o.handsOver() && !o.admin {
		return append(slices.Clip(o.Users), o.author)
	}
	return o.Users
}

// takes reports whether the removal o takes role r from its targets.
func (o *op) takes(r Role) bool { return !o.demotes() || r > Member }

// older is a total order that is equal on all replicas and puts ancestors first.
func older(a, b *op) int {
	return cmp.Or(cmp.Compare(a.depth, b.depth), bytes.Compare(a.hash[:], b.hash[:]))
}

// A past is a bitset of the indexes of an operation's ancestors. Its blocks are immutable and
// shared with the parents, so that even a long history costs each operation only a few hundred
// bytes.
type past []*block

type block [blockBits / 64]uint64

const blockBits = 512

func (p past) has(i int) bool {
	n := i / blockBits
	return n < len(p) && p[n] != nil && p[n][i%blockBits/64]&(1<<(i%64)) != 0
}

// pastOf returns the set that holds the given parents and all their ancestors.
func pastOf(parents []*op) (p past) {
	for _, parent := range parents {
		for len(p) <= parent.index/blockBits {
			p = append(p, nil)
		}
		for n, b := range parent.past {
			p[n] = union(p[n], b)
		}
		var itself block
		itself[parent.index%blockBits/64] = 1 << (parent.index % 64)
		p[parent.index/blockBits] = union(p[parent.index/blockBits], &itself)
	}
	return p
}

// union returns the union of two blocks, reusing one of them if possible.
func union(a, b *block) *block {
	if a == nil || b == nil || a == b {
		return cmp.Or(a, b)
	}
	both := *a
	for i, w := range b {
		both[i] |= w
	}
	switch both {
	case *a:
		return a
	case *b:
		return b
	}
	return new(both)
}
