package users

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// broadcast sends a TAK position, and returns the names of those whom it serves.
func (q *squad) broadcast(by string, lat float64, allowed []identity.UserID) string {
	q.t.Helper()
	served, err := q.one(by).session().BroadcastPosition(q.t.Context(), chat.Location{Lat: lat, Lon: 11}, time.Hour, allowed)
	if err != nil {
		q.t.Fatal(err)
	}
	var names []string
	for _, u := range served {
		names = append(names, q.users[u].name)
	}
	slices.Sort(names)
	return strings.Join(names, "")
}

// places returns the latitudes on a device's map by sender.
func (d *device) places() map[string]float64 {
	out := map[string]float64{}
	for _, m := range must(d.session().Places(d.node.w.t.Context())) {
		out[m.From.Name] += m.Location.Lat
	}
	return out
}

func (q *squad) wantPlaces(at string, want map[string]float64) {
	q.t.Helper()
	for _, d := range q.who(at) {
		if got := d.places(); !maps.Equal(got, want) {
			q.t.Errorf("%s has the positions %v, want %v", d.user.name, got, want)
		}
	}
}

// opensBroadcast reports whether a device has the key of an author's newest broadcast position.
func (q *squad) opensBroadcast(who, author string) bool {
	rows := q.one(author).rows()
	i := slices.IndexFunc(rows, func(r *history.Record) bool { return r.Unlisted })
	return i >= 0 && q.opens(who, author, chat.Message{ID: rows[i].Msg})
}

func TestATAKPositionIsOneMessageForAll(t *testing.T) {
	for _, all := range []string{"ABC", "ABCDEFGHIJ"} {
		inSquad(t, len(all), func(t *testing.T, q *squad) {
			others := all[1:]
			q.meetFor(3 * time.Minute) // all hear of those who joined after them, and positions no longer wait for a turn
			q.broadcast("A", 1, q.ids(others))
			q.settle()
			starts, messages := q.kinds(func() {
				if got := q.broadcast("A", 2, q.ids(others)); got != others {
					t.Errorf("served %q, want %q", got, others)
				}
			})
			if starts != 0 || messages != 1 {
				t.Errorf("%d epoch starts and %d messages, want one message", starts, messages)
			}
			q.settle()
			q.wantPlaces(others, map[string]float64{"A": 2})
			q.a.restart()
			for _, d := range q.who("AB") {
				if got := d.way(t, time.Time{}, time.Time{}); !slices.Equal(got, []float64{1, 2}) {
					t.Errorf("track at %s = %v, want [1 2]", d.user.name, got)
				}
			}
			q.rest(2 * time.Hour)
			if rows := append(q.one("A").rows(), q.one("B").rows()...); len(rows) != 0 {
				t.Errorf("%d rows outlive the position, want none", len(rows))
			}
		})
	}
}

func TestTAKPositionsStayOutOfTheRoomOfAll(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		second := q.join(a.user)
		q.meetFor(time.Second) // all hear of those who joined after them
		q.in = rooms.BuiltIn(a.session().Cfg)
		for lat := range 3 {
			q.broadcast("A", float64(lat), q.ids("BC"))
			q.settle()
		}
		for _, d := range []*device{a, second} {
			if got := must(d.session().Conversations(t.Context())); len(got) != 0 {
				t.Errorf("the sender's chats = %+v, want none", got)
			}
			d.node.change(func() {
				if slices.ContainsFunc(d.node.updates, func(u chat.Update) bool { return u.Message != nil }) {
					t.Error("the sender's clients were told of a message")
				}
			})
		}
		got := must(b.session().Conversations(t.Context()))
		if len(got) != 1 || got[0].To != with(a.user.id) || got[0].Unread != 0 || got[0].Last.From.ID != a.user.id {
			t.Errorf("the recipient's chats = %+v, want the direct one with the position and nothing unread", got)
		}
		if got := must(b.session().Rooms(t.Context())); len(got) != 0 {
			t.Errorf("rooms = %+v, want none", got)
		}

		direct := chat.Location{Lat: 7, Lon: 11, Live: true, Unit: content.Unit{Team: "Red"}}
		must(a.session().SendLocation(t.Context(), chat.LocationDraft{To: with(b.user.id), Location: direct}))
		q.settle()
		q.wantPlaces("B", map[string]float64{"A": 7})
		b.mark(with(a.user.id), chat.MarkChange{Blocked: new(true)})
		q.broadcast("A", 8, q.ids("BC"))
		q.settle()
		q.wantPlaces("B", nil)

		must(q.one("C").session().SendLocation(t.Context(), chat.LocationDraft{To: q.in, Location: chat.Location{Lat: 9, Lon: 11, Live: true}}))
		q.settle()
		if got := b.list(q.in); len(got) != 1 || got[0].From.Name != "C" {
			t.Errorf("the room has %+v, want only the position that C shared there", got)
		}
	})
}

// Each seed gives every recipient a reason to be left out, or none.
func TestOnlyWhoMaySeeATAKPositionHasItsKey(t *testing.T) {
	const unnamed, blocked, guest, bot, release1 = 0, 1, 2, 3, 4
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inSquad(t, 6, func(t *testing.T, q *squad) {
				random := rand.New(rand.NewPCG(seed, 0))
				var allowed []identity.UserID
				large := seed%2 == 1
				for large && len(allowed) < maxPositionCopies {
					allowed = append(allowed, q.user("without keys").id)
				}
				q.a.rosterChanged()
				q.a.rule(q.one("A").user, noGuests)
				want, barred, whole := "BC", "", true
				allowed = append(allowed, q.ids(want)...)
				for _, d := range q.who("DEF") {
					name, reason := d.user.name, random.IntN(7)
					switch reason {
					case blocked:
						q.one("A").mark(with(d.user.id), chat.MarkChange{Blocked: new(true)})
					case guest:
						q.change(func() { d.user.guest = true })
					case bot:
						q.a.rule(d.user, chat.Policy{Bot: "bots"})
					case release1:
						q.change(func() { d.user.old = true })
					}
					if reason != unnamed {
						allowed = append(allowed, d.user.id)
					}
					whole = whole && reason > blocked
					if reason < release1 {
						barred += name
					} else if reason > release1 {
						want += name
					}
				}
				if !whole && !large {
					want = ""
				}
				q.settle()
				if got := q.broadcast("A", 1, allowed); got != want {
					t.Errorf("served %q, want %q", got, want)
				}
				q.settle()
				q.wantPlaces(want, map[string]float64{"A": 1})
				for _, d := range q.who(barred) {
					if q.opensBroadcast(d.user.name, "A") {
						t.Errorf("%s has the key", d.user.name)
					}
				}
			})
		})
	}
}

func TestTAKPositionsReachANewUserAndARestoredNode(t *testing.T) {
	for _, all := range []string{"ABCD", "ABCDEFGHIJ"} {
		inSquad(t, len(all), func(t *testing.T, q *squad) {
			q.meetFor(time.Second)
			early := q.one("C").node.copyFolder()
			q.broadcast("A", 1, q.ids(all[1:]))
			q.settle()
			q.one("C").node.putBack(early, true)
			q.meetFor(3 * time.Minute)
			q.broadcast("A", 2, q.ids(all[1:]))
			q.meetFor(time.Minute)
			q.wantPlaces(all[1:], map[string]float64{"A": 2})

			late := q.join(q.user("late"))
			q.meetFor(time.Minute)
			q.broadcast("A", 3, append(q.ids(all[1:]), late.user.id))
			q.settle()
			if got := late.places()["A"]; got != 3 {
				t.Errorf("the new user has latitude %v, want 3", got)
			}
		})
	}
}

// The members send their first positions within the same minute, and cannot hear each other yet.
func TestOnASlowRadioMembersTakeTurnsToSendTheFirstKey(t *testing.T) {
	const all = "ABCDEFGHIJ"
	inSquad(t, len(all), func(t *testing.T, q *squad) {
		q.meetFor(time.Second)
		for i, n := range q.nodes {
			if i%2 == 0 {
				n.change(func() { n.channel = chat.Channel{RateBps: 9600, Nodes: len(all)} })
			} else { // it is behind a bridge node
				n.slowestHop.Store(9600)
			}
		}
		round := func(lat float64) {
			for _, name := range strings.Split(all, "") {
				others := without(all, name)
				if got := q.broadcast(name, lat, q.ids(others)); got != others {
					t.Errorf("%s served %q, want %q and no direct copies", name, got, others)
				}
			}
		}
		if got := fullKeys(q.submits(func() { round(1) }), len(all)); got != 1 {
			t.Fatalf("%v keys are made at once, want one", got)
		}
		// A turn is 22.5 s.
		if got := fullKeys(q.submits(func() { q.rest(30 * time.Second) }), len(all)); got != 1 {
			t.Fatalf("%v more keys are made after one turn, want one", got)
		}
		q.settle()
		want := map[string]float64{}
		for _, name := range strings.Split(all[1:], "") {
			want[name] = 1
		}
		q.wantPlaces("A", want) // the positions have waited for the key
	})
}
