package week

import (
	"slices"
	"strings"
	"testing/synctest"
	"time"
)

const (
	// arrivalBound is how long anything may take once a way works.
	arrivalBound = 21 * time.Minute
	// flashBound is the same for FLASH, if it needs neither a packet radio nor a courier.
	flashBound = time.Minute
	// packetReceiptBound is how long a receipt may take on packet radios after its message arrived
	// late. To keep its share of airtime, a node pauses up to 15 minutes between rounds of receipts.
	packetReceiptBound = 16 * time.Minute
)

// uses tells whether any node is on a way.
func (m *model) uses(w way) bool {
	return slices.ContainsFunc(m.hosts, func(h *host) bool { return m.geo.accessOf(w, h) != absent })
}

// packetBacklog is for how much of a recent period the packet radios were busy, up to arrivalBound.
// After weeks apart, a backlog of mostly keys can take 25 minutes. A frame counts twice, since senders pause.
func (m *model) packetBacklog(period time.Duration) (busy time.Duration) {
	since := m.geo.packet.Now() - period
	for _, f := range m.geo.packet.Frames() {
		if f.Start >= since {
			busy += 2 * (f.End - f.Start)
		}
	}
	return min(busy, arrivalBound)
}

// archiveBound allows for the pause between a node's lists of what it has sent, which is longer on radios.
func (m *model) archiveBound() time.Duration {
	switch {
	case m.uses(byPacket):
		return arrivalBound + time.Hour
	case m.uses(byChannel):
		return arrivalBound + 30*time.Minute
	}
	return arrivalBound
}

// run plays a script. The invariants must then hold with the faults that last, with the ways
// mended, and with all nodes on one LAN, where everybody must still be able to write.
func (m *model) run(sc script) {
	m.now = 1
	m.meet()
	for i, h := range m.hosts {
		if i != archiver || slices.ContainsFunc(sc, step.needsRelay) {
			m.must(m.switchOn(h))
		}
	}
	for _, s := range sc {
		if s.op == "sheet" {
			m.printSheet(m.users[s.who])
		}
	}
	time.Sleep(5 * time.Second)
	for _, s := range sc {
		_ = m.step(s) // a refusal is an answer
		if len(m.violations) > 0 {
			return
		}
	}
	for _, stage := range []struct {
		name  string
		begin func()
	}{
		{"with faults", m.callEverybody},
		{"mended", m.mendAll},
		{"met", m.gather},
		{"afterwards", m.writeAgain},
	} {
		m.now++
		synctest.Wait()
		stage.begin()
		m.settle(stage.name)
		if len(m.violations) > 0 {
			return
		}
	}
}

func (m *model) step(s step) error {
	m.now++
	synctest.Wait()
	m.noteUnobserved()
	err := operations[s.op](m, m.users[s.who], s.arg)
	if checkOperations[s.op] == nil {
		m.changed = time.Now()
	}
	if err == nil {
		m.done[s.op]++
		m.trace("%d: %v (%d kB on links)", m.now, s, m.network.traffic()/1000)
	} else {
		m.trace("%d: %v is refused: %v", m.now, s, err)
	}
	m.pass(s.pause)
	if s.pause > 0 {
		m.watch()
	}
	return err
}

// callEverybody brings the phones back, and logs in all whose node runs.
func (m *model) callEverybody() {
	for _, h := range m.hosts {
		for _, u := range m.residents(h) {
			_ = m.comeBack(u, "") // login reports a lockout itself
		}
	}
}

// mendAll mends the ways and disks, and switches on the nodes that have run before.
func (m *model) mendAll() {
	m.mend()
	for _, h := range m.hosts {
		if h.started > 0 && !h.wrecked {
			m.must(m.switchOn(h))
		}
	}
}

// gather corrects the clocks and brings all nodes to one site.
func (m *model) gather() {
	for _, h := range m.hosts {
		if h.wrongClock && !h.wrecked {
			m.correctClock(h)
		}
	}
	m.meet()
	m.met = true
	m.callEverybody()
	time.Sleep(5 * time.Second)
}

// writeAgain has everybody who is entitled write, and both admins sign. While no day has passed,
// that is only needed from and to those who had a mishap.
func (m *model) writeAgain() {
	untouched := func(u *user) bool { return m.steady(u) && !u.wrongClock && m.done["skip"] == 0 }
	left := m.remaining()
	for i, u := range left {
		who, next := slices.Index(m.users, u), left[(i+1)%len(left)]
		if next == u || untouched(u) && untouched(next) {
			continue
		}
		m.must(m.step(step{op: "send", who: who, arg: next.name[:1]}))
		needed := i == 0 || !m.steady(u) || u.wrongClock || slices.ContainsFunc(left, m.missedRoom)
		if needed && u.view.hasMember(u) && len(u.view.room.Members) > 1 {
			m.must(m.step(step{op: "say", who: who, arg: "-"}))
		}
	}
	for who, u := range m.users[:admins] {
		if err := m.step(step{op: "ban", who: who, arg: "previews"}); err != nil {
			m.fail("locked out: admin %s cannot change the policy: %v", u.name, err)
		}
	}
}

// watch looks at all nodes at one moment.
func (m *model) watch() {
	synctest.Wait()
	for _, u := range m.users {
		m.look(u)
		m.lookAsVisitor(u)
	}
	m.checkClaims()
}

// checkOperations are the steps that demand something in the middle of a script.
var checkOperations = map[string]operation{
	"settle":   func(m *model, _ *user, _ string) error { m.settle("in the script"); return nil },
	"expect":   deadline("mail", (*model).lateMail),
	"urgent":   deadline("FLASH", (*model).lateFlash),
	"receipts": deadline("receipts", (*model).unconfirmed),
	"located":  (*model).checkLocated,
	"first":    (*model).checkFirstText,
}

// deadline makes a step whose argument is a tighter bound for an invariant, from the last step that
// changed anything. With "-", the invariant must hold now.
func deadline(what string, open func(*model) findings) operation {
	return func(m *model, _ *user, span string) (err error) {
		var bound time.Duration
		if span != "-" {
			bound, err = readSpan(span)
			m.must(err)
		}
		m.watch()
		m.await(what, m.changed, bound, open, func(time.Duration) time.Duration { return time.Second })
		return nil
	}
}

// settle waits, with the sites and faults as they are, until all has happened that can.
func (m *model) settle(stage string) {
	m.now++
	start := time.Now()
	wait := func(waited time.Duration) time.Duration {
		m.acceptExpiredResets()
		m.approve()
		return min(2*time.Second+waited/3, 2*time.Minute)
	}
	carry := func(waited time.Duration) time.Duration {
		m.tour()
		return wait(waited)
	}
	m.watch()
	m.await(stage+": FLASH", start, flashBound, (*model).lateFlash, wait)
	m.await(stage+": the time", start, time.Minute, (*model).unsharedTime, wait)
	m.await(stage+": mail", start, arrivalBound, (*model).unsettled, carry)
	m.await(stage+": receipts", start, max(arrivalBound, time.Since(start)+packetReceiptBound), (*model).unconfirmed, carry)
	m.await(stage+": the archive", start, m.archiveBound(), (*model).unarchived, carry)
}

// await fails unless open has no findings within a bound. Between two looks it calls meanwhile, which returns the pause.
func (m *model) await(what string, start time.Time, bound time.Duration, open func(*model) findings, meanwhile func(waited time.Duration) time.Duration) {
	for len(m.violations) == 0 {
		left, waited := open(m), time.Since(start)
		if len(left) == 0 {
			m.trace("%s settled after %v", what, waited.Round(time.Second))
			return
		}
		bound := bound
		if bound >= arrivalBound {
			bound += m.packetBacklog(waited)
		}
		if waited >= bound {
			for _, line := range left {
				m.fail("%s (%s, after %v)", line, what, bound)
			}
			m.tellStates(strings.Join(left, " "))
			return
		}
		time.Sleep(min(meanwhile(waited), bound-waited))
		m.watch()
	}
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
