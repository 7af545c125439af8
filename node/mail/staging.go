package mail

import (
	"context"
	"errors"
	"fmt"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/store"
)

// This file has the methods with which chat and the mesh agent write to the store's journal
// without waiting for the disk. See package node/chat/internal/commit.

func (s chatStore) Journaling() bool { return s.store.Journaling() }

func (s chatStore) Stage(ctx context.Context, ops ...chat.Op) error {
	return chatError(s.store.Stage(ctx, timelineOps(ops)...))
}

func (s chatStore) StageCall(write func() error) error {
	return chatError(s.store.StageCall(func() error {
		err := write()
		if errors.Is(err, chat.ErrFull) {
			return fmt.Errorf("%w: %v", store.ErrFull, err)
		}
		return err
	}))
}

func (s chatStore) AwaitRoom() { s.store.AwaitRoom() }

func (s chatStore) Require() { s.store.Require() }

func (s chatStore) Barrier() func() error {
	wait := s.store.Barrier()
	return func() error { return chatError(wait()) }
}

func (s agentStore) StageEach(ctx context.Context, txns [][]mesh.Op) []error {
	return agentErrors(s.store.StageEach(ctx, storeTxns(txns)))
}

func (s agentStore) Require() { s.store.Require() }

func (s agentStore) Barrier() func() error {
	wait := s.store.Barrier()
	return func() error { return agentError(wait()) }
}

// StageSubmit is Submit in the manner of [mesh.Shell.StageSubmit].
func (p *Post) StageSubmit(ctx context.Context, b bundle.Bundle, readers []identity.NodeID) (wait func() error, err error) {
	wait, err = p.d.Agent.StageSubmit(ctx, b, p.submitOptions(readers))
	if err != nil {
		return func() error { return nil }, p.submitted(err)
	}
	return p.thenWake(wait), nil
}

// StagePurge is Purge in the manner of [mesh.Shell.StagePurge].
func (p *Post) StagePurge(r bundle.PurgeRecord) (wait func() error, err error) {
	wait, err = p.d.Agent.StagePurge(r)
	return p.thenWake(wait), err
}

// StageConsumed is [mesh.Shell.StageConsumed].
func (p *Post) StageConsumed(ids []bundle.ID) (wait func() error, err error) {
	return p.d.Agent.StageConsumed(ids)
}

func (p *Post) thenWake(wait func() error) func() error {
	return func() error {
		defer p.d.Wake()
		return wait()
	}
}
