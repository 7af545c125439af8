package week

import (
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"outrider/node/api/wire"
	"outrider/offline/compliance"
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
	case a.running() == nil || b.running() == nil || what == fileLoad && b.full():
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

// late lists the messages that have not arrived although a way works. With flashLoad, it looks at FLASH alone.
func (m *model) late(what load) (f findings) {
	for _, l := range m.mail {
		if what == flashLoad && (l.last.Precedence != "flash" || l.large()) {
			continue
		}
		for _, u := range l.to {
			if l.shown[u] == 0 && m.due(l, u, what) {
				f.add("late: %s lacks %s, which its sender sees as %s", u.name, l.mark, l.last.State)
			}
		}
	}
	return f
}

// overdue adds to the late messages their receipts, the reasons of those that wait, and what all nodes must agree on.
func (m *model) overdue() findings {
	f := m.late(textLoad)
	for _, l := range m.mail {
		if !l.inRoom && l.shown[l.to[0]] > 0 && m.due(l, l.to[0], textLoad) && !isDelivered(l.last.State) {
			f.add("unconfirmed: %s has arrived, but its sender sees it as %s", l.mark, l.last.State)
		}
		m.checkReason(&f, l)
	}
	m.checkBackhauls(&f)
	if !slices.ContainsFunc(m.users, func(u *user) bool { return !m.reaches(m.users[0], u, textLoad) }) {
		m.checkRoom(&f)
		m.checkNetwork(&f)
	}
	return f
}

// unarchived lists the messages that somebody has read and that can reach the archive, but have not.
func (m *model) unarchived() (f findings) {
	for _, l := range m.mail {
		if m.archived != nil && len(l.shown) > 0 && !m.archived[l.mark] && m.due(l, m.users[archiver], textLoad) {
			f.add("unarchived: %s was read and has no record", l.mark)
		}
	}
	return f
}

func isDelivered(state string) bool { return state == "delivered" || state == "read" }

// why is what `message why` tells a user. It is empty if they lack the message or are logged out.
func (m *model) why(u *user, l *mail) (why wire.Why) {
	if id := u.copies[l.mark].ID; id != "" && u.token != "" {
		u.get("/v1/messages/"+id+"/why", &why)
	}
	return why
}

// explains tells whether `message why` has one of these codes.
func (m *model) explains(u *user, l *mail, codes ...string) bool {
	why := m.why(u, l)
	said := append(why.FactsSaid, why.SummarySaid)
	if why.NextSaid != nil {
		said = append(said, *why.NextSaid)
	}
	return slices.ContainsFunc(said, func(s wire.Sentence) bool { return slices.Contains(codes, s.Code) })
}

// The codes by which `message why` names a cause.
var (
	noSpace = []string{"file_no_space"}
	damage  = []string{"file_damaged", "file_lost"}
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
			m.checkSpaceWarning(f, u)
		}
		for _, end := range []*user{l.by, u} {
			if cause != nil && !m.explains(end, l, cause...) {
				f.add("unexplained: %s lacks %s, and %s is not told %q", u.name, l.mark, end.name, cause[0])
			}
		}
	}
}

func (m *model) checkSpaceWarning(f *findings, u *user) {
	var status wire.Status
	m.must(u.operate("GET /v1/status", nil, &status))
	if !slices.ContainsFunc(status.Warnings, func(w wire.Warning) bool { return w.Code == wire.FilesWaitDisk }) {
		f.add("unexplained: the status of %s does not say that files wait for space", u.name)
	}
}

// checkBackhauls: each gateway knows whether it reaches the core.
func (m *model) checkBackhauls(f *findings) {
	for _, u := range m.users {
		a := m.geo.accessOf(byCore, u)
		if a == absent {
			continue
		}
		var status wire.Core
		m.must(u.operate("GET /v1/core", nil, &status))
		if want := a == working; status.Up != want {
			f.add("backhaul: %s says that the core is up: %v (%s), want %v", u.name, status.Up, status.Code, want)
		}
	}
}

// checkProofs: the archive names every node, and has all that one wrote in a period that is said to be complete.
func (m *model) checkProofs() {
	reader := m.users[archiver]
	if m.archived == nil || reader.token == "" {
		return
	}
	var book wire.Logbook
	reader.get("/v1/archive/logbook?network=1", &book)
	proofs := map[string]compliance.NodeProof{}
	for _, r := range m.records(book.Network) {
		if e := r.X().Event; e != nil && e.Kind == compliance.EventNode {
			proofs[e.Subject] = compliance.NodeProofOf(*e)
		}
	}
	for _, l := range m.mail {
		proof, named := proofs[l.by.id.String()]
		if !named {
			m.fail("overclaimed: the archive does not say how complete the messages of %s are", l.by.name)
		}
		sent := l.written.Unix()
		if !m.archived[l.mark] && !l.waited && slices.ContainsFunc(proof.Runs, func(r compliance.Run) bool { return r.From < sent && sent < r.Until }) {
			m.fail("overclaimed: the archive lacks %s, and calls that period complete", l.mark)
		}
	}
}

// checkClaims: no status says more than has happened. It holds at every moment.
func (m *model) checkClaims() {
	for _, l := range m.mail {
		var have int
		for _, u := range l.to {
			confirmed := isDelivered(l.last.State) || slices.ContainsFunc(l.last.Readers, func(r wire.Reader) bool { return r.ID == u.uid() && isDelivered(r.State) })
			switch {
			case l.shown[u] > 0:
				have++
			case confirmed && !l.damaged[u]:
				m.fail("overclaimed: %s is shown as delivered to %s, who lacks it", l.mark, u.name)
			}
		}
		if l.last.State == "at-core" && m.geo.core == nil {
			m.fail("overclaimed: %s is at the core, and there is none", l.mark)
		}
		if l.large() && have < len(l.to) {
			m.checkFileClaims(l)
		}
	}
	m.checkProofs()
	m.checkTraffic()
}

// checkFileClaims: no cause is given that did not occur, and no estimate without progress.
func (m *model) checkFileClaims(l *mail) {
	if l.last.State == "at-core" && m.explains(l.by, l, "file_unconfirmed") {
		m.fail("false alarm: %s is at the core, and is said to wait for a faster link", l.mark)
	}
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
		case !m.explains(u, l, "file_due"):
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
	if m.network.traffic() > limit {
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

// expect demands that every message with a working path has arrived by now.
func (m *model) expect() {
	m.watch()
	for _, line := range m.late(textLoad) {
		m.fail("%s", line)
	}
}

// settle waits, with the sites and faults as they are, until all has happened that can.
func (m *model) settle(stage string) bool {
	m.now++
	start := time.Now()
	within := func(bound time.Duration, what string, open func() findings) bool {
		for len(m.violations) == 0 {
			left, waited := open(), time.Since(start)
			if len(left) == 0 {
				m.trace("%s: %s settled after %v", stage, what, waited.Round(time.Second))
				return true
			}
			if waited >= bound {
				for _, line := range left {
					m.fail("%s (%s, after %v)", line, stage, bound)
				}
				m.tellStates(strings.Join(left, " "))
				break
			}
			time.Sleep(min(5*time.Second+waited/4, 2*time.Minute, bound-waited))
			if bound > flashBound {
				m.tour()
			}
			m.watch()
		}
		return false
	}
	m.watch()
	return within(flashBound, "FLASH", func() findings { return m.late(flashLoad) }) &&
		within(arrivalBound, "mail", m.overdue) && within(m.archiveBound(), "the archive", m.unarchived)
}

// tellStates prints what users are told of the messages that a failure names.
func (m *model) tellStates(failure string) {
	for _, l := range m.mail {
		for _, u := range m.users {
			if why := m.why(u, l); why.State != "" && strings.Contains(failure, l.mark) {
				m.trace("%s sees %s: %s %s %s", u.name, l.mark, why.Summary, strings.Join(why.Facts, " "), why.Next)
			}
		}
	}
	if m.archived != nil {
		m.trace("the archive waits for %d files", m.awaitedFiles)
	}
}

// archiveBound allows for the pause between a node's lists of what it has sent, which is longer on radios.
func (m *model) archiveBound() time.Duration {
	used := func(w way) bool {
		return slices.ContainsFunc(m.users, func(u *user) bool { return m.geo.accessOf(w, u) != absent })
	}
	switch {
	case used(byPacket):
		return arrivalBound + time.Hour
	case used(byChannel):
		return arrivalBound + 30*time.Minute
	}
	return arrivalBound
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
