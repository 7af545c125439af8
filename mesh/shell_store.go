package mesh

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/internal/step"
)

// commitLoop writes what the machine decided, in its order. Everything that
// gathered while the last commits were being synced goes into the next ones,
// so that many bundles share one sync.
func (s *Shell) commitLoop() {
	if far, ok := s.cfg.Store.(FarStore); ok {
		s.commitFar(far)
		return
	}
	if store, ok := s.cfg.Store.(stagingStore); ok {
		s.commitStaged(store)
		return
	}
	var want int
	var took time.Duration
	for {
		// Those who waited for the last round come back one after the
		// other. Without patience the first of them would have a sync to
		// himself and the rest wait for two. Whoever is alone never waits.
		list := s.commits.gather(want, min(took/2, gatherQuiet), min(took, gatherMost))
		if list == nil {
			return
		}
		begin := time.Now()
		for rest := list; len(rest) > 0; {
			n := s.batch(rest)
			results := s.write(rest[:n], s.cfg.Store.CommitEach)
			rest = rest[n:]
			want = len(list) + s.commits.len() // before anybody is told and comes back
			s.post(Committed{results})
		}
		took = time.Since(begin)
	}
}

// batch returns how many transactions go together.
func (s *Shell) batch(list []queuedCommit) int {
	bytes := 0
	for i, c := range list {
		for _, op := range c.Ops {
			if p, ok := op.(PutBundle); ok {
				bytes += p.Record.Size
			}
		}
		if i > 0 && (i >= batchCommits || bytes > batchBytes) {
			return i
		}
	}
	return len(list)
}

// write commits transactions together; those that fail do so alone.
func (s *Shell) write(list []queuedCommit, commitEach func(context.Context, [][]Op) []error) []CommitResult {
	results := make([]CommitResult, len(list))
	txns := make([][]Op, len(list)) // empty for what is not even tried
	for i := range list {
		results[i].Commit = list[i].Commit.Commit
		if results[i].Err = s.fill(list[i].Ops); results[i].Err == nil {
			txns[i] = list[i].Ops
		}
	}
	errs := commitEach(context.Background(), txns) // what was decided is written even while the node stops
	for i, err := range errs {
		if results[i].Err == nil {
			results[i].Err = err
		}
		if err != nil && !errors.Is(err, ErrStoreFull) {
			s.log.Error("store refused a transaction", "err", err)
		}
		s.written(list[i].Ops, results[i].Err)
	}
	return results
}

// fill puts payloads into operations and checks those that came in pieces.
func (s *Shell) fill(ops []Op) (err error) {
	for i, op := range ops {
		if t, ok := op.(SetTombstone); ok {
			if ops[i], err = s.age(t); err != nil {
				return err
			}
			continue
		}
		p, ok := op.(PutBundle)
		if !ok {
			continue
		}
		p.Payload = s.payloads.get(p.Token)
		if p.Check && sha256.Sum256(p.Payload) != p.Record.PayloadHash {
			return ErrVerify
		}
		ops[i] = p
	}
	return nil
}

func (s *Shell) written(ops []Op, err error) {
	for _, op := range ops {
		switch op := op.(type) {
		case PutBundle:
			if err == nil {
				s.cache.put(op.Record, op.Payload)
			}
			s.payloads.free(op.Token)
		case SetMeta:
			s.cache.update(op)
		case DeleteBundle:
			s.cache.drop(op.ID)
		}
	}
}

// judgeLoop asks the judge.
func (s *Shell) judgeLoop() {
	for {
		list := s.judges.take()
		if list == nil {
			return
		}
		for _, j := range list {
			if !s.post(Judged{j.Token, s.judgement(s.cfg.Judge.Judge(s.payloads.get(j.Token)))}) {
				return
			}
		}
	}
}

// judgement turns a date into a duration, if the clock can be trusted.
func (s *Shell) judgement(v Verdict) Judgement {
	j := Judgement{Code: v.Code, Key: v.Key, Number: v.Number, Urgent: v.Urgent}
	if c := s.cfg.Clock; c != nil && c.Trusted() && !v.NotAfter.IsZero() {
		j.Left = max(time.Second, v.NotAfter.Sub(c.Now()))
	}
	return j
}

// load reads a bundle, from the cache if it is there.
func (s *Shell) load(ctx context.Context, id bundle.ID) (Record, []byte, error) {
	if c, ok := s.cache.get(id); ok {
		return c.record, c.payload, nil
	}
	r, payload, err := s.cfg.Store.Load(ctx, id)
	if errors.Is(err, ErrDamaged) {
		s.log.Error("a stored bundle is damaged; neighbours are asked for it", "bundle", id, "err", err)
		s.post(Damaged{id})
	}
	return r, payload, err
}

// frame completes what the machine wants to be sent.
func (s *Shell) frame(ctx context.Context, l *shellLink, o Send) ([]byte, error) {
	if leaf, ok := o.Load.(step.LoadEarly); ok {
		var err error
		l.scratch, err = leaf.Source.AppendLeaf(append(l.scratch[:0], o.Head...), leaf.Leaf)
		return l.scratch, err
	}
	if leaf, ok := o.Load.(LoadLeaf); ok {
		if store, ok := s.cfg.Store.(LeafAppender); ok {
			return l.leafFrame(ctx, store, o.Head, leaf)
		}
	}
	read := Reader{
		Bundle:    func(id bundle.ID) (Record, []byte, error) { return s.load(ctx, id) },
		Tombstone: func(id bundle.ID) (Tombstone, error) { return s.cfg.Store.Tombstone(ctx, id) },
		Proof:     func(r blob.Root, g int) ([]byte, error) { return s.cfg.Store.ReadProof(ctx, r, g) },
		Leaf:      func(r blob.Root, i int) ([]byte, error) { return s.cfg.Store.ReadLeaf(ctx, r, i) },
	}
	f, err := Fill(o, read)
	if err != nil {
		return nil, fmt.Errorf("mesh: fill frame: %w", err)
	}
	return f, nil
}
