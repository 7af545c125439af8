package mesh

import (
	"context"
	"fmt"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/steer"
)

// Steer changes the transfer rule (schedule and pause) of a blob, which need not be known yet.
// It returns nil once the change is durable.
func (s *Shell) Steer(ctx context.Context, root blob.Root, c steer.Change) error {
	s.post(s.daytime())
	return s.call(ctx, func(req uint64) Input { return Steered{req, root, c} })
}

// Transfer returns the state of a blob's transfer on this node.
func (s *Shell) Transfer(root blob.Root) (t Transfer) {
	s.look(func(m *Machine, now Time) { t = TransferOf(m, now, root) })
	return t
}

func (s *Shell) wallTime() time.Time {
	if s.cfg.Clock != nil {
		return s.cfg.Clock.Now()
	}
	return time.Now()
}

// daytime returns the input that tells the state machine the current time for transfer schedules.
func (s *Shell) daytime() Daytime { return Daytime{steer.Minute(s.wallTime())} }

// toNextMinute is the time until a transfer schedule may next begin or end.
func (s *Shell) toNextMinute() time.Duration {
	return time.Duration(60-s.wallTime().Second()) * time.Second
}

// restoreRules loads the stored transfer rules into a new Machine. Rules that cannot be parsed
// are logged and dropped, so that messages still flow.
func (s *Shell) restoreRules(m *Machine) error {
	raw, err := s.cfg.Store.Value(SteeringKey)
	if err != nil {
		return fmt.Errorf("mesh: restore the rules of files: %w", err)
	}
	if book, err := steer.ParseBook(raw); err != nil {
		s.log.Error("transfer schedules and pauses were lost: set them again with outrider file schedule", "err", err)
	} else {
		m.Step(0, RestoredRules{book})
	}
	m.Step(0, s.daytime())
	return nil
}
