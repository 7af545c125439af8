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
