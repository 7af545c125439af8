package compare

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"outrider/field-tests/stranger"
	"outrider/field-tests/tier"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
)

// product is the product's view of a history.
func (h history) product(t *testing.T) *room.Room {
	l := h.productLog()
	for _, s := range h.ops {
		if err := l.Add(s.Raw); err != nil {
			t.Fatalf("the product refuses %x: %v\n%v", s.Hash[:2], err, h)
		}
	}
	return l.Judge(h.facts)
}

// stranger is the stranger's view. It gets the newest operation first, so that all have to wait.
func (h history) stranger(t *testing.T) *stranger.Room {
	l := h.strangerLog()
	for _, s := range slices.Backward(h.ops) {
		if err := l.Add(s.Raw); err != nil {
			t.Fatalf("the stranger refuses %x: %v\n%v", s.Hash[:2], err, h)
		}
	}
	return l.Judge(h.strangerFacts())
}

func (h history) strangerFacts() stranger.Facts {
	f := stranger.Facts{Revoked: map[stranger.ID]bool{}, Ended: map[stranger.ID]bool{}}
	for d := range h.facts.Revoked {
		f.Revoked[d] = true
	}
	for u := range h.facts.Ended {
		f.Ended[u] = true
	}
	return f
}

func differences(ours *room.Room, theirs *stranger.Room) (lines []string) {
	if stranger.Settings(ours.Settings) != theirs.Settings {
		lines = append(lines, fmt.Sprintf("settings: product %+v, stranger %+v", ours.Settings, theirs.Settings))
	}
	if ours.Deleted != theirs.Deleted {
		lines = append(lines, fmt.Sprintf("deleted: product %t, stranger %t", ours.Deleted, theirs.Deleted))
	}
	if len(ours.Members) != len(theirs.Members) {
		lines = append(lines, fmt.Sprintf("members: product %d, stranger %d", len(ours.Members), len(theirs.Members)))
	}
	for _, m := range ours.Members {
		if role := theirs.Members[m.User]; role != int(m.Role) {
			lines = append(lines, fmt.Sprintf("role of %c: product %d, stranger %d", m.User[0], m.Role, role))
		}
	}
	for _, s := range ours.Steps { // merges and rekeys are no steps
		if s.Stood == theirs.Void[s.Hash] {
			lines = append(lines, fmt.Sprintf("%x stands: product %t, stranger %t", s.Hash[:2], s.Stood, !s.Stood))
		}
	}
	return lines
}

// shrunk drops operations that none follows, while the judges still differ.
func (h history) shrunk(t *testing.T) history {
	for i := len(h.ops) - 1; i > 0; i-- {
		if slices.ContainsFunc(h.ops, func(s envelope.SignedOp) bool { return slices.Contains(s.Parents, h.ops[i].Hash) }) {
			continue
		}
		less := history{slices.Delete(slices.Clone(h.ops), i, i+1), h.facts}
		if differences(less.product(t), less.stranger(t)) != nil {
			h = less
		}
	}
	return h
}

// withDeletion lets whoever owned the room at some time delete it, beside all that came later.
func (h history) withDeletion(t *testing.T, seed uint64) history {
	p := &play{history: h, t: t, Rand: rand.New(rand.NewPCG(seed, 1))}
	then := history{ops: h.ops[:1+p.IntN(len(h.ops))]}.product(t)
	for _, d := range devices[:users] {
		if op, err := then.Draft(d.User, room.Change{Kind: envelope.OpSetPolicy, Delete: true}); err == nil {
			p.sign(d, op)
			break
		}
	}
	return p.history
}

// TestRoomJudgesAgree: ROOMS.md says all that the product does. ROOM_SEEDS asks for more histories.
func TestRoomJudgesAgree(t *testing.T) {
	tier.Slow(t)
	const least = 60
	seeds := least
	if s := os.Getenv("ROOM_SEEDS"); s != "" {
		var err error
		if seeds, err = strconv.Atoi(s); err != nil || seeds < least {
			t.Fatalf("ROOM_SEEDS is %q, want a number from %d", s, least)
		}
	}
	met := map[string]int{}
	for seed := range uint64(seeds) {
		h := draw(t, seed)
		theirs := h.stranger(t)
		if differences(h.product(t), theirs) != nil {
			h = h.shrunk(t)
			t.Fatalf("seed %d: %q\n%v", seed, differences(h.product(t), h.stranger(t)), h)
		}
		if h = h.withDeletion(t, seed); differences(h.product(t), h.stranger(t)) != nil {
			t.Fatalf("seed %d, with a deletion: %q\n%v", seed, differences(h.product(t), h.stranger(t)), h)
		}
		met[fmt.Sprint("deleted ", h.product(t).Deleted)]++
		for rule := range theirs.Met {
			met[rule]++
		}
	}
	t.Logf("of %d histories, those in which a rule decided: %v", seeds, met)
	for _, rule := range []string{"1", "3", "6a", "6b", "6c", "7", "deleted true", "deleted false"} {
		if met[rule] < seeds/30 {
			t.Errorf("too tame: rule %s decided in %d of %d histories", rule, met[rule], seeds)
		}
	}
}
