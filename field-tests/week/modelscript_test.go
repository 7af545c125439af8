package week

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// The model has the users A to D, each on their own node. A and B are admins.
// E is the archive user, whose node runs after the step "archive". In a script with ways it runs
// from the start, and may be a mere relay.
const (
	admins   = 2
	writers  = 4
	archiver = 4
)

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

func readScript(text string) (sc script, err error) {
	for part := range strings.SplitSeq(text, ";") {
		f := strings.Fields(part)
		if len(f) != 4 || operations[f[0]] == nil || f[1] < "A" || f[1] > "E" {
			return nil, fmt.Errorf("%q: want an operation, a user from A to E, an argument and a pause", part)
		}
		pause, err := time.ParseDuration(f[3])
		if err != nil {
			return nil, err
		}
		sc = append(sc, step{f[0], int(f[1][0] - 'A'), f[2], pause})
	}
	return sc, nil
}

const scriptSteps = 14

// drawScript mixes a random subset of the operations (swarm testing): with all of them in every
// script, few users would last long enough for two operations to interact.
func drawScript(seed uint64) (sc script) {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	other := func(who int) string { return string(rune('A' + (who+1+r.IntN(writers-1))%writers)) }
	mix := []string{"send", "send", "say", "say", "say"}
	for _, ops := range [][]string{
		{"logout", "logout", "login"}, {"newkey"}, {"revoke"}, {"remove", "remove", "add"}, {"restore", "backup"}, {"split", "split", "meet"},
		{"ban", "ban"}, {"clock", "ban"}, {"file", "flash"}, {"save", "unsave", "title"}, {"restart"},
	} {
		if r.IntN(2) == 0 {
			mix = append(mix, ops...)
		}
	}
	if r.IntN(2) == 0 {
		sc = append(sc, step{"ntp", 0, "-", 0})
	}
	if r.IntN(3) == 0 {
		sc, mix = append(sc, step{"archive", r.IntN(admins), "-", 0}), append(mix, "pause")
	}
	owner, backedUp := r.IntN(writers), r.IntN(writers)
	sc = append(sc, step{pick("room", "group"), owner, pick("-", "-", other(owner)), []time.Duration{time.Second, contact}[r.IntN(2)]})
	if slices.Contains(mix, "restore") {
		sc = slices.Insert(sc, len(sc)-r.IntN(4)/3, step{"backup", backedUp, "-", 0})
	}
	for range scriptSteps {
		s := step{pick(mix...), r.IntN(writers), "-", []time.Duration{0, 0, time.Second, 2 * time.Second, 2 * time.Second, contact}[r.IntN(6)]}
		if r.IntN(40) == 0 {
			s.pause = 70 * time.Second // past the work that is done once a minute
		}
		switch s.op {
		case "send":
			s.arg = other(s.who)
		case "file", "flash":
			s.arg = pick("-", other(s.who))
		case "remove", "add", "title":
			if r.IntN(3) > 0 {
				s.who = owner
			}
			s.arg = other(s.who)
		case "newkey", "revoke":
			if s.arg = pick("A", "B"); s.op == "revoke" && s.who >= admins && r.IntN(3) == 0 {
				s.op = "lose"
			}
		case "backup":
			backedUp = s.who
		case "restore":
			if s.who = backedUp; r.IntN(2) == 0 { // and writes before the node can have caught up
				sc, s = append(sc, s), step{"say", s.who, "-", contact}
			}
		case "split":
			s.arg = pick("-", "E", other(s.who), other(s.who))
		case "ban":
			s.who, s.arg = s.who%admins, pick("location", "atak", "previews")
		case "clock":
			s.arg = pick("0s", "10m", "-10m", "2h", "-2h", "72h", "-240h", "17520h")
		case "pause":
			s.op, s.who = pick("logout", "logout", "login", "restart", "split"), archiver
		}
		sc = append(sc, s)
	}
	return sc
}

// shrink drops steps for as long as the script still fails.
func (sc script) shrink(fails func(script) bool) script {
	for _, n := range []int{6, 3, 1} {
		for end := len(sc); end > 0; end -= n {
			if less := slices.Delete(slices.Clone(sc), max(0, end-n), end); len(less) > 0 && fails(less) {
				sc = less
			}
		}
	}
	return sc
}
