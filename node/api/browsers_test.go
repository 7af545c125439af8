package api

import (
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/identity/apitoken"
)

func TestRestartExtendsNoSession(t *testing.T) {
	const minute, day = time.Minute, 24 * time.Hour
	for _, c := range []struct {
		name                  string
		idle, uptime, expires time.Duration
		watch                 bool
		want                  string
	}{
		{"a power dip", 10 * minute, minute, day, false, "open"},
		{"a long outage", 31 * minute, minute, day, false, "refused"},
		{"a clock set back", -day, 31 * minute, day, false, "refused"},
		{"expired", minute, minute, -minute, true, "refused"},
		{"idle on watch", day, minute, day, true, "locked"},
		{"a watch that stayed away", day, watchLease, day, true, "refused"},
	} {
		now, emptied := time.Now(), false
		table := newSessions(func() time.Time { return now }, defaultIdle, defaultAbsolute, func(identity.UserID) { emptied = true })
		table.lock = 30 * minute
		b := browsers{table: table, started: now.Add(-c.uptime)}
		s := b.sessionOf("cookie", apitoken.Grant{Browser: apitoken.Browser{Input: now.Add(-c.idle), Expires: now.Add(c.expires), Watch: c.watch}})
		got := "refused"
		if table.resumable(s) {
			table.insert(s)
			if table.sweep(); table.alive(s) {
				got = "open"
			} else if (watchSession{userSession{session: s, table: table}}).Alive() {
				got = "locked"
			}
			now = now.Add(watchLease)
			if table.sweep(); !emptied {
				t.Errorf("%s: the keys stay open without contact", c.name)
			}
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestConfirmedDowntimeAgesARestoredSessionOnce(t *testing.T) {
	const lock = 30 * time.Minute
	for _, c := range []struct {
		name      string
		off, lock time.Duration
		confirmed bool // before the downtime
		wantAlive bool
	}{
		{"a power dip", lock - time.Minute, lock, true, true},
		{"locked", lock, lock, true, false},
		{"not yet expired", defaultAbsolute - time.Minute, 0, true, true},
		{"expired", defaultAbsolute + time.Minute, 0, true, false},
		{"a first confirmation is no downtime", 0, lock, false, true},
	} {
		stopped := time.Now()
		right := stopped.AddDate(0, 1, 0)
		table := newSessions(func() time.Time { return stopped }, defaultIdle, defaultAbsolute, func(identity.UserID) {})
		table.lock = c.lock
		b := browsers{table: table, started: stopped}
		s := &session{page: true, created: stopped, input: stopped}
		reboot := func() { s = b.sessionOf("cookie", apitoken.Grant{Browser: table.stateOf(s)}) }
		if c.confirmed {
			table.applyConfirmedTime(s, right)
		}
		reboot() // into a run without a confirmed time
		for range 2 {
			reboot()
			table.insert(s)
			table.applyConfirmedTime(s, right.Add(c.off))
			if got := table.alive(s); got != c.wantAlive {
				t.Errorf("%s: alive = %v, want %v", c.name, got, c.wantAlive)
			}
		}
	}
}

func TestAPhoneRestsWithoutEnding(t *testing.T) {
	const lock = 30 * time.Minute
	for _, c := range []struct {
		name            string
		lock, away      time.Duration
		alerts          bool
		keysOpen, ended bool
	}{
		{"locked, and in contact", lock, watchLease - time.Minute, true, true, false},
		{"locked, and away", lock, watchLease, true, false, false},
		{"locked, without alerts", lock, lock, false, false, false},
		{"never locked, and unused", 0, defaultIdle + time.Minute, true, false, false},
		{"expired", lock, defaultAbsolute + time.Minute, true, false, true},
	} {
		now, keysOpen, ended := time.Now(), true, false
		table := newSessions(func() time.Time { return now }, defaultIdle, defaultAbsolute, func(identity.UserID) { keysOpen = false })
		table.lock, table.erase = c.lock, func(string) { ended = true }
		table.insert(&session{page: true, phone: true, mayAlert: c.alerts, remembered: "file", created: now, used: now, input: now, ended: make(chan struct{})})
		now = now.Add(c.away)
		if table.sweep(); keysOpen != c.keysOpen || ended != c.ended {
			t.Errorf("%s: keys open %v, ended %v; want %v, %v", c.name, keysOpen, ended, c.keysOpen, c.ended)
		}
	}
}
