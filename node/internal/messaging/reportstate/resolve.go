package reportstate

import (
	"crypto/rand"
	"slices"
	"strings"

	"outrider/node/chat"
	"outrider/node/internal/base/reportstep"
)

// The values of wire.ReportRow.State.
const (
	Open      = "open"
	Taken     = reportstep.Taken
	Done      = reportstep.Done
	Cancelled = reportstep.Cancelled
	Expired   = "expired"  // nobody took it in time
	Replaced  = "replaced" // by a later report about the same CASEVAC marker
	Info      = "info"     // it asks nobody
)

// maxRepeated is how many steps a new one names although they are replaced already. It keeps them
// replaced at a node that lacks a step in between, or if that step is recalled.
const maxRepeated = 8

// A step is a reportstep.Step with the text that carries it.
type step struct {
	reportstep.Step
	chat.Message
}

// A log holds the steps of one report, the oldest first. Its state depends only on which steps it
// holds, not on their order or on any clock: it is a multi-value register.
type log []step

// split separates the steps that stand from those that another one replaces.
func (l log) split() (standing, replaced log) {
	named := map[string]bool{}
	for _, s := range l {
		for _, id := range s.After {
			named[id] = true
		}
	}
	for _, s := range l {
		if named[s.Step.ID] {
			replaced = append(replaced, s)
		} else {
			standing = append(standing, s)
		}
	}
	return standing, replaced
}

func (l log) only(kind string) log {
	return slices.DeleteFunc(slices.Clone(l), func(s step) bool { return s.Kind != kind })
}

// state returns Open, Taken, Done or Cancelled, and the steps that make it so. Several steps stand
// if their authors did not know of each other. All who took it are then its takers, and an end
// counts for them too. An end does not count against a reopening that its author had not seen.
func (l log) state() (string, log) {
	standing, _ := l.split()
	candidates := []string{Done, Cancelled, Taken}
	reopenings := standing.only(reportstep.Reopened)
	if len(reopenings) > 0 {
		candidates = []string{Taken}
	}
	for _, kind := range candidates {
		if steps := standing.only(kind); len(steps) > 0 {
			return kind, steps
		}
	}
	return Open, reopenings
}

// next returns a new step that replaces all in the log, except that a taker joins the current ones.
func (l log) next(kind string) reportstep.Step {
	standing, replaced := l.split()
	if state, _ := l.state(); kind == Taken && state == Taken {
		standing = slices.DeleteFunc(standing, func(s step) bool { return s.Kind == Taken })
	}
	s := reportstep.Step{Kind: kind, ID: l.unusedID()}
	for _, old := range slices.Concat(standing, replaced[max(0, len(replaced)-maxRepeated):]) {
		if len(s.After) < reportstep.MaxAfter && !slices.Contains(s.After, old.Step.ID) {
			s.After = append(s.After, old.Step.ID)
		}
	}
	return s
}

func (l log) unusedID() string {
	for {
		id := strings.ToLower(rand.Text()[:reportstep.IDLen])
		if !slices.ContainsFunc(l, func(s step) bool { return s.Step.ID == id || slices.Contains(s.After, id) }) {
			return id
		}
	}
}
