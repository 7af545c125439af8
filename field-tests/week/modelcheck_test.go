package week

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/offline/compliance"
)

// This file has the invariants that must hold within a bound once a way works.

// findings are violations. Each begins with the name of its invariant.
type findings []string

func (f *findings) add(format string, args ...any) { *f = append(*f, fmt.Sprintf(format, args...)) }

// remaining are the users who are still in the network.
func (m *model) remaining() []*user {
	return slices.DeleteFunc(slices.Clone(m.writers), func(u *user) bool { return u.lost || u.view.revoked })
}

// unsettled lists what can happen over the ways that work now, and has not.
func (m *model) unsettled() findings {
	f := m.lateMail()
	if !m.uses(byPacket) { // there, receipts have packetReceiptBound
		f = append(f, m.unconfirmed()...)
	}
	for _, l := range m.mail {
		m.checkReason(&f, l)
		m.checkRecall(&f, l)
		if m.met { // only then is it known which removals are firm
			m.checkSecrecy(&f, l)
		}
	}
	m.checkVisitors(&f)
	m.checkVisitorTexts(&f)
	m.checkBackhauls(&f)
	if m.united() {
		m.checkRoom(&f)
		m.checkNetwork(&f)
	}
	return f
}

func (m *model) lateMail() (f findings) {
	unsent := map[int]int{}
	for _, u := range m.users {
		maps.Copy(unsent, u.unsent)
	}
	for _, l := range m.mail {
		m.checkDelivery(&f, l, textLoad, unsent)
	}
	return f
}

// lateFlash lists the FLASH messages that need nothing but a fast way. In a room, one can also wait
// for other members: to answer a restored sender, or to give the room to a reader's new device.
func (m *model) lateFlash() (f findings) {
	unsteady := func(u *user) bool { return !m.steady(u) }
	for _, l := range m.mail {
		needsMembers := l.inRoom && (unsteady(l.by) || slices.ContainsFunc(l.to, unsteady))
		if l.last.Precedence == "flash" && l.repeatable() && !needsMembers {
			m.checkDelivery(&f, l, flashLoad, nil)
		}
	}
	return f
}

// entitled tells whether a message is addressed to a person who has not lost the right to it.
func (m *model) entitled(l *mail, u *user) bool {
	if !l.inRoom {
		return slices.Contains(l.to, u)
	}
	member := u.view.hasMember(u) || m.steady(u) && m.steady(m.created.by)
	return slices.Contains(l.to, u) && member && !m.everRemoved(u) && u.revocation == nil
}

// unconfirmed lists the messages that a reader has, and whose sender is not told so.
func (m *model) unconfirmed() (f findings) {
	for _, l := range m.mail {
		if !l.repeatable() || l.inRoom && m.everRemoved(l.by) {
			continue
		}
		for _, u := range l.to {
			owed := u.view.has(l) && u.revocation == nil && !u.lost && m.entitled(l, u) && m.due(l, u, textLoad)
			if state := l.statusOf(u).State; owed && !isDelivered(state) && !m.reported(l, u) {
				f.add("unconfirmed: %s has %s, but its sender sees %q", u.name, l.mark, state)
			}
		}
	}
	return f
}

// checkRecall: a recalled message vanishes for its readers.
func (m *model) checkRecall(f *findings, l *mail) {
	if l.recalled == nil || time.Now().After(l.expires) || !l.repeatable() || l.by.forgot(l.recalled.at) || l.inRoom && m.everRemoved(l.by) {
		return
	}
	for _, u := range l.to {
		if u.view.has(l) && u.revocation == nil && m.entitled(l, u) && m.inTouch(l.by, u, textLoad) {
			f.add("returned: %s has %s, which is recalled", u.name, l.mark)
		}
	}
}

// checkLocated: everybody in touch with a person sees their position.
func (m *model) checkLocated(u *user, _ string) error {
	m.watch()
	for _, o := range m.remaining() {
		if o != u && m.inTouch(u, o, flashLoad) && !slices.Contains(o.view.located, u.uid()) {
			m.fail("late: %s lacks the position of %s", o.name, u.name)
		}
	}
	return nil
}

func (m *model) everRemoved(u *user) bool {
	return slices.ContainsFunc(m.removals, func(r *removal) bool { return r.of == u })
}

// checkDelivery: every unexpired message is shown to each recipient, or one of the two is told why not.
// A message that was lost with its sender's keys uses up one of those reported as unsent.
func (m *model) checkDelivery(f *findings, l *mail, what load, unsent map[int]int) {
	newKey := l.by.nextKey(l.at)
	left := unsent[newKey]
	var have, lack []string
	for _, u := range m.remaining() {
		switch {
		case !m.entitled(l, u) || !m.due(l, u, what):
		case u.revocation != nil && !m.met: // one end may not know yet
		case u.view.has(l):
			have = append(have, u.name)
		case l.shown[u] > 0 && (l.burns || l.erased[u] > 0):
		case l.shown[u] > 0 && l.shown[u] <= u.moved: // history stays on the old device
		case l.last.ReasonCode == "key_changed" && l.by.away: // only the device that wrote it asks for consent
		case m.destroyed(l, u):
		case l.damaged[l.by] && m.explains(l.by, l, damage...) && m.explains(u, l, damage...):
		case l.by.revocation != nil && slices.Contains(u.view.heldBack, l.by.uid()) && (l.waited || !l.inTime(u)):
		case u.view.unknownKey && newKey > l.by.nextKey(0) && !l.inTime(u): // the key came and went unseen by this node
		case l.waited && left > 0:
			unsent[newKey] = left - 1
		case m.reported(l, u):
			lack = append(lack, u.name)
		default:
			f.add("late: %s lacks %s, which its sender last saw as %s (%s)", u.name, l.mark, l.last.State, l.last.ReasonCode)
		}
	}
	if m.met && len(have) > 0 && len(lack) > 0 && l.by.revocation == nil {
		f.add("diverged: %v have %s, %v do not (%s)", have, l.mark, lack, l.last.ReasonCode)
	}
}

// destroyed tells whether no readable copy may be left: the sender cannot send it again, and
// either it had not left their lost or restored node, or the recipient has lost keys too. That user must have been warned.
func (m *model) destroyed(l *mail, to *user) bool {
	from := l.by
	if !from.forgot(l.at) && from.revocation == nil && !(l.inRoom && m.everRemoved(from)) {
		return false
	}
	return to.knowsOfGaps() || (from.lost || from.rolledBack(l.at) && from.knowsOfGaps()) && (l.waited || !l.heldBy(to))
}

// reported tells whether the sender sees a failure that the script has given cause for.
func (m *model) reported(l *mail, to *user) bool {
	v := l.last
	if v.State != "failed" {
		return v.State == "expired" && l.by.wrongClock
	}
	switch v.ReasonCode {
	case "revoked":
		return to.revocation != nil
	case "self_revoked":
		return l.by.revocation != nil && (l.waited || !l.inTime(to))
	case "removed", "not_in_room":
		return m.everRemoved(l.by) || !l.by.view.hasMember(l.by)
	}
	return false
}

// firm tells whether a removal must last: nobody has reversed it or removed its author, and if the
// author has lost their key or their data, a lasting member's node had it before.
func (m *model) firm(r *removal) bool {
	if r.of.added > m.created.at || r.by.added > m.created.at || m.everRemoved(r.by) {
		return false
	}
	return !r.by.forgot(r.at) && r.by.revocation == nil || slices.ContainsFunc(m.users, func(u *user) bool { return u != r.by && m.steady(u) && r.inTime(u) })
}

// steady tells whether nothing has happened to a founding member of the room.
func (m *model) steady(u *user) bool {
	return u.added == m.created.at && !m.everRemoved(u) && u.revocation == nil && len(u.newKeys)+len(u.restores) == 0
}

// checkSecrecy: nobody reads what was written after its sender's node knew of their revocation or removal.
func (m *model) checkSecrecy(f *findings, l *mail) {
	knew := func(x *fact) bool { return x.reached[l.by] > 0 && x.reached[l.by] < l.at }
	for u := range l.stored {
		if r := u.revocation; r != nil && len(u.newKeys) == 0 && knew(r) && r.heldBy(l.by) {
			f.add("disclosed: %s reads %s after their revocation", u.name, l.mark)
		}
		for _, r := range m.removals {
			// A restored node forgets a removal, and learns it again only if a member answers in time.
			if l.inRoom && r.of == u && m.firm(r) && knew(r.fact) && (r.inTime(l.by) && len(l.by.newKeys)+len(l.by.restores) == 0 || l.informed[r]) {
				f.add("disclosed: %s reads %s after their removal", u.name, l.mark)
			}
		}
	}
}

// checkRoom: members see one room and the same saved files, nobody drops out unless removed, and no removal is undone.
func (m *model) checkRoom(f *findings) {
	if m.room == "" {
		return
	}
	for _, u := range m.remaining() {
		if !u.view.hasMember(u) {
			if m.steady(u) && m.created.inTime(u) {
				f.add("expelled: %s is not in the room, though nobody removed them", u.name)
			}
			continue
		}
		for _, r := range m.removals {
			if m.firm(r) && u.view.hasMember(r.of) && u != r.of {
				f.add("undone: %s sees %s in the room again", u.name, r.of.name)
			}
		}
		for _, o := range m.remaining() {
			if !u.view.hasMember(o) || m.missedRoom(o) {
				continue
			}
			if a, b := describe(u.view.room), describe(o.view.room); a != b {
				f.add("diverged: the room is %s for %s, and %s for %s", a, u.name, b, o.name)
			} else if !slices.Equal(u.view.saved, o.view.saved) && u.name < o.name {
				f.add("diverged: saved files are %v for %s, and %v for %s", u.view.saved, u.name, o.view.saved, o.name)
			}
		}
	}
}

// missedRoom tells whether the room's creation has expired before it reached a member. The next message must bring it.
func (m *model) missedRoom(u *user) bool {
	written := slices.ContainsFunc(m.mail, func(l *mail) bool { return l.inRoom && !l.over() })
	return len(u.view.room.Members) == 0 && m.created.reached[u] == 0 && time.Since(m.begin) > m.preset.MaxDelay() && !written
}

func describe(r wire.Room) string {
	var seats []string
	for _, s := range r.Members {
		seats = append(seats, strings.TrimSuffix(s.Name, surname)+s.Role)
	}
	slices.Sort(seats)
	return fmt.Sprintf("%q (%s)", r.Title, strings.Join(seats, ", "))
}

// lasts tells whether some node surely still has a fact.
func (m *model) lasts(x *fact) bool { return x != nil && slices.ContainsFunc(m.users, x.heldBy) }

// checkNetwork: all nodes have the bans and revocations of both admins, and no others.
func (m *model) checkNetwork(f *findings) {
	var first map[string]bool
	for _, u := range m.writers {
		if u.lost {
			continue
		}
		if !u.view.revoked && m.lasts(u.revocation) && len(u.newKeys) == 0 {
			f.add("revocation: %s is not revoked", u.name)
		}
		var p wire.Policy
		m.must(u.operate("GET /v1/policy", nil, &p))
		c := wire.Config{Location: true}
		if i := slices.IndexFunc(p.Configs, func(c wire.Config) bool { return c.Group == "default" }); i >= 0 {
			c = p.Configs[i]
		}
		banned := map[string]bool{"location": !c.Location, "atak": c.NoATAK, "previews": c.NoPreviews}
		if first == nil {
			first = banned
		}
		for option, is := range banned {
			if is != first[option] || is && m.bans[option] == nil || !is && m.lasts(m.bans[option]) {
				f.add("policy: %s is banned for %s: %v", option, u.name, is)
			}
		}
	}
}

// unarchived: whatever somebody was shown has a record, or the archive names a gap that can be it.
func (m *model) unarchived() (f findings) {
	reader := m.users[archiver]
	if m.archived == nil || reader.token == "" {
		return nil
	}
	events, awaited := m.logbook(), m.awaitedFiles
	proofs := proofsIn(events)
	m.checkVisitorRecords(&f, reader)
	for _, l := range m.mail {
		named := slices.ContainsFunc(events, func(r compliance.Record) bool {
			e := r.X().Event
			return e != nil && e.Kind == compliance.EventGap && (r.X().From == l.by.uid() || e.Facts["unopened"] != "" && (l.by.revocation != nil || len(l.by.newKeys) > 0))
		})
		sent := l.written.Unix()
		givenUp := slices.ContainsFunc(proofs[l.by.id.String()].Expired, func(r compliance.Run) bool {
			return l.by.wrongClock || (l.waited || r.From <= sent) && sent <= r.Until
		})
		// A copy is owed for the network's longest lifetime, also after a burn or a recall.
		owed := l.repeatable() && !l.damaged[l.by] && time.Since(l.written) < m.preset.MaxDelay()-time.Hour
		switch {
		case len(l.stored) == 0 || m.archived[l.mark]:
		case !m.met && !(owed && m.inTouch(l.by, reader, l.load(textLoad))):
		case l.untraceable(reader):
		case givenUp && !owed:
		case named && !owed && (l.waited || l.over() || !l.inTime(reader)):
		case l.last.File != nil && awaited > 0 && (l.by.forgot(l.at) || l.damaged[l.by]):
			awaited--
		default:
			f.add("unarchived: %s was read and has no record; a gap is named: %v", l.mark, named)
		}
	}
	return f
}

// untraceable tells whether a message was lost by its sender's node, and also by the archive's or by
// those of all its readers. Nobody can then name the gap, but checkProofs demands that the period stays unproven.
func (l *mail) untraceable(archive *user) bool {
	kept := func(u *user) bool { return !u.lost && u.view.has(l) }
	lostAgain := len(archive.restores) > 0 || !slices.ContainsFunc(l.to, kept)
	return (l.by.lost || l.by.rolledBack(l.at)) && !l.heldBy(archive) && lostAgain
}
