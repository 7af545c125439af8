package users

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// TestRoomsUnderSplits lets six people change a group or room and write in it while the
// network splits anew at each turn. Once all have written again, those inside see the same and
// hear each other. Nobody has a message whose author did not count them in. ROOM_SEEDS sets how often.
// With every third seed eight who say nothing make the room large.
func TestRoomsUnderSplits(t *testing.T) {
	tier.Sweep(t)
	seeds, _ := strconv.Atoi(os.Getenv("ROOM_SEEDS"))
	for seed := range max(seeds, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inSquad(t, 6, func(t *testing.T, q *squad) {
				var silent []identity.UserID
				for i := range 8 * (seed % 3 / 2) {
					d := q.device(q.user("z"), q.nodes[i%len(q.nodes)])
					d.unlock()
					silent = append(silent, d.user.id)
				}
				meant := q.churn(rand.New(rand.NewPCG(uint64(seed), 12)), seed%2 == 0, silent)
				for round := range 2 {
					q.settle()
					for _, l := range everybody {
						q.tries(meant, string(l), fmt.Sprint("round ", round))
					}
					q.settle()
					q.rest(12 * time.Minute)
				}
				q.settle()
				q.converged(meant)
			})
		})
	}
}

const everybody = "ABCDEF"

// churn returns, for each text, who was in the room for its author.
func (q *squad) churn(r *rand.Rand, group bool, silent []identity.UserID) map[string]string {
	meant := map[string]string{}
	anyone := func() string { return string(everybody[r.IntN(len(everybody))]) }
	q.create(group, "BCD")
	if silent != nil {
		q.do("A", room.Change{Kind: envelope.OpAdd, Users: silent, Role: room.Member})
	}
	if !group {
		q.do("A", q.role("BC", room.Moderator))
	}
	q.settle()
	for turn := range 8 {
		for i := range 5 {
			by := anyone()
			changes := []room.Change{q.add(anyone()), q.add(anyone()), q.remove(anyone()), q.role(anyone(), room.Moderator), set(room.Edit{Title: new(fmt.Sprint(turn, i))}), leave}
			_ = q.try(by, changes[r.IntN(len(changes))]) // many have no right to it
			q.tries(meant, anyone(), fmt.Sprint(turn, i))
		}
		sides := make([]string, 1+r.IntN(3))
		for _, l := range everybody {
			sides[r.IntN(len(sides))] += string(l)
		}
		for _, side := range sides {
			q.among(side)
		}
		q.rest(time.Duration(r.IntN(5)) * time.Minute)
		if r.IntN(3) == 0 {
			q.one(anyone()).node.restart()
		}
	}
	return meant
}

// tries lets somebody write who may be outside.
func (q *squad) tries(meant map[string]string, by, text string) {
	if _, err := q.write(by, by+text); err == nil {
		_, meant[by+text], _ = strings.Cut(q.members(q.one(by)), ":")
	}
}

// wantOneOrder fails if two people have the texts that both have in different orders.
func wantOneOrder(t testing.TB, seen [][]string) {
	t.Helper()
	for i, one := range seen {
		at := make(map[string]int, len(one))
		for n, text := range one {
			at[text] = n
		}
		for j, other := range seen[:i] {
			last := 0
			for _, text := range other {
				if n, both := at[text]; both && n < last {
					t.Fatalf("person %d has %q before %q, and person %d after it", i, text, one[last], j)
				} else if both {
					last = n
				}
			}
		}
	}
}

func (q *squad) converged(meant map[string]string) {
	var inside, view string
	var seen [][]string
	for _, l := range everybody {
		d := q.one(string(l))
		seen = append(seen, texts(q.messages(d)))
		for _, text := range texts(q.messages(d)) {
			if !strings.ContainsRune(meant[text], l) {
				q.t.Errorf("%c has %q, which was for %s", l, text, meant[text])
			}
		}
		if r, err := d.session().Room(q.t.Context(), q.in); err == nil && r.Role != room.Outside {
			inside, view = inside+string(l), q.members(d)
		}
	}
	if !strings.HasSuffix(strings.TrimRight(view, "z"), ":"+inside) {
		q.t.Errorf("%s think that they are inside, and the last of them sees %s", inside, view)
	}
	q.wantMembers(inside, view)
	wantOneOrder(q.t, seen)
	if len(inside) < 2 {
		return
	}
	last := map[string]chat.Message{}
	for _, l := range inside {
		last[string(l)] = q.says(string(l), "last of "+string(l))
	}
	q.tallied(len(q.users))
	for by, m := range last {
		q.one(by).wantState(m.ID, chat.StateDelivered)
		for _, l := range everybody {
			if has := slices.Contains(texts(q.messages(q.one(string(l)))), m.Text); has != strings.ContainsRune(inside, l) {
				q.t.Errorf("%c has %q: %v, and inside are %s", l, m.Text, has, inside)
			}
		}
	}
}
