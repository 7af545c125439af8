package mdns

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Constants of the protocol (RFC 6762, sections 8 and 9).
const (
	probes         = 3
	probePause     = 250 * time.Millisecond
	announcements  = 2
	announcePause  = time.Second
	deferTime      = time.Second // the loser of a tie probes again after this
	conflictsMost  = 15          // within conflictsTime; after that, each attempt waits conflictsPause
	conflictsTime  = 10 * time.Second
	conflictsPause = 5 * time.Second
)

// Our own limits.
const (
	tiesMost   = 3                // ties lost for one name before it counts as taken
	namesMost  = 20               // names tried, up to name-20, before the responder gives up
	silentTime = 10 * time.Minute // until it tries again after that
)

// An action is the kind of packet that a claim needs sent.
type action int

const (
	nothing action = iota
	probe
	announce
)

// A claim is the state machine that probes for a name and announces it. It reads no clock and does
// no I/O.
type claim struct {
	base string // without .local
	n    int    // 1 is the base itself, then base-2 and so on

	ours   bool        // probed, and nobody objected
	known  bool        // announced; stays set while the name is probed again
	sent   int         // probes sent, or announcements once the name is ours
	at     time.Time   // time of the next action; zero for none
	ties   int         // tie-breaks lost for the current name
	lost   []time.Time // conflicts of the last conflictsTime
	silent bool        // all names are taken
}

func newClaim(name string, now time.Time) *claim {
	c := &claim{base: strings.TrimSuffix(name, ".local"), n: 1}
	c.restart(now)
	return c
}

// name returns the full name that is being claimed, or "" if all are taken.
func (c *claim) name() string {
	switch {
	case c.silent:
		return ""
	case c.n == 1:
		return c.base + ".local"
	}
	return numbered(c.base, c.n) + ".local"
}

// Names returns every name that a Responder for name may end up with.
func Names(name string) []string {
	base := strings.TrimSuffix(name, ".local")
	out := []string{name}
	for n := 2; n <= namesMost; n++ {
		out = append(out, numbered(base, n)+".local")
	}
	return out
}

// numbered adds a number to a label, which has at most 63 bytes.
func numbered(base string, n int) string {
	suffix := fmt.Sprintf("-%d", n)
	return base[:min(len(base), 63-len(suffix))] + suffix
}

// restart begins probing for the name, as at the start or on a new interface. The first probe waits
// a random time, because machines start together when power returns.
func (c *claim) restart(now time.Time) {
	if c.silent {
		return
	}
	c.ours, c.sent = false, 0
	c.at = now.Add(time.Duration(rand.Int64N(int64(probePause))))
	if len(c.lost) >= conflictsMost {
		c.at = now.Add(conflictsPause)
	}
}

// again restarts the announcements of a name that is ours, after its addresses have changed.
func (c *claim) again(now time.Time) {
	if c.ours {
		c.sent, c.at = 0, now
	}
}

// due returns the action to perform now, and advances the state.
func (c *claim) due(now time.Time) action {
	if c.at.IsZero() || now.Before(c.at) {
		return nothing
	}
	switch {
	case c.silent: // a name may have become free
		c.silent = false
		c.n = 1
		c.lost = nil
		c.restart(now)
		return nothing
	case !c.ours && c.sent < probes:
		c.sent++
		c.at = now.Add(probePause)
		return probe
	case !c.ours:
		c.ours = true
		c.known = true
		c.sent = 0
		c.ties = 0
		fallthrough
	default:
		c.sent++
		c.at = now.Add(announcePause)
		if c.sent == announcements {
			c.at = time.Time{}
		}
		return announce
	}
}

// conflict records that another machine has the name. If the name was already ours, it is
// probed again; the other machine does the same, and the tie-break between the probes decides.
// Otherwise the claim moves to the next name.
func (c *claim) conflict(now time.Time) {
	switch {
	case c.silent || c.sent == 0 && !c.ours: // not probed yet: the first probe will be answered
		return
	case c.ours:
		c.note(now)
		c.restart(now)
		return
	}
	c.note(now)
	c.next(now)
}

// note records a conflict, and forgets those that are too old to count.
func (c *claim) note(now time.Time) {
	for len(c.lost) > 0 && (now.Sub(c.lost[0]) > conflictsTime || len(c.lost) >= conflictsMost) {
		c.lost = c.lost[1:]
	}
	c.lost = append(c.lost, now)
}

// next moves to the next name.
func (c *claim) next(now time.Time) {
	c.known = false
	c.n++
	if c.n > namesMost {
		c.silent = true
		c.ours = false
		c.at = now.Add(silentTime)
		return
	}
	c.ties = 0
	c.restart(now)
}

// tie records that another machine is probing for the name at the same time.
func (c *claim) tie(won bool, now time.Time) {
	if c.ours || c.silent || won || c.sent == 0 {
		return
	}
	c.ties++
	if c.ties >= tiesMost {
		c.note(now)
		c.next(now)
		return
	}
	c.sent, c.at = 0, now.Add(deferTime)
}
