package console

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"outrider/node/api/listen"
	"outrider/node/api/wire"
)

// Wrong guesses lock the admin page, never the command. An address locks itself out, and
// many together all other machines, so a stranger cannot keep the owner from the machine's own page.
const (
	lockAddress = 5
	lockAfar    = 25
	lockLasts   = time.Hour // after the last guess that was judged
)

var errLockedOut = refuse(http.StatusForbidden, "admin_locked", "the admin page is locked after too many failed logins",
	"it ends after an hour, with a backup code, or on the node with: outrider admin locks --end")

// locks has at most lockAfar addresses of other machines, since no more may guess.
type locks struct {
	mu   sync.Mutex
	from map[string]*guesser
}

type guesser struct {
	wrong int
	home  bool
	last  time.Time
}

// afar forgets what is old, and counts the wrong guesses of other machines.
func (l *locks) afar(now time.Time) (n int) {
	maps.DeleteFunc(l.from, func(_ string, g *guesser) bool { return now.Sub(g.last) >= lockLasts })
	for _, g := range l.from {
		if !g.home {
			n += g.wrong
		}
	}
	return n
}

// begin counts a guess before it is judged, so that many at once gain nothing. It reports
// whether the guess may be made. Who has the paper always may.
func (l *locks) begin(from string, home bool, now time.Time, paper bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.afar(now)
	g := cmp.Or(l.from[from], &guesser{home: home})
	if !paper && (g.wrong >= lockAddress || !home && all >= lockAfar) {
		return false
	}
	if l.from == nil {
		l.from = map[string]*guesser{}
	}
	g.wrong, g.last, l.from[from] = g.wrong+1, now, g
	return true
}

// finish takes a guess back that was not wrong, and with the right one all of its address.
func (l *locks) finish(from string, verdict listen.Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.from[from]; g != nil && verdict != listen.Wrong {
		if g.wrong--; g.wrong <= 0 || verdict == listen.Right {
			delete(l.from, from)
		}
	}
}

func (l *locks) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.from)
}

func (l *locks) list(now time.Time) wire.AdminLocks {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := wire.AdminLocks{Locks: []wire.AdminLock{}, Afar: l.afar(now) >= lockAfar}
	for _, from := range slices.Sorted(maps.Keys(l.from)) {
		g := l.from[from]
		out.Locks = append(out.Locks, wire.AdminLock{From: from, Attempts: g.wrong, Locked: g.wrong >= lockAddress || out.Afar && !g.home})
	}
	return out
}
