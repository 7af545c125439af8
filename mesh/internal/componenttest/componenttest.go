// Package componenttest builds the tables that the mesh machine's components share, so that a
// test can run one component without the others.
package componenttest

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
)

// A Base is the shared tables of a node with id 100.
type Base struct {
	Env    *step.Env
	Links  *link.Table
	Index  *index.Index
	Tags   *watch.List
	Outbox *outbox.Outbox

	t        testing.TB
	lastLink step.LinkID
}

// New returns empty tables.
func New(t testing.TB, limits step.Limits) *Base {
	env := step.New(step.Config{Self: identity.NodeID{100}, Limits: limits, Rand: rand.NewPCG(1, 1)})
	links := link.NewTable(env)
	idx := index.New(env, links)
	tags := watch.New(env, links, idx)
	return &Base{Env: env, Links: links, Index: idx, Tags: tags, Outbox: outbox.New(env, links, idx, tags), t: t}
}

// Connect returns a ready LAN link to a node that has all features. It discards the outputs so far.
func (b *Base) Connect(node byte) *link.Link {
	b.lastLink++
	l := b.Links.Add(b.lastLink, identity.NodeID{node}, cla.Info{Class: cla.LAN})
	b.Index.LinkUp(l)
	b.Tags.LinkUp(l)
	b.Outbox.LinkUp(l)
	l.Open(frame.State{
		Min: frame.ProtocolMin, Max: frame.ProtocolMax, Features: b.Env.Features(), Mark: b.Env.Generation.Mark, FreeKiB: 1 << 20,
	})
	b.Env.Outputs()
	return l
}

// Head describes a ROUTINE message that lives an hour. Its id, tag and transfer number are n.
func Head(n byte, size int) frame.Head {
	return frame.Head{
		Num: uint64(n), ID: bundle.ID{n}, Size: size,
		Header: bundle.Header{Kind: bundle.KindMessage, Tag: identity.Tag{n}, Lifetime: time.Hour},
	}
}

// Hold indexes a bundle as stored, and returns its slot.
func (b *Base) Hold(h frame.Head) uint32 {
	e := b.Index.NewEntry(h.ID, h.Header, h.Size, 0)
	e.State = index.Held
	e.Seq = b.Index.NextSeq()
	e.Budget = h.Hop.Budget
	slot := b.Index.Add(e)
	b.Index.Settle(e.Seq)
	b.Index.AddToSet(slot)
	return slot
}

// Take consumes the outputs, and returns those of type T.
func Take[T step.Output](b *Base) (list []T) {
	for _, o := range b.Env.Outputs() {
		if o, ok := o.(T); ok {
			list = append(list, o)
		}
	}
	return list
}

// Commit consumes the outputs, which must include exactly one commit, and finishes that with err.
func (b *Base) Commit(err error) []step.Op {
	b.t.Helper()
	commits := Take[step.Commit](b)
	if len(commits) != 1 {
		b.t.Fatalf("%d commits, want 1", len(commits))
	}
	b.Index.Committed(commits[0].Commit, err)
	return commits[0].Ops
}

// WantSent consumes the outputs, and fails unless they send exactly these frames, all on l.
func (b *Base) WantSent(l *link.Link, want ...frame.Frame) {
	b.t.Helper()
	got := Take[step.Send](b)
	same := func(s step.Send, f frame.Frame) bool {
		return s.Link == l.ID && bytes.Equal(s.Head, frame.Append(nil, f))
	}
	if !slices.EqualFunc(got, want, same) {
		b.t.Fatalf("sent %+v, want %#v on link %d", got, want, l.ID)
	}
}
