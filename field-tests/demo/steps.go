package main

import (
	"context"
	"fmt"
	"time"

	"outrider/field-tests/scenario"
)

// A step of the demo shows one feature in a few seconds. After the first step, each finds the
// three nodes running and their users known to each other, with Alice logged in on Alpha and
// Carol on Charlie.
type step struct {
	title string
	// prepare, unless nil, runs before any node starts. It appends settings and starts servers
	// that the nodes will use. Its context lasts until the demo ends.
	prepare func(ctx context.Context, s *scenario.Story) error
	// play runs the step and returns once all of its effects have been observed.
	play func(ctx context.Context, s *scenario.Story) error
}

// live is the location share, which continues during the steps between its two parts.
var live liveStep

// steps are played in this order; the first that fails ends the demonstration.
var steps = []step{
	messages(),
	takDevices(),
	live.begins(),
	stick(),
	throughCore(),
	live.ends(),
	rules(),
	compliance(),
	sealedCall(),
	group(),
	squad(),
}

// prepare lets all steps set up what they need.
func prepare(ctx context.Context, s *scenario.Story) error {
	for _, st := range steps {
		if st.prepare == nil {
			continue
		}
		if err := st.prepare(ctx, s); err != nil {
			return fmt.Errorf("prepare %s: %w", st.title, err)
		}
	}
	return nil
}

// play runs all steps, printing each title, and checks that every message was delivered.
func play(ctx context.Context, s *scenario.Story) error {
	for _, st := range steps {
		start := time.Now()
		s.Title(st.title)
		if err := st.play(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", st.title, err)
		}
		s.Took(st.title, time.Since(start))
	}
	return s.Whole()
}
