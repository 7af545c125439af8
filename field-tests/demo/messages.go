package main

import (
	"context"

	"outrider/field-tests/scenario"
)

// messages is the first demo step. A text, a 5 MB file and a position go from Alpha to Charlie,
// and a reply comes back. Bravo relays them, connected to one node at a time, and is killed
// once.
func messages() step {
	return step{
		title: "Relay",
		result: "Alpha and Charlie never met. Bravo carried a text, a 5 MB file,\n" +
			"a position and a reply, and lost nothing when it was killed.",
		play: func(ctx context.Context, s *scenario.Story) error { return s.Play(ctx) },
	}
}
