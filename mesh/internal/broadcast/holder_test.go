package broadcast

import (
	"slices"
	"strings"
	"testing"
)

func TestWhomUnansweredRequestsGoTo(t *testing.T) {
	for name, c := range map[string]struct {
		class     Class
		holders   int
		confirmed bool // the second holder
		asked     string
	}{
		"urgent":                             {Urgent, 2, true, "aabbbbaaaaaaaaaaaa"},
		"urgent, three holders":              {Urgent, 3, true, "aabbbbccccaaaaaaaaaaaa"},
		"urgent, the other does not hear us": {Urgent, 2, false, "aaaabbbb"},
		"urgent, one holder":                 {Urgent, 1, true, "aaaaaaaaaaaa"},
		"mail":                               {Mail, 2, true, "aaaabbbb"},
	} {
		w := settledUnit(t, 0, 1)
		s, timers := w.all[0], w.all[0].timing()
		s.near.all[1].confirmed = c.confirmed
		for _, n := range s.near.all[:c.holders] {
			s.want(w.now, n, 1, c.class)
		}
		var asked strings.Builder
		for missing := s.in.find(1); missing != nil && asked.Len() < 100; missing = s.in.find(1) {
			asked.WriteByte(byte('a' + slices.Index(s.near.all, s.near.get(missing.holder()))))
			now := missing.ready
			missing.asked(now, timers)
			if pause := missing.ready - now; pause > 4*timers.rtt {
				t.Errorf("%s: a pause of %v, with a round trip of %v", name, pause, timers.rtt)
			}
			s.in.review(missing.ready, &s.near, s.Wants)
		}
		if asked.String() != c.asked {
			t.Errorf("%s: asked %s, want %s", name, &asked, c.asked)
		}
	}
}
