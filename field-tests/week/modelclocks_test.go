package week

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/node/api/wire"
)

// maxTimeError is how far a node's time may be from that of a right clock that it can reach.
const maxTimeError = 5 * time.Second

var clockOperations = map[string]operation{
	"nobattery": wholeScript, // the clocks of the named nodes stop while they are off, and have no NTP
	"phone":     (*model).reportPhoneTime,
	"forge":     (*model).forgeNTP,
	"contact":   (*model).awaitContacts,
	"setclock":  (*model).setClockFromPhone,
}

func init() {
	checks := map[string]operation{
		"ontime":    deadline("the time", (*model).wrongTimes),
		"clockis":   (*model).checkClockState,
		"downtime":  (*model).checkDowntime,
		"disagrees": (*model).checkDisagreement,
	}
	maps.Copy(checkOperations, checks)
	maps.Copy(operations, checks)
	maps.Copy(operations, clockOperations)
}

// withClocks adds stopping clocks, and right and wrong phones, to half of all scripts. It has
// its own random numbers, so that it does not change the rest of a seed's script.
func withClocks(sc script, seed uint64) script {
	d := &draft{Rand: rand.New(rand.NewPCG(seed, 1))}
	if d.chance(2) {
		return sc
	}
	for _, who := range d.Perm(nodeCount)[:1+d.IntN(nodeCount)] {
		d.add("nobattery", who, "-", 0)
	}
	liar, wrongBy := d.writer(), oneOf(d.Rand, "0s", "0s", "3h", "-3h", "240h", "8000h", "-240h", "87600h")
	for _, s := range sc {
		d.script = append(d.script, s)
		if s.op == "skip" || s.op == "on" {
			d.add("phone", liar, wrongBy, 0)
			d.add("phone", d.other(liar), "0s", 0)
		}
	}
	return d.script
}

// reportPhoneTime does what the web app does when it connects, on a phone that is off by so much.
func (m *model) reportPhoneTime(u *user, offset string) error {
	off, err := readSpan(offset)
	m.must(err)
	if u.token == "" {
		return errImpossible
	}
	return u.ask("POST /v1/clock/phone", wire.ClockConfirmation{Now: time.Now().Add(off)}, nil)
}

// forgeNTP makes a running node's NTP server jump by so much.
func (m *model) forgeNTP(u *user, offset string) error {
	off, err := readSpan(offset)
	m.must(err)
	u.clockError.Store(int64(off))
	u.forged.Store(true)
	u.wrongClock = true
	return nil
}

// setClockFromPhone is what an operator does under "This node", on a node without the helper.
func (m *model) setClockFromPhone(u *user, _ string) error {
	m.must(u.ask("POST /v1/this-node/clock", object{"now": time.Now(), "password": userPassword}, nil))
	u.setAt = m.now
	return nil
}

// heedClockWarning sets the clock of an admin's node that has made or refused an expired link. The node must have warned of its clock.
func (m *model) heedClockWarning(admin *host) {
	var status wire.Status
	m.must(admin.operate("GET /v1/status", nil, &status))
	warns := func(w wire.Warning) bool { return w.Code == "clock_provisional" || w.Code == "clock_unconfirmed" }
	if !admin.wrongClock && !slices.ContainsFunc(status.Warnings, warns) {
		m.fail("unexplained: %s makes an expired link, and does not warn of its clock", admin.name)
	}
	m.correctClock(admin)
	m.pass(contact)
}

// awaitContacts waits until a node is in contact with so many others. Packet radios take up to two
// minutes for that after they are switched on.
func (m *model) awaitContacts(u *user, number string) error {
	lacking := func(*model) findings {
		var status wire.Status
		m.must(u.operate("GET /v1/status", nil, &status))
		if fmt.Sprint(status.Contacts) == number {
			return nil
		}
		return findings{fmt.Sprintf("late: %s has %d contacts, want %s", u.name, status.Contacts, number)}
	}
	m.await("contact", time.Now(), arrivalBound, lacking, func(time.Duration) time.Duration { return time.Second })
	return nil
}

func (m *model) clockOf(h *host) wire.HealthClock {
	var health wire.Health
	m.must(h.operate("GET /v1/health", nil, &health))
	return health.Clock
}

// wrongTimes lists the running nodes that do not show the right time, but for one with a faulty clock.
func (m *model) wrongTimes() (out findings) {
	for _, h := range m.hosts {
		if h.running() == nil || h.wrongClock {
			continue
		}
		if c := m.clockOf(h); time.Until(c.Now).Abs() > maxTimeError {
			out = append(out, fmt.Sprintf("wrong time: %s is off by %v, with the source %+v", h.name, time.Until(c.Now), c.From))
		}
	}
	return out
}

// unsharedTime is wrongTimes once all nodes are at one site with an admin's right clock.
func (m *model) unsharedTime() findings {
	isRight := func(h *host) bool { return (h.ntp && !h.stops) || h.setAt > h.started }
	revoked := func(u *user) bool { return u.revocation != nil }
	if !m.met || !slices.ContainsFunc(m.hosts[:admins], isRight) || slices.ContainsFunc(m.users, revoked) {
		return nil
	}
	return m.wrongTimes()
}

// checkClockState demands that a node's time is "confirmed", "provisional" or "unconfirmed".
func (m *model) checkClockState(u *user, want string) error {
	got, c := "confirmed", m.clockOf(u.host)
	if c.Provisional {
		got = "provisional"
	} else if c.Source == "none" {
		got = "unconfirmed"
	}
	if got != want {
		m.fail("wrong time: the time of %s is %s, want %s", u.name, got, want)
	}
	return nil
}

// checkDowntime demands that a node's last time switched off is "counted" or "uncounted".
func (m *model) checkDowntime(u *user, want string) error {
	var status wire.Status
	m.must(u.operate("GET /v1/status", nil, &status))
	got := "counted"
	if slices.ContainsFunc(status.Warnings, func(w wire.Warning) bool { return w.Code == "age_uncertain" }) {
		got = "uncounted"
	}
	if got != want {
		m.fail("wrong time: the downtime of %s is %s, want %s", u.name, got, want)
	}
	return nil
}

// checkDisagreement demands that a node names a kind of source as contradicting its time, or with "-" none.
func (m *model) checkDisagreement(u *user, want string) error {
	got := "-"
	if d := m.clockOf(u.host).Disagrees; d != nil {
		got = d.Kind
	}
	if got != want {
		m.fail("wrong time: %s names a disagreement with %q, want %q", u.name, got, want)
	}
	return nil
}
