package week

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The people A to E each have a node. A and B are admins. E is the archive user after the step
// "archive", and otherwise a mere relay. With the setting "preset", F and G share the nodes of C and B.
const (
	admins    = 2
	archiver  = 4
	nodeCount = 5
)

// homeNode is the node at which each person starts.
var homeNode = []int{0, 1, 2, 3, 4, 2, 1}

const oneDay = 24 * time.Hour

func letter(who int) string { return string(rune('A' + who)) }

// A step is one operation and the pause after it, written as in "send B A 30s".
// A step that is impossible when its turn comes does nothing, so any part of a script is a script.
type step struct {
	op    string
	who   int
	arg   string
	pause time.Duration
}

func (s step) String() string { return fmt.Sprintf("%s %c %s %v", s.op, 'A'+s.who, s.arg, s.pause) }

type script []step

func (sc script) String() string {
	var out []string
	for _, s := range sc {
		out = append(out, s.String())
	}
	return strings.Join(out, "; ")
}

// setting returns the argument of the first step with an operation, or "" if there is none.
func (sc script) setting(op string) string {
	for _, s := range sc {
		if s.op == op {
			return s.arg
		}
	}
	return ""
}

// readSpan reads a duration, or a number of days such as "41d".
func readSpan(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.Atoi(days)
		return time.Duration(n) * oneDay, err
	}
	return time.ParseDuration(text)
}

func readScript(text string) (sc script, err error) {
	for part := range strings.SplitSeq(text, ";") {
		f := strings.Fields(part)
		if len(f) != 4 || operations[f[0]] == nil || f[1] < "A" || f[1] > "G" {
			return nil, fmt.Errorf("%q: want an operation, a user from A to G, an argument and a pause", part)
		}
		pause, err := time.ParseDuration(f[3])
		if err != nil {
			return nil, err
		}
		sc = append(sc, step{f[0], int(f[1][0] - 'A'), f[2], pause})
	}
	return sc, nil
}

// shrink drops steps for as long as the script still fails.
func (sc script) shrink(fails func(script) bool) script {
	for _, n := range []int{6, 3, 1} {
		for end := len(sc); end > 0; end -= n {
			if less := slices.Delete(slices.Clone(sc), max(0, end-n), end); len(less) > 0 && less.setting("preset") == sc.setting("preset") && fails(less) {
				sc = less
			}
		}
	}
	return sc
}
