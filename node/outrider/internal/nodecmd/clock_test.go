package nodecmd

import (
	"strings"
	"testing"
	"time"
)

func TestWhichTimeIsConfirmed(t *testing.T) {
	machine := time.Date(2027, 3, 1, 8, 0, 0, 0, time.UTC)
	const refused = -1
	for _, c := range []struct {
		typed      string
		node, want time.Duration // from the machine's time
	}{
		{"2027-03-01", time.Minute, 0},
		{"2027-03-01", 60 * time.Hour, 0},
		{"2027-03-03", 60 * time.Hour, 60 * time.Hour},
		{"2027-03-02", 60 * time.Hour, refused},
		{"2027-03-01", 8 * time.Hour, refused},
		{"2027-03-01 16:03", 8 * time.Hour, 8 * time.Hour},
		{"2027-03-01 8:01", 8 * time.Hour, 0},
		{"2027-03-01 12:00", 8 * time.Hour, refused},
		{"2027-03-01 noon", 0, refused},
	} {
		chosen, err := chooseTime(strings.Fields(c.typed), machine, machine.Add(c.node))
		got := chosen.Sub(machine)
		if err != nil {
			got = refused
		}
		if got != c.want {
			t.Errorf("%q with the node %v ahead: got %v (%v), want %v", c.typed, c.node, got, err, c.want)
		}
	}
}
