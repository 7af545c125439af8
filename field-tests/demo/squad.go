package main

import (
	"context"
	"flag"
	"os"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/scenario"
	"outrider/field-tests/week"
)

var squadWork = flag.Duration("squad", 10*time.Second, "how long the squad writes on its radio channel")

// squad: eight more nodes, in this process, share one emulated half-duplex channel.
func squad() step {
	return step{
		title: "Radio",
		result: "Eight nodes shared an emulated 64 kb/s channel with 10 % loss.\n" +
			"Every text reached everybody.",
		play: playSquad,
	}
}

func playSquad(ctx context.Context, s *scenario.Story) error {
	dir, err := os.MkdirTemp("", "outrider-squad-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	plan := exercise.Plan{
		Radio: exercise.Radio{Bps: 64_000, Loss: .1}, Nodes: 8, Seed: 1,
		Work: *squadWork, TextEvery: 2 * time.Second, Narrate: s.Say,
	}
	s.Say("squad", "enrols on a cable, and creates a room for all")
	nodes, err := week.NewSquad(ctx, dir, plan)
	if err != nil {
		return err
	}
	defer nodes.Close()
	res, err := exercise.Run(ctx, plan, nodes)
	if err != nil {
		return err
	}
	// A text counts as arrived only if its content is equal.
	sent, arrived := len(res.Text)+len(res.Flash), res.Text.Arrived()+res.Flash.Arrived()
	s.Count(scenario.Tally{Sent: sent, Delivered: arrived, Equal: arrived})
	return res.Check(100)
}
