// Package tell formats the node list and update progress for a terminal. Start with [Nodes] and
// [Progress]. Much of the text comes from remote nodes, so the caller must sanitise it.
package tell

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/fleet/note"
)

var states = map[string]string{
	"sent": "on its way", note.Waiting: "rollout not started", note.Ready: "waits for its turn", note.Trying: "on trial",
	note.Done: "done", note.Back: "went back", note.Refused: "refused",
}

var reasons = map[string]string{
	note.CannotStart:  "it could not start",
	note.Crashed:      "it crashed",
	note.Silent:       "it did not answer",
	note.NoContact:    "no neighbour answered its test message",
	note.CannotStore:  "it could not store messages",
	note.FailedStarts: "it failed to start three times in a row",
	note.Undone:       "an admin undid the update",
	note.Installed:    "this version is the installed one",
	note.WrongVersion: "the program is of another version than the package says",
	note.Interrupted:  "the machine went down three times during the trial",
	note.Damaged:      "the program is not the one that was signed",
	note.NoProgram:    "the package has no program for its architecture",
	note.NoRoom:       "its disk has no space for the program",
	note.NotNewer:     "it runs a later version",
	note.BadSettings:  "they do not fit the rest of its settings",
}

var updateStates = map[string]string{
	"waiting":    "rollout not started: outrider update start",
	"running":    "goes node by node",
	"halted":     "halted, since a node rolled back; outrider update start tries again",
	"stopped":    "stopped by an admin",
	"undoing":    "rollback sent; not all nodes have gone back",
	"undone":     "rolled back; no node is known to run it",
	"unapproved": "needs a second signature: outrider update approve",
	"done":       "all nodes have it",
}

func progress(p *wire.Progress) string {
	text := cmp.Or(states[p.State], p.State)
	if p.Why != "" {
		text += ": " + cmp.Or(reasons[p.Why], p.Why)
	}
	return text
}

func span(d time.Duration) string {
	d = d.Abs()
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}

func seen(n wire.ListedNode, now time.Time) string {
	switch {
	case n.Self:
		return "this node"
	case n.LastSeen.IsZero():
		return "never"
	case now.Sub(n.LastSeen.Time) < 5*time.Second:
		return "now"
	}
	return span(now.Sub(n.LastSeen.Time)) + " ago"
}

func size(n uint64) string {
	if n >= 10e9 {
		return fmt.Sprintf("%d GB", n/1e9)
	}
	return fmt.Sprintf("%d MB", n/1e6)
}

// clock describes a node's clock. It ignores offsets small enough to come from the report's
// time in transit.
func clock(r *wire.NodeReport) string {
	switch off := time.Duration(r.ClockAheadS) * time.Second; {
	case off > 2*time.Minute:
		return span(off) + " ahead"
	case off < -2*time.Minute:
		return span(off) + " behind"
	case r.Clock == "none":
		return "unproven"
	}
	return "right"
}

func power(r *wire.NodeReport) string {
	if r.BatteryPercent != nil {
		return fmt.Sprintf("%s %d %%", r.Power, *r.BatteryPercent)
	}
	return r.Power
}

func ends(n wire.ListedNode) string {
	if n.Ended {
		return "ended"
	}
	return n.Ends.Format(time.DateOnly)
}

// Nodes returns the headings and rows of the node list.
func Nodes(all wire.Nodes, now time.Time) (head []string, rows [][]string) {
	for _, n := range all.Nodes {
		row := []string{n.Name, fmt.Sprintf("%.8s", n.ID), seen(n, now), "-", "-", "-", "-", ends(n), ""}
		notes := []string{"no report"}
		if r := n.Report; r != nil {
			copy(row[3:], []string{r.Version, size(r.FreeBytes), clock(r), power(r)})
			notes = nil
			if now.Sub(r.At.Time) > time.Hour {
				notes = append(notes, "as of "+span(now.Sub(r.At.Time))+" ago")
			}
			for _, f := range r.Findings {
				notes = append(notes, f.ID)
			}
		}
		if n.Settings != nil && n.Settings.State != note.Done {
			notes = append(notes, "settings "+progress(n.Settings))
		}
		row[8] = strings.Join(notes, ", ")
		rows = append(rows, row)
	}
	return []string{"NAME", "ID", "SEEN", "VERSION", "FREE", "CLOCK", "POWER", "CERTIFICATE", "NOTES"}, rows
}

// Node returns the lines that describe one node in full.
func Node(n wire.ListedNode, now time.Time) (lines []string) {
	say := func(what, text string) { lines = append(lines, fmt.Sprintf("%-12s %s", what, text)) }
	say("name", n.Name)
	say("id", n.ID)
	say("seen", seen(n, now))
	say("certificate", ends(n))
	if n.Settings != nil {
		say("settings", progress(n.Settings))
	}
	if n.Update != nil {
		say("update", progress(n.Update))
	}
	r := n.Report
	if r == nil {
		say("report", "none yet: outrider node ask")
		return lines
	}
	say("report", span(now.Sub(r.At.Time))+" old")
	say("version", fmt.Sprintf("%s (%s), up for %s", r.Version, r.Arch, span(time.Duration(r.UptimeS)*time.Second)))
	say("disk", fmt.Sprintf("%s free, the store is %d %% full", size(r.FreeBytes), r.StorePercent))
	say("clock", clock(r))
	say("power", power(r))
	for _, key := range slices.Sorted(maps.Keys(r.Pushed)) {
		say("pushed", key+" = "+r.Pushed[key])
	}
	for _, f := range r.Findings {
		say(f.Severity, strings.TrimSpace(f.Sentence+" ("+f.ID+")"))
		if f.Cure != "" {
			say("  fix", f.Cure)
		}
	}
	return lines
}

// Program describes a program in one line.
func Program(p wire.Program) string {
	if p.Held {
		return fmt.Sprintf("%-6s %s  %s, sent whole only if a node needs it", p.Arch, p.SHA256, size(uint64(p.Size)))
	}
	return fmt.Sprintf("%-6s %s  %s, %s compressed", p.Arch, p.SHA256, size(uint64(p.Size)), size(uint64(p.Packed)))
}

// Update describes a package.
func Update(u *wire.Update) []string {
	if u == nil {
		return []string{"no package is known here; an admin adds one with: outrider update add"}
	}
	lines := []string{fmt.Sprintf("version %s: %s", u.Version, cmp.Or(updateStates[u.State], u.State))}
	for _, p := range u.Programs {
		lines = append(lines, "  "+Program(p))
	}
	for _, d := range u.Deltas {
		lines = append(lines, fmt.Sprintf("  %-6s delta from %s, %d kB", d.Arch, d.From, (d.Packed+999)/1000))
	}
	return lines
}

// Progress returns the headings and rows of the table of each node's update progress.
func Progress(all wire.Nodes, now time.Time) (head []string, rows [][]string) {
	for _, n := range all.Nodes {
		version := "-"
		if n.Report != nil {
			version = n.Report.Version
		}
		rows = append(rows, []string{n.Name, seen(n, now), version, progress(n.Update)})
	}
	return []string{"NAME", "SEEN", "VERSION", "UPDATE"}, rows
}

// Keys formats the keys of settings, four to a line.
func Keys(keys []string) string {
	var lines []string
	for part := range slices.Chunk(keys, 4) {
		lines = append(lines, "  "+strings.Join(part, ", "))
	}
	return strings.Join(lines, ",\n")
}
