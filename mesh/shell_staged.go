package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
)

// A stagingStore is a Store that separates applying a transaction from syncing it. A crash that
// loses a transaction loses all later ones too, including those of the store's other users.
type stagingStore interface {
	// StageEach is CommitEach without the wait for the disk.
	StageEach(ctx context.Context, txns [][]Op) []error
	// Require declares that somebody will rely on everything staged so far.
	Require()
	// Barrier returns a function that makes everything required so far durable.
	Barrier() func() error
}

// A queuedCommit is a transaction on its way to the store. One without operations only starts
// the sync of those before it.
type queuedCommit struct {
	Commit
	staged chan<- error // of the stagedCall that caused it, or nil
}

// A stagedCall is a request whose caller goes on as soon as its transaction is staged.
type stagedCall struct {
	request Input
	staged  chan error
}

func (*stagedCall) input() {}

// StageSubmit is Submit for a caller that writes to the same store, and wants all its writes to
// share one sync. It returns once the bundle is ordered before the caller's later writes. The
// caller must then call wait, which returns what Submit would. The bundle leaves the node only
// when everything that was required of the store before it is durable.
func (s *Shell) StageSubmit(ctx context.Context, b bundle.Bundle, o SubmitOptions) (wait func() error, err error) {
	input, err := s.submission(ctx, b, o)
	if err != nil {
		return nil, err
	}
	return s.stage(input)
}

// StagePurge is to Purge what StageSubmit is to Submit.
func (s *Shell) StagePurge(r bundle.PurgeRecord) (wait func() error, err error) {
	return s.stage(func(req uint64) Input { return PurgeAsked{Req: req, Record: r} })
}

// StageConsumed is to Consumed what StageSubmit is to Submit, except that it causes no sync. If
// a crash loses it, the bundles are announced again.
func (s *Shell) StageConsumed(ids []bundle.ID) (wait func() error, err error) {
	return s.stage(func(req uint64) Input { return ConsumedAsked{Req: req, IDs: ids} })
}

func (s *Shell) stage(input func(req uint64) Input) (wait func() error, err error) {
	req, answer := s.expectReply()
	c := &stagedCall{request: input(req), staged: make(chan error, 1)}
	wait = func() error {
		defer s.forgetReply(req)
		if len(answer) == 0 {
			s.startSync()
		}
		return s.awaitReply(context.Background(), answer)
	}
	s.post(c)
	select {
	case err = <-c.staged:
		if err == nil {
			return wait, nil
		}
		err = wait() // the machine undoes the request, and names the error
	case err = <-answer: // there was nothing to write, or the store does not stage
	case <-s.done:
		err = ErrClosed
	}
	s.forgetReply(req)
	return func() error { return nil }, err
}

// carryOutStaged is carryOut for the step that handled c.
func (s *Shell) carryOutStaged(c *stagedCall, outs []Output, alarm *time.Timer) {
	found := false
	for i, out := range outs {
		commit, ok := out.(Commit)
		if found || !ok || !c.caused(commit) {
			s.carryOut(outs[i:i+1], alarm)
			continue
		}
		found = true
		if _, ok := c.request.(ConsumedAsked); ok {
			commit.Lazy = true
		}
		s.commits.put(queuedCommit{commit, c.staged})
	}
}

// caused reports whether a transaction is the one that the call asked for.
func (c *stagedCall) caused(commit Commit) bool {
	for _, op := range commit.Ops {
		switch op := op.(type) {
		case PutBundle:
			in, ok := c.request.(Submitted)
			return ok && in.ID == op.Record.ID
		case PutTombstone:
			in, ok := c.request.(PurgeAsked)
			return ok && in.Record.ID() == op.Tombstone.ID
		case SetMeta:
			in, ok := c.request.(ConsumedAsked)
			return ok && op.Meta.Consumed && slices.Contains(in.IDs, op.ID)
		}
	}
	return false
}

// A stagedBatch holds the results that the machine gets once barrier has returned.
type stagedBatch struct {
	results []CommitResult
	barrier func() error
}

// commitStaged replaces commitLoop for a stagingStore. Staging goes on during a sync, so no
// transaction waits for more than the current sync and its own.
func (s *Shell) commitStaged(store stagingStore) {
	var batches queue[stagedBatch]
	batches.init()
	var syncing sync.WaitGroup
	syncing.Go(func() { s.syncLoop(&batches) })
	defer syncing.Wait()
	defer batches.close()
	arrivals := arrivalReserve{store: store}
	defer arrivals.release()

	var results []CommitResult
	for list := s.commits.take(); list != nil; list = s.commits.take() {
		for len(list) > 0 {
			some := list[:s.batch(list)]
			list = list[len(some):]
			results = append(results, s.stageBatch(store, &arrivals, some)...)
			// The callers of staged calls have more to write, and start the sync themselves.
			if len(results) >= batchCommits || slices.ContainsFunc(some, func(c queuedCommit) bool { return c.staged == nil }) {
				batches.put(stagedBatch{results, store.Barrier()})
				results = nil
			}
		}
	}
}

func (s *Shell) stageBatch(store stagingStore, arrivals *arrivalReserve, list []queuedCommit) []CommitResult {
	results := s.write(list, store.StageEach)
	for i, c := range list {
		if results[i].Err == nil && (!c.Lazy || arrivals.extend(c.Ops)) {
			store.Require()
		}
	}
	for i, c := range list {
		if c.staged != nil {
			c.staged <- results[i].Err
		}
	}
	return results
}

// syncLoop gives the machine its results, in order. A lazy transaction also waits for what was
// required before it: a live position must not leave before the reservation of its key is durable.
//
// If a sync finds the disk full, the transactions stay staged and a later sync stores them. The
// machine must not undo them, so their results wait for that sync.
func (s *Shell) syncLoop(batches *queue[stagedBatch]) {
	retry := time.AfterFunc(syncRetry, s.startSync)
	retry.Stop()
	defer retry.Stop()
	var results []CommitResult
	for list := batches.take(); list != nil; list = batches.take() {
		for _, b := range list {
			results = append(results, slices.DeleteFunc(b.results, func(r CommitResult) bool { return r.Commit == 0 })...)
			err := b.barrier()
			full := errors.Is(err, ErrStoreFull)
			s.stall.set(full)
			if full {
				retry.Reset(syncRetry)
				continue
			}
			for i := range results {
				results[i].Err = cmp.Or(results[i].Err, err)
			}
			s.post(Committed{results})
			results = nil
		}
	}
}

// startSync queues an empty transaction, which has the number 0.
func (s *Shell) startSync() { s.commits.put(queuedCommit{Commit: Commit{Lazy: true}}) }

// syncRetry is the pause after a sync that found the disk full.
const syncRetry = time.Second

var errUnsynced = fmt.Errorf("mesh: the change may take effect once space is freed: %w", ErrStoreFull)

// A syncStall is the time during which syncs find the disk full. Requests fail meanwhile, instead
// of waiting for space. The zero value is ready, and it is safe for concurrent use.
type syncStall struct {
	mu      sync.Mutex
	stalled bool
	signal  chan struct{}
}

// begun returns a channel that is closed when a stall has begun.
func (s *syncStall) begun() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.channel()
}

func (s *syncStall) channel() chan struct{} {
	if s.signal == nil {
		s.signal = make(chan struct{})
	}
	return s.signal
}

func (s *syncStall) set(stalled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case stalled == s.stalled:
	case stalled:
		close(s.channel())
	default:
		s.signal = nil
	}
	s.stalled = stalled
}
