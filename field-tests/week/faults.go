package week

import (
	"fmt"
	"strings"
)

// Faults is a bit set of the kinds of faults and special events in a simulated week.
type Faults uint

// The kinds of faults.
const (
	Kills       Faults = 1 << iota // nodes crash in the middle of a write
	Fulls                          // disks fill up and are freed
	Clocks                         // clocks jump and return
	Damage                         // files of a stopped node are corrupted
	Cuts                           // the network splits into partitions
	Revocations                    // a user and a node are revoked
	Newcomer                       // a node joins in the middle of the week
	Stick                          // a USB drive is carried between nodes
)

var faultNames = []string{"kills", "fulls", "clocks", "damage", "cuts", "revocations", "newcomer", "stick"}

func (f Faults) has(kind Faults) bool { return f&kind != 0 }

// String returns the names of the faults, separated by commas.
func (f Faults) String() string {
	var out []string
	for i, name := range faultNames {
		if f.has(1 << i) {
			out = append(out, name)
		}
	}
	return strings.Join(out, ",")
}

// ParseFaults parses the format of Faults.String. An empty name and "none" are ignored.
func ParseFaults(s string) (f Faults, err error) {
	for _, word := range strings.Split(s, ",") {
		found := word == "" || word == "none"
		for i, name := range faultNames {
			if word == name {
				f, found = f|1<<i, true
			}
		}
		if !found {
			return 0, fmt.Errorf("week: no fault is called %q; there are %s", word, strings.Join(faultNames, ", "))
		}
	}
	return f, nil
}
