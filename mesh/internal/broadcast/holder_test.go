package broadcast

import "testing"

func TestAnUrgentItemIsSoonAskedOfAnotherHolder(t *testing.T) {
	for name, c := range map[string]struct {
		class          Class
		holders, tries int
		confirmed      bool
	}{
		"urgent":                             {Urgent, 2, firstUrgentTries, true},
		"urgent, the other does not hear us": {Urgent, 2, maxTries, false},
		"urgent, one holder":                 {Urgent, 1, maxTries, true},
		"mail":                               {Mail, 2, maxTries, true},
	} {
		w := settledUnit(t, 0, 1)
		s := w.all[0]
		s.near.all[1].confirmed = c.confirmed
		var missing *want
		for _, n := range s.near.all[:c.holders] {
			missing = s.want(w.now, n, 1, c.class)
		}
		first, tries := missing.holder(), 0
		for ; missing.holder() == first && tries <= maxTries; tries++ {
			missing.asked(missing.ready, s.timing())
			s.in.review(missing.ready, &s.near, s.Wants)
		}
		if tries != c.tries {
			t.Errorf("%s: the first holder was asked %d times, want %d", name, tries, c.tries)
		}
	}
}
