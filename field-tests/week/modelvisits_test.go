package week

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// This file has the people who carry their phone to another node. Their own node keeps its session
// meanwhile, and the other invariants go on applying to it.

const (
	visitLife = 7 * oneDay
	// firstTextBound is how long after a visitor's login their first text may arrive.
	firstTextBound = 15 * time.Second
)

// A visit is a person's device at another node.
type visit struct {
	*user             // at the visited node
	run     *nodeRun  // that has issued the token
	began   int       // the last login with the home node's consent
	beganAt time.Time // the same moment
	history []*mail   // what the home node had at that login
	copying bool      // the node says that the history is on its way
	copied  bool      // the node has said that the history is complete
}

// A visitorText is a text that was written at a visited node.
type visitorText struct {
	*mail
	from  *visit
	skips int // before it was written
}

// intact tells whether the visited node still has all that it stored during the visit.
func (v *visit) intact() bool { return v.rolledBackAt < v.began }

// visitNode moves a person's phone to another's node, and logs in there.
func (m *model) visitNode(u *user, other string) error {
	at := m.named(other).host
	if at == u.host || at == m.hosts[archiver] || !m.usable(at) || m.login(u) != nil {
		return errImpossible
	}
	m.endVisit(u)
	m.must(m.walkAway(u, ""))
	v := &visit{user: &user{host: at, name: u.name, account: u.account}, began: m.now, beganAt: time.Now(), run: at.running()}
	v.history = slices.DeleteFunc(slices.Clone(m.mail), func(l *mail) bool { return !u.view.has(l) })
	due := m.mayVisit(u, m.named(other))
	var s wire.Session
	if err := at.operate("POST /v1/linking/visit", wire.Login{User: u.fullName(), Password: userPassword}, &s); err != nil {
		if due {
			m.fail("locked out: %s cannot visit %s: %v", u.name, at.name, err)
		}
		return err
	}
	v.token, u.visit, u.visited = s.Token, v, append(u.visited, at)
	return nil
}

// mayVisit tells whether nothing can keep a person from visiting the node of another.
func (m *model) mayVisit(u, other *user) bool {
	allowed := m.visits && m.preset != identity.PresetOpsec
	rightClocks := !u.wrongClock && !other.wrongClock && !u.stops && !other.stops
	return allowed && rightClocks && m.steady(u) && m.steady(other) && !other.full() && !u.full() && m.created.heldBy(u) && m.links()[[2]*user{u, other}]
}

// endVisit logs a person out at the node that they visit, if there is one.
func (m *model) endVisit(u *user) {
	if m.lookAsVisitor(u); u.visiting() {
		m.must(u.visit.ask("DELETE /v1/session", nil, nil))
	}
	if u.visit != nil {
		u.visit.token = ""
	}
	u.visit = nil
}

func (u *user) visiting() bool { return u.visit != nil && u.visit.token != "" }

// resumeVisit logs a visitor in again after a restart of the node. That works for a week, and no longer.
func (m *model) resumeVisit(u *user) {
	v := u.visit
	var s wire.Session
	err := v.operate("POST /v1/session", wire.Login{User: u.uid(), Password: userPassword}, &s)
	v.token, v.run = s.Token, v.running()
	switch age := time.Since(v.beganAt); {
	case !m.downtimeCounts():
	case err == nil && age > visitLife+time.Hour:
		m.fail("overstayed: %s logs in at %s after %v", u.name, v.host.name, age)
	case err != nil && age < visitLife-time.Hour && v.intact() && m.steady(u):
		m.fail("locked out: %s cannot log in at %s after %v: %v", u.name, v.host.name, age, err)
	}
}

// lookAsVisitor reads what the visited node has for a person, and their phone fetches the texts.
func (m *model) lookAsVisitor(u *user) {
	v := u.visit
	if v == nil {
		return
	}
	if v.running() == nil || v.belowFloor() {
		v.token, v.run = "", nil
		return
	}
	if v.run != v.running() {
		m.resumeVisit(u)
	}
	if v.token == "" {
		return
	}
	var status wire.LinkStatus
	if err := v.ask("GET /v1/linking", nil, &status); err != nil {
		if m.steady(u) && m.downtimeCounts() {
			m.fail("locked out: the visit of %s has ended: %v", u.name, err)
		}
		v.token = ""
		return
	}
	v.copying = status.Incoming == wire.LinkCopying
	v.copied = v.copied || status.Incoming == wire.LinkDone
	v.view = view{messages: map[string]wire.Message{}}
	for _, shown := range v.allMessages() {
		m.seeAsVisitor(u, shown)
	}
}

func (m *model) seeAsVisitor(u *user, shown wire.Message) {
	v, mark := u.visit, markOf(shown)
	i := slices.IndexFunc(m.mail, func(l *mail) bool { return l.mark == mark })
	if i < 0 || m.mail[i].by == u {
		return
	}
	l := m.mail[i]
	if v.view.has(l) {
		m.fail("duplicate: %s has %s twice at %s", u.name, mark, v.host.name)
	}
	if !slices.Contains(l.to, u) {
		m.fail("disclosed: %s reads %s at %s, which is not addressed to them", u.name, mark, v.host.name)
	}
	v.view.messages[mark] = shown
	l.stored[u] = cmp.Or(l.stored[u], m.now)
	if l.isFile || l.burns { // a phone stores neither
		return
	}
	l.shown[u] = cmp.Or(l.shown[u], m.now)
	if shown.FetchID != "" && u.revocation == nil {
		m.must(v.ask("POST /v1/fetched", wire.Fetched{IDs: []string{shown.FetchID}}, nil))
	}
}

// writeAsVisitor writes from the visited node to one person, or with "-" to the room.
func (m *model) writeAsVisitor(u *user, to string) error {
	if m.lookAsVisitor(u); !u.visiting() {
		return errImpossible
	}
	v, reader := u.visit, m.named(to)
	l := newMail(fmt.Sprintf("visitor-%c%d", u.name[0], m.now), mailKind{})
	draft := wire.Draft{In: m.room}
	if l.inRoom = reader == nil; !l.inRoom {
		draft = wire.Draft{To: reader.uid()}
	} else if m.lookAtRoom(v.user); !v.view.hasMember(u) {
		return errImpossible
	}
	if err := v.ask("POST /v1/messages", wire.NewText{Draft: draft, Text: l.mark}, &l.last); err != nil {
		if m.steady(u) && !v.full() && !v.wrongClock && (l.inRoom || reader.revocation == nil) {
			m.fail("locked out: %s cannot write at %s: %v", u.name, v.host.name, err)
		}
		return err
	}
	l.fact = &fact{by: u, at: m.now}
	for _, o := range m.writers {
		if o == u || o == reader || l.inRoom && v.view.hasMember(o) {
			l.to = append(l.to, o)
		}
	}
	m.visitorTexts = append(m.visitorTexts, visitorText{l, v, m.done["skip"]})
	return nil
}

// checkFirstText: a visitor's first text is at its reader's node within firstTextBound of the login.
func (m *model) checkFirstText(u *user, to string) error {
	if err := m.writeAsVisitor(u, to); err != nil {
		m.must(err)
		return err
	}
	mark := m.visitorTexts[len(m.visitorTexts)-1].mark
	late := func(*model) (f findings) {
		if !slices.Contains(m.named(to).view.others, mark) {
			f.add("late: %s lacks %s", m.named(to).name, mark)
		}
		return f
	}
	m.trace("%s writes %v after the login", u.name, time.Since(u.visit.beganAt))
	m.await("the first text", u.visit.beganAt, firstTextBound, late, func(time.Duration) time.Duration { return time.Second / 4 })
	return nil
}

// checkVisitorClaims: a visitor's text is shown once, and only to its readers and at its author's own node.
func (m *model) checkVisitorClaims() {
	for _, l := range m.visitorTexts {
		for _, u := range m.writers {
			first := slices.Index(u.view.others, l.mark)
			if first >= 0 && slices.Contains(u.view.others[first+1:], l.mark) {
				m.fail("duplicate: %s has %s twice", u.name, l.mark)
			}
			if first >= 0 && !slices.Contains(l.to, u) {
				m.fail("disclosed: %s reads %s, which is not addressed to them", u.name, l.mark)
			}
		}
	}
}

// checkVisitors: a visitor has their earlier texts, and those that were written since.
func (m *model) checkVisitors(f *findings) {
	for _, u := range m.remaining() {
		if !u.visiting() || !u.visit.intact() || !m.steady(u) {
			continue
		}
		v := u.visit
		if m.lookAtRoom(v.user); m.created.heldBy(u) && u.view.hasMember(u) && !v.view.hasMember(u) && v.copied && m.united() {
			f.add("late: %s lacks the room at %s", u.name, v.host.name)
		}
		if v.copying && m.inTouch(u, v.user, flashLoad) {
			f.add("late: the history of %s is still being copied to %s", u.name, v.host.name)
		}
		for _, l := range m.mail {
			if l.isFile || l.burns || l.over() || l.erased[u] > 0 || !m.entitled(l, u) || !m.steady(l.by) || v.view.has(l) {
				continue
			}
			inTouch := m.inTouch(l.by, v.user, textLoad) && m.inTouch(u, v.user, textLoad) && (!l.inRoom || m.united())
			if v.copied && slices.Contains(v.history, l) || l.at > v.began && inTouch {
				f.add("late: %s lacks %s at %s", u.name, l.mark, v.host.name)
			}
		}
	}
}

// owedVisitorTexts are those that their node still has, and can still send in time.
func (m *model) owedVisitorTexts() []visitorText {
	return slices.DeleteFunc(slices.Clone(m.visitorTexts), func(l visitorText) bool {
		return !l.from.intact() || !m.steady(l.by) || l.skips != m.done["skip"]
	})
}

// checkVisitorTexts: what a visitor has written reaches its readers and their own node.
func (m *model) checkVisitorTexts(f *findings) {
	for _, l := range m.owedVisitorTexts() {
		for _, u := range l.to {
			inTouch := m.inTouch(l.from.user, u, textLoad) && m.inTouch(l.by, u, textLoad) && (!l.inRoom || m.united())
			if inTouch && m.steady(u) && !slices.Contains(u.view.others, l.mark) {
				f.add("late: %s lacks %s", u.name, l.mark)
			}
		}
	}
}

// checkVisitorRecords: it reaches the archive too.
func (m *model) checkVisitorRecords(f *findings, reader *user) {
	for _, l := range m.owedVisitorTexts() {
		if len(reader.restores) == 0 && m.inTouch(l.from.user, reader, textLoad) && !m.archived[l.mark] {
			f.add("unarchived: %s has no record", l.mark)
		}
	}
}

// visit takes a person to another node. They may stay for longer than a visit lasts, or than its keys are kept.
func (d *draft) visit() {
	who := d.writer()
	peer, at := d.other(who), d.other(who)
	for homeNode[at] == homeNode[who] {
		at = d.other(who)
	}
	stay := func() {
		d.add("visit", who, letter(at), d.pause())
		d.write(peer, who)
		d.add("visitor", who, oneOf(d.Rand, letter(peer), "-"), d.pause())
	}
	d.write(peer, who)
	stay()
	d.meanwhile()
	if d.chance(2) {
		d.add("settle", 0, "-", 0)
		d.skip(oneOf(d.Rand, 12*time.Hour, 3*oneDay, 8*oneDay, 45*oneDay))
		stay()
	}
	d.add("settle", 0, "-", 0)
	d.add("back", who, "-", 0)
}
