package mesh

import (
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/files"
	"outrider/mesh/internal/frame"
)

// What keeps files from moving.
type (
	// Obstacle describes why one file's transfer does not progress.
	Obstacle = files.Obstacle
	// Shortage is the space that a node lacks for a file.
	Shortage = files.Shortage
	// PeerShortage is the space that a neighbour lacks for a file.
	PeerShortage = files.PeerShortage
	// Space is how many more bytes of leaves (file chunks) a store accepts.
	Space = files.Space
)

// A SpaceReporter is a Store that can measure its space for leaves. After it has refused a
// file, the file is requested again only when all of it fits. With any other store, the
// agent tries again every 30 s.
type SpaceReporter interface {
	BlobSpace() (Space, error)
}

// measureEvery is the time between two measurements of the store while a file waits for space.
const measureEvery = 2 * time.Second

// leavesLost reports that the store cannot read the leaves of a blob from first up to end.
type leavesLost struct {
	root       blob.Root
	first, end int
}

// spaceMeasured is the result of SpaceReporter.BlobSpace.
type spaceMeasured struct{ space Space }

func (leavesLost) input()    {}
func (spaceMeasured) input() {}

// Obstacle tells what keeps a blob from moving.
func (s *Shell) Obstacle(root blob.Root) (o Obstacle) {
	s.look(func(m *Machine, _ Time) { o = m.files.Obstacle(root) })
	return o
}

// LeavesLost tells the agent that its store has lost the leaves of a blob from first up to
// end, which lie in one group. The agent notices that by itself only when it reads them.
func (s *Shell) LeavesLost(root blob.Root, first, end int) { s.post(leavesLost{root, first, end}) }

// checkRead reports a leaf that was found damaged, or the leaves of a damaged proof.
func (s *Shell) checkRead(load Load, err error) {
	if !errors.Is(err, ErrDamaged) {
		return
	}
	switch l := load.(type) {
	case LoadLeaf:
		s.LeavesLost(l.Root, l.Leaf, l.Leaf+1)
	case LoadProof:
		s.LeavesLost(l.Root, l.Group*blob.GroupLeaves, (l.Group+1)*blob.GroupLeaves)
	}
}

// readPiece reads a leaf or proof for a shared channel.
func (s *Shell) readPiece(ctx context.Context, p files.Piece) ([]byte, error) {
	if p.Proof {
		proof, err := s.cfg.Store.ReadProof(ctx, p.Root, p.Index)
		s.checkRead(LoadProof{Root: p.Root, Group: p.Index}, err)
		return proof, err
	}
	leaf, err := s.cfg.Store.ReadLeaf(ctx, p.Root, p.Index)
	s.checkRead(LoadLeaf{Root: p.Root, Leaf: p.Index}, err)
	return leaf, err
}

// brokenRuns are the numbers of a link's latest runs of which a frame could not be read. The
// rest of such a run is not sent, because the neighbour takes a gap for a protocol violation.
type brokenRuns []uint64

// maxBrokenRuns is at least the number of runs that a neighbour may have open.
const maxBrokenRuns = 64

var errBrokenRun = errors.Join(ErrNotStored, errors.New("an earlier frame of the run was not sent"))

// runOf returns the number of the run that a frame belongs to.
func runOf(o Send) (num uint64, ok bool) {
	switch o.Load.(type) {
	case LoadLeaf, LoadProof:
		return frame.LeadingNum(o.Head), true
	}
	return 0, false
}

// nextFrame completes a frame, unless its run has broken off.
func (s *Shell) nextFrame(ctx context.Context, l *shellLink, o Send) ([]byte, error) {
	run, inRun := runOf(o)
	if inRun && slices.Contains(l.broken, run) {
		return nil, errBrokenRun
	}
	raw, err := s.frame(ctx, l, o)
	if inRun && err != nil {
		l.broken = append(l.broken[max(0, len(l.broken)+1-maxBrokenRuns):], run)
		s.checkRead(o.Load, err)
	}
	return raw, err
}

// checkSpace measures the store if err says that it is full. The machine must have the
// measurement before it learns of err.
func (s *Shell) checkSpace(err error) {
	if errors.Is(err, ErrStoreFull) && s.measureSpace() {
		select {
		case s.refusals <- struct{}{}:
		default:
		}
	}
}

func (s *Shell) measureSpace() bool {
	store, ok := s.cfg.Store.(SpaceReporter)
	if !ok {
		return false
	}
	space, err := store.BlobSpace()
	return err == nil && s.post(spaceMeasured{space})
}

// spaceLoop measures the store for as long as a file waits for space.
func (s *Shell) spaceLoop() {
	var due <-chan time.Time
	for {
		select {
		case <-s.done:
			return
		case <-s.refusals:
			due = time.After(measureEvery)
		case <-due:
			s.measureSpace()
			due = nil
			waiting := false
			s.look(func(m *Machine, _ Time) { waiting = m.files.AwaitsSpace() })
			if waiting {
				due = time.After(measureEvery)
			}
		}
	}
}
