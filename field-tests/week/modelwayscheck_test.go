package week

import (
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"outrider/node/api/wire"
)

const (
	// arrivalBound is how long anything may take once a way works. It is also the bound of converge.
	arrivalBound = 21 * time.Minute
	// flashBound is the same for FLASH, if it needs neither a packet radio nor a courier.
	flashBound = time.Minute
	// staleEstimate is how long a file's arrival may be predicted although none of it moves.
	staleEstimate = time.Minute
	// linkAllowance is the traffic that a script may cause on all links together, besides its files.
	linkAllowance = 4 << 20
)

// A load is what a path has to carry.
type load int

const (
	textLoad  load = iota
	flashLoad      // within flashBound
	fileLoad
)

// adjacent tells whether a load can cross directly between two nodes now.
func (m *model) adjacent(a, b *user, what load) bool {
	g := m.geo
	switch {
	case a.alive() == nil || b.alive() == nil || what == fileLoad && b.full():
		return false
	case a.side == b.side || g.joins(byLink, a, b) || g.joins(byChannel, a, b):
		return true
	}
	return g.joins(byCore, a, b) && !g.coreFull || g.joins(byUSB, a, b) && what != flashLoad || g.joins(byPacket, a, b) && what == textLoad
}

func (u *user) full() bool { return u.free.Load() >= 0 }

// reaches tells whether a working path exists.
func (m *model) reaches(from, to *user, what load) bool {
	found := []*user{from}
	for i := 0; i < len(found); i++ {
		for _, u := range m.users {
			if !slices.Contains(found, u) && m.adjacent(found[i], u, what) {
				found = append(found, u)
			}
		}
	}
	return slices.Contains(found, to)
}

// due tells whether a message must reach a user over the ways that work now. In a room,
// the user may also need its creator's node, to learn of the room.
func (m *model) due(l *mail, to *user, what load) bool {
	if l.large() {
		what = fileLoad
	}
	return !l.damaged[l.by] && to.token != "" && m.reaches(l.by, to, what) && (!l.inRoom || m.reaches(m.created.by, to, what) || to.view.hasMember(to))
}

// overdue lists what has not happened yet although a way works. With flashLoad, it looks at FLASH alone.
func (m *model) overdue(what load) (f findings) {
	reader := m.users[archiver]
	for _, l := range m.mail {
		if what == flashLoad && (l.last.Precedence != "flash" || l.large()) {
			continue
		}
		confirmed := true
		for _, u := range l.to {
			if !m.due(l, u, what) {
				confirmed = false
			} else if l.shown[u] == 0 {
				f.add("late: %s lacks %s, which its sender sees as %s", u.name, l.mark, l.last.State)
			}
		}
		if what == flashLoad {
			continue
		}
		if confirmed && !l.inRoom && l.shown[l.to[0]] > 0 && !isDelivered(l.last.State) {
			f.add("unconfirmed: %s has arrived, but its sender sees it as %s", l.mark, l.last.State)
		}
		if m.archived != nil && len(l.shown) > 0 && m.due(l, reader, what) && !m.archived[l.mark] {
			f.add("unarchived: %s was read and has no record", l.mark)
		}
		m.checkReason(&f, l)
	}
	if what != flashLoad && !slices.ContainsFunc(m.users, func(u *user) bool { return !m.reaches(m.users[0], u, what) }) {
		m.checkRoom(&f)
		m.checkNetwork(&f)
	}
	return f
}

func isDelivered(state string) bool { return state == "delivered" || state == "read" }

// explains tells whether `message why` gives a user one of these words or codes for a message.
func (m *model) explains(u *user, l *mail, causes ...string) bool {
	id := u.copies[l.mark].ID
	if id == "" || u.token == "" {
		return false
	}
	var why wire.Why
	u.get("/v1/messages/"+id+"/why", &why)
	said := append(why.Facts, why.Summary, why.Next, why.Todo, why.Message.Reason)
	for _, s := range why.FactsSaid {
		said = append(said, s.Code)
	}
	if why.NextSaid != nil {
		said = append(said, why.NextSaid.Code)
	}
	text := strings.Join(said, " ")
	return slices.ContainsFunc(causes, func(cause string) bool { return strings.Contains(text, cause) })
}

// The words by which `message why` names a cause.
var (
	noSpace = []string{"space"}
	damage  = []string{"damaged", "corrupt"}
)

// checkReason: both ends know why a file does not arrive.
func (m *model) checkReason(f *findings, l *mail) {
	for _, u := range l.to {
		if !l.large() || l.shown[u] > 0 || u.token == "" || !m.reaches(l.by, u, textLoad) {
			continue
		}
		var cause []string
		switch {
		case l.damaged[l.by] && m.reaches(l.by, u, fileLoad):
			cause = damage
		case l.damaged[l.by]:
		case u.full() && slices.ContainsFunc(m.users, func(o *user) bool { return m.reaches(l.by, o, fileLoad) && m.adjacent(u, o, fileLoad) }):
			cause = noSpace
		}
		for _, end := range []*user{l.by, u} {
			if cause != nil && !m.explains(end, l, cause...) {
				f.add("unexplained: %s lacks %s, and %s is not told %q", u.name, l.mark, end.name, cause[0])
			}
		}
	}
}

// checkClaims: no status says more than has happened. It holds at every moment.
func (m *model) checkClaims() {
	for _, l := range m.mail {
		var have int
		for _, u := range l.to {
			if l.shown[u] > 0 {
				have++
			}
		}
		if isDelivered(l.last.State) && have < len(l.to) {
			m.fail("overclaimed: %s is %s, but %d of %d recipients have it", l.mark, l.last.State, have, len(l.to))
		}
		for _, r := range l.last.Readers {
			if i := slices.IndexFunc(l.to, func(u *user) bool { return u.uid() == r.ID }); i >= 0 && isDelivered(r.State) && l.shown[l.to[i]] == 0 {
				m.fail("overclaimed: %s is %s for %s, who lacks it", l.mark, r.State, l.to[i].name)
			}
		}
		if l.last.State == "at-core" && m.geo.core == nil {
			m.fail("overclaimed: %s is at the core, and there is none", l.mark)
		}
		if l.large() && have < len(l.to) {
			m.checkFileClaims(l)
		}
	}
	m.checkTraffic()
}

// checkFileClaims: no cause is given that did not occur, and no estimate without progress.
func (m *model) checkFileClaims(l *mail) {
	ends := append([]*user{l.by}, l.to...)
	var arrived uint64
	for _, u := range l.to {
		if file := u.copies[l.mark].File; file != nil {
			arrived += file.Have
		}
	}
	if arrived != l.arrived || slices.ContainsFunc(ends, func(u *user) bool { return u.token == "" }) {
		l.arrived = arrived
		clear(l.promised)
	}
	for _, u := range ends {
		if !m.geo.everFull && m.explains(u, l, noSpace...) || !m.geo.corrupted && m.explains(u, l, damage...) {
			m.fail("false alarm: %s is told of a full disk or of damage to %s", u.name, l.mark)
		}
		switch since, promised := l.promised[u]; {
		case !m.explains(u, l, "if the link stays"):
			delete(l.promised, u)
		case !promised:
			l.promised[u] = time.Now()
		case time.Since(since) > staleEstimate:
			m.fail("overclaimed: %s is told when %s will arrive, but it does not move", u.name, l.mark)
		}
	}
}

// checkTraffic: no fault is retried without a bound.
func (m *model) checkTraffic() {
	limit := uint64(linkAllowance)
	for _, l := range m.mail {
		limit += 2 * uint64(len(m.users)*len(l.body))
	}
	if m.air.traffic() > limit {
		m.fail("flood: the links have carried over %d bytes", limit)
	}
}

// watch looks at all nodes at one moment.
func (m *model) watch() {
	synctest.Wait()
	for _, u := range m.users {
		m.look(u)
	}
	m.checkClaims()
}

// expect demands that everything with a working path has arrived by now.
func (m *model) expect() {
	m.watch()
	for _, u := range m.users {
		for _, l := range m.mail {
			if slices.Contains(l.to, u) && m.due(l, u, textLoad) && l.shown[u] == 0 {
				m.fail("late: %s lacks %s, which its sender sees as %s", u.name, l.mark, l.last.State)
			}
		}
	}
}

// settle waits, with the sites and faults as they are, until nothing is overdue.
func (m *model) settle(stage string) bool {
	m.now++
	start := time.Now()
	for _, bound := range []struct {
		what  load
		limit time.Duration
	}{{flashLoad, flashBound}, {textLoad, arrivalBound}} {
		for {
			m.watch()
			open, waited := m.overdue(bound.what), time.Since(start)
			if len(m.violations) > 0 {
				return false
			}
			if len(open) == 0 {
				m.say("%s: nothing is overdue after %v of %v", stage, waited.Round(time.Second), bound.limit)
				break
			}
			if waited >= bound.limit {
				for _, line := range open {
					m.fail("%s (%s, after %v)", line, stage, bound.limit)
				}
				return false
			}
			time.Sleep(min(5*time.Second+waited/2, 2*time.Minute, bound.limit-waited))
			if bound.what != flashLoad {
				m.tour()
			}
		}
	}
	return true
}

// settleApart checks the sites before they meet: first with the faults that last, then without.
func (m *model) settleApart() bool {
	for _, u := range m.users {
		m.must(m.login(u))
	}
	if len(m.violations) > 0 || !m.settle("with faults") {
		return false
	}
	m.mend()
	return m.settle("mended")
}
