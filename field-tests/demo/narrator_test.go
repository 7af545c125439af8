package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestNarratorPrintsEventsOnlyIfVerbose(t *testing.T) {
	for verbose, want := range map[bool]string{false: "story\n", true: "event\nstory\n"} {
		var out strings.Builder
		n := &narrator{out: &out, verbose: verbose}
		fmt.Fprintln(n, "event")
		n.say("story")
		if got := out.String(); got != want {
			t.Errorf("verbose %t: got %q, want %q", verbose, got, want)
		}
	}
}

func TestNarratorKeepsTheLastEvents(t *testing.T) {
	var out strings.Builder
	n := &narrator{out: &out}
	for i := range 100 {
		fmt.Fprintln(n, "link", i)
	}
	n.printRecent()
	if got := out.String(); strings.Count(got, "link") != recentEvents || !strings.HasSuffix(got, "link 99\n") {
		t.Errorf("got %q, want the last %d events", got, recentEvents)
	}
}
