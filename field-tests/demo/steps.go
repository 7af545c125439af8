package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"outrider/field-tests/scenario"
)

// A step of the tour shows one feature in a few seconds. After the first step, each finds the
// three nodes running and their users known to each other, with Alice logged in on Alpha and
// Carol on Charlie.
type step struct {
	title string
	// result is printed once play has succeeded. It claims only what play has checked.
	result string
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

// play runs all steps, and checks that every message was delivered.
func play(ctx context.Context, s *scenario.Story, out *narrator) error {
	for _, st := range steps {
		start := time.Now()
		s.Title(st.title)
		if err := st.play(ctx, s); err != nil {
			return fmt.Errorf("step %q: %w", st.title, err)
		}
		s.Took(st.title, time.Since(start))
		out.result(st)
	}
	return s.Whole()
}

// eventsFile, in the folder of the nodes, has every event of the tour.
const eventsFile = "events.log"

// tour plays the steps on three nodes of its own, because they cut links and kill nodes all the
// time. It stops those nodes before it returns.
func tour(ctx context.Context, o options, out *narrator) error {
	out.say("\nA scripted tour now runs on a separate network. It takes about two minutes.")
	trio, err := newTrio(ctx, o.dir, o.bin)
	if err != nil {
		return err
	}
	events, err := os.Create(filepath.Join(o.dir, eventsFile))
	if err != nil {
		return err
	}
	defer events.Close()
	start := time.Now()
	s := scenario.NewStory(ctx, trio, io.MultiWriter(out, events))
	defer func() { complain(s.Close()) }()
	s.WithBravo = !o.withoutBravo
	if err := prepare(ctx, s); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	err = play(limited, s, out)
	if err != nil && !o.verbose && ctx.Err() == nil {
		out.printRecent()
	}
	s.Summary(ctx)
	if !o.verbose {
		all := s.Total()
		out.say("\nsent %d, delivered %d, contents equal %d, %.1f s", all.Sent, all.Delivered, all.Equal, time.Since(start).Seconds())
	}
	return err
}

// newTrio creates a network of three nodes on loopback, with their data below dir.
func newTrio(ctx context.Context, dir, bin string) (*scenario.Trio, error) {
	newBox := func(name string) (*scenario.Box, error) { return scenario.NewBox(dir, name, bin, "127.0.0.1") }
	return scenario.NewTrio(ctx, newBox, scenario.People)
}
