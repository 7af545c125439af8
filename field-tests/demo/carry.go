package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"outrider/field-tests/scenario"
)

const stickText = "No radio here. This came in somebody's pocket."

// stick is the demo step for delivery by USB drive while no link is up. A directory that stands
// in for the drive carries a message from Alpha to Charlie, and the receipt back.
func stick() step {
	return step{
		title:  "USB drive",
		result: "With all links cut, a drive carried a text and its receipt.",
		play:   playStick,
	}
}

func playStick(ctx context.Context, s *scenario.Story) error {
	if err := s.Hears(ctx, ""); err != nil {
		return err
	}
	folder := filepath.Join(filepath.Dir(s.Alpha.Dir), "stick")
	if err := os.MkdirAll(folder, 0o750); err != nil {
		return err
	}
	s.Count(scenario.Tally{Sent: 1})
	sent, err := s.Alpha.API.Send(ctx, s.People[2], stickText)
	if err != nil {
		return err
	}
	for _, b := range []*scenario.Box{s.Alpha, s.Charlie} {
		if err := carry(ctx, s, b, folder); err != nil {
			return err
		}
	}
	err = scenario.Poll(ctx, "the message from the stick", func() (bool, error) {
		inbox, err := s.Charlie.API.Inbox(ctx)
		for _, m := range inbox {
			if m.From.Name == s.People[0] && m.Words() == stickText {
				return true, nil
			}
		}
		return false, err
	})
	if err != nil {
		return err
	}
	s.Count(scenario.Tally{Delivered: 1, Equal: 1})
	// Usually Charlie has already written its receipt during the same sync.
	for _, b := range []*scenario.Box{s.Alpha, s.Charlie, s.Alpha} {
		if err := carry(ctx, s, b, folder); err != nil {
			return err
		}
		if m, err := s.Alpha.API.Message(ctx, sent.ID); err != nil || m.State == "delivered" {
			return err
		}
	}
	return errors.New("the receipt did not come by the stick")
}

// carry syncs a node with the drive's directory and prints the counts.
func carry(ctx context.Context, s *scenario.Story, b *scenario.Box, folder string) error {
	out, err := b.CLI(ctx, "", "--json", "carry", folder)
	if err != nil {
		return err
	}
	var c struct {
		Took     uint64 `json:"took"`
		Gave     uint64 `json:"gave"`
		Held     int    `json:"held"`
		Complete bool   `json:"complete"`
	}
	if err := json.Unmarshal([]byte(out), &c); err != nil {
		return fmt.Errorf("carry printed %q: %w", out, err)
	}
	s.Say(b.Name, "stick: took %d, gave %d, %d are on it now", c.Took, c.Gave, c.Held)
	if !c.Complete {
		return fmt.Errorf("the stick was not read to its end at %s", b.Name)
	}
	return nil
}
