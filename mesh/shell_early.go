package mesh

import (
	"context"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/early"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
)

type (
	// A PrefixStore is a Store that takes the start of a blob before its root is known.
	PrefixStore interface {
		NewPrefix() (PrefixWriter, error)
	}
	// PrefixWriter stores the start of a blob that its sender is still writing.
	PrefixWriter = early.Writer
	// A LeafSource reads the leaves of a blob while it is being written, and afterwards.
	LeafSource = step.LeafSource
)

// An EarlySender sends a blob to one neighbour while it is being written. It never waits for
// the neighbour, who later fetches what it has missed.
type EarlySender struct {
	s    *Shell
	link LinkID
	num  uint64
}

// SendEarly begins to send a blob to a neighbour on a LAN that serves one of the tags. It
// returns nil if there is none. Otherwise call End once, before the blob's bundle is submitted.
func (s *Shell) SendEarly(tags []identity.Tag, source LeafSource) *EarlySender {
	e := &EarlySender{s: s}
	if !s.look(func(m *Machine, _ Time) { e.link, e.num = m.files.BeginEarly(tags, source) }) || e.num == 0 {
		return nil
	}
	return e
}

// Extend says how many whole leaves the source has now.
func (e *EarlySender) Extend(leaves int) { e.s.post(earlyWritten{e.link, leaves}) }

// End names the stored blob to the neighbour. The zero descriptor cancels the transfer.
func (e *EarlySender) End(ctx context.Context, d blob.Descriptor) {
	groups, end := 0, frame.EarlyEnd{Num: e.num, Blob: d}
	e.s.look(func(m *Machine, _ Time) { groups = m.files.EndEarly(e.link) / blob.GroupLeaves })
	if groups > 0 && d.Length > 0 {
		end.Proof, _ = e.s.cfg.Store.ReadProof(ctx, d.Root, groups-1) // without it, the frame cancels
	}
	e.s.sendFrame(e.link, end)
}

func (s *Shell) sendFrame(link LinkID, f Frame) {
	s.sendOn(Send{Link: link, Head: frame.Append(nil, f)})
}

func (s *Shell) initEarly() {
	store, ok := s.cfg.Store.(PrefixStore)
	if !ok {
		return
	}
	s.early.Create = store.NewPrefix
	s.early.Send = s.sendFrame
	s.early.Log = s.log
	s.early.Free = func() (n int) {
		s.look(func(m *Machine, _ Time) { n = m.files.FreeLeaves() })
		return n
	}
}

func (s *Shell) receiveEarly(link LinkID, f frame.Early) {
	allowed := false
	if f.Leaf == 0 && s.look(func(m *Machine, _ Time) { allowed = m.files.TakesEarly(link) }) && allowed {
		s.early.Begin(link, f.Num)
	}
	s.early.Leaf(link, f)
}
