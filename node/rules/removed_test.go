package rules

import (
	"math"
	"testing"

	"outrider/offline/roster"
)

// A thief pushes the last number there is. After the removal the others go on counting.
func TestRemovedAdminUsesUpNoNumbers(t *testing.T) {
	m := newMinistry(t)
	r := m.service.Roster
	push := func(admin int, sequence uint64) {
		c := m.convoy(sequence)
		c.Pushed = true
		signed, err := c.Sign(m.root.ID(), m.admins[admin].Key)
		if err != nil {
			t.Fatal(err)
		}
		m.tell(r, roster.Config(signed))
		m.service.Rules.Refresh()
	}
	push(0, 3)
	push(1, math.MaxUint64)
	m.want("before the removal", math.MaxUint64, false)
	removal, err := r.Remove(m.rootKey, roster.Estate{Admin: m.admins[1].Cert}, m.now)
	if err != nil {
		t.Fatal(err)
	}
	m.tell(r, removal[0])
	m.service.Rules.Refresh()
	m.want("after it", 3, false)
	if got := m.service.Rules.seen("convoy"); got != 3 {
		t.Errorf("the next version would follow %d", got)
	}
}
