package commit

import (
	"context"
	"sync"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A stagingAgent is a chat.Agent that writes to the same journal as chat. Its calls return when
// they are staged; see mesh.Shell.StageSubmit.
type stagingAgent interface {
	StageSubmit(ctx context.Context, b bundle.Bundle, readers []identity.NodeID) (wait func() error, err error)
	StagePurge(r bundle.PurgeRecord) (wait func() error, err error)
	StageConsumed(ids []bundle.ID) (wait func() error, err error)
}

// stagingAgent returns nil unless calls are to be staged.
func (w *Writer) stagingAgent() stagingAgent {
	if w.store == nil {
		return nil
	}
	agent, _ := w.cfg.Agent.(stagingAgent)
	return agent
}

func (w *Writer) await(wait func() error, err error) error {
	if err == nil {
		w.section.waits = append(w.section.waits, wait)
	}
	return err
}

// Submit is chat.Agent.Submit, and is complete when the section ends.
func (w *Writer) Submit(ctx context.Context, b bundle.Bundle, readers []identity.NodeID) error {
	if err := w.behind(); err != nil {
		return err
	}
	if agent := w.stagingAgent(); agent != nil {
		return w.await(agent.StageSubmit(ctx, b, readers))
	}
	return w.cfg.Agent.Submit(ctx, b, readers)
}

// Purge is chat.Agent.Purge, and is complete when the section ends.
func (w *Writer) Purge(ctx context.Context, r bundle.PurgeRecord) error {
	return w.PurgeEach(ctx, []bundle.PurgeRecord{r})[0]
}

// PurgeEach is Purge for several records, which share one sync.
func (w *Writer) PurgeEach(ctx context.Context, records []bundle.PurgeRecord) []error {
	errs := make([]error, len(records))
	agent := w.stagingAgent()
	var unstaged sync.WaitGroup
	for i, r := range records {
		if agent != nil {
			errs[i] = w.await(agent.StagePurge(r))
		} else {
			unstaged.Go(func() { errs[i] = w.cfg.Agent.Purge(ctx, r) })
		}
	}
	unstaged.Wait()
	return errs
}

// Consumed is chat.Agent.Consumed. It is as durable as the section's other writes.
func (w *Writer) Consumed(ctx context.Context, ids []bundle.ID) error {
	if len(ids) == 0 {
		return nil
	}
	if err := w.behind(); err != nil {
		return err
	}
	if agent := w.stagingAgent(); agent != nil {
		return w.await(agent.StageConsumed(ids))
	}
	return w.cfg.Agent.Consumed(ctx, ids)
}
