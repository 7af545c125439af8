package users

import (
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

// fetchAll does what the phones of some people do when they are in range.
func (q *squad) fetchAll(who string) {
	for _, d := range q.who(who) {
		var ids []chat.MessageID
		for _, m := range q.messages(d) {
			if m.AwaitsFetch {
				ids = append(ids, m.ID)
			}
		}
		if err := d.session().Fetched(q.t.Context(), ids); err != nil {
			q.t.Fatal(err)
		}
	}
}

// wantOnPhones checks a message of A that all nodes have and nobody has read.
func (q *squad) wantOnPhones(m chat.Message, all bool, who string) {
	q.t.Helper()
	m = must(q.one("A").session().Message(q.t.Context(), m.ID))
	if m.State != chat.StateDelivered || m.Fetched != all {
		q.t.Errorf("%q is %s, fetched: %t", m.Text, m.State, m.Fetched)
	}
	for _, r := range m.Readers {
		if r.Fetched != slices.Contains(q.ids(who), r.ID) {
			q.t.Errorf("%q fetched by %s: %t", m.Text, r.Name, r.Fetched)
		}
	}
}

// direct has A write to B, and makes that the conversation which B fetches and reads.
func (q *squad) direct(text string, p bundle.Precedence) chat.Message {
	q.in = with(q.ids("A")[0])
	m := must(q.one("A").session().Send(q.t.Context(), chat.Draft{To: with(q.ids("B")[0]), Text: text, Precedence: p}))
	q.settle()
	return m
}

func (q *squad) downgrade(who string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.one(who).user.noFetched = true
}

func TestTicksTellTheNodeFromThePhone(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		m := q.direct("bridge is open", bundle.Routine)
		q.wantOnPhones(m, false, "")
		q.fetchAll("B")
		b := q.one("B")
		b.node.svc.Lock(b.user.id) // before the receipt has left
		b.unlock()
		q.settle()
		q.wantOnPhones(m, true, "")
		got := q.messages(b)[0]
		if !got.Unread || got.AwaitsFetch {
			t.Errorf("after the fetch: %+v", got)
		}
		q.wantMade("a repeated and an unknown id", map[string]int{}, func() {
			if err := b.session().Fetched(t.Context(), []chat.MessageID{got.ID, {1}}); err != nil {
				t.Error(err)
			}
			q.settle()
		})
		q.downgrade("A")
		q.direct("from an earlier release", bundle.Routine)
		q.wantMade("news that its author would skip", map[string]int{}, func() { q.fetchAll("B"); q.settle() })
	})
}

func TestAFetchIsToldWhileTheAuthorsNewDeviceLacksPrekeys(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		m := q.direct("bridge is open", bundle.Routine)
		q.withoutPrekeys(q.one("A").user)
		q.fetchAll("B")
		q.settle()
		q.wantOnPhones(m, true, "")
	})
}

func TestFetchesWaitForAReceiptOnAThinChannel(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		q.onChannel(64_000)
		q.direct("read soon", bundle.Routine)
		q.wantMade("fetched, then read", map[string]int{"routine receipt": 1}, func() {
			q.fetchAll("B")
			q.meetFor(time.Minute)
			q.readAll("B")
			q.meetFor(4 * time.Minute)
		})
		m := q.direct("never read", bundle.Routine)
		q.fetchAll("B")
		q.meetFor(4 * time.Minute)
		q.wantOnPhones(m, true, "")
		m = q.direct("urgent", bundle.Flash)
		q.fetchAll("B")
		q.meetFor(time.Minute)
		q.wantOnPhones(m, true, "")
	})
}

func TestFetchesRideInTheReceiptsOfARoom(t *testing.T) {
	tier.Slow(t)
	for name, c := range map[string]struct {
		members, old, want string
		bps                uint64
	}{
		"receipts":               {members: "BC", want: "B"},
		"tallies":                {members: "BC", want: "B", bps: 64_000},
		"tallies, one old":       {members: "BC", want: "B", bps: 64_000, old: "C"},
		"joint tallies":          {members: "BCDEFGHIJ", want: "B"},
		"joint tallies, one old": {members: "BCDEFGHIJ", old: "C"},
	} {
		t.Run(name, func(t *testing.T) {
			inSquad(t, len(c.members)+1, func(t *testing.T, q *squad) {
				if c.old != "" {
					q.downgrade(c.old)
				}
				if c.bps > 0 {
					q.onChannel(c.bps)
				}
				q.create(false, c.members)
				q.meetFor(6 * time.Minute)
				q.says("A", "first")
				q.meetFor(time.Minute)
				q.readAll("B")
				q.meetFor(time.Minute)
				receipts := func(phones string) (m chat.Message, bundles, size int) {
					text := q.submits(func() { m = q.says("A", "for the phones of "+phones) })
					for _, b := range q.submits(func() {
						q.one("B").node.deliver(text, func(bundle.Header) bool { return true })
						q.fetchAll(phones)
						q.meetFor(4 * time.Minute)
					}) {
						bundles, size = bundles+1, size+len(b.Payload)
					}
					return m, bundles, size
				}
				m, bundles, size := receipts("B")
				q.wantOnPhones(m, false, c.want)
				_, plain, plainSize := receipts("")
				if bundles > plain || size > plainSize+64 {
					t.Errorf("%d receipts of %d B with a fetch, %d of %d B without", bundles, size, plain, plainSize)
				}
			})
		})
	}
}

func TestAnEmergencyCountsPhones(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		must(a.tryItem(chat.ItemDraft{Space: "map", Key: "help", Body: []byte("911"), Personal: true, Precedence: bundle.Flash}))
		q.settle()
		if err := b.session().Fetched(t.Context(), []chat.MessageID{b.items("map")[0].FetchID}); err != nil {
			t.Fatal(err)
		}
		q.settle()
		if i := a.items("map")[0]; len(i.Reached) != 2 || len(i.Fetched) != 1 || i.Fetched[0].ID != b.user.id || !b.items("map")[0].FetchID.IsZero() {
			t.Errorf("on the nodes of %v, on the phones of %v", i.Reached, i.Fetched)
		}
	})
}

func TestM19LastSeen(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		want := func(what string, at time.Time) {
			t.Helper()
			people := must(a.session().People(t.Context()))
			got := people[slices.IndexFunc(people, func(p chat.Person) bool { return p.ID == b.user.id })].LastSeen
			if got.Sub(at).Abs() > time.Minute {
				t.Errorf("%s: last seen %v, want %v", what, got, at)
			}
		}
		q.direct("anybody there?", bundle.Routine)
		want("only the node has answered", time.Time{})
		fetched := time.Now()
		q.fetchAll("B")
		q.rest(time.Hour)
		q.settle()
		want("a receipt that took an hour", fetched)
		must(b.session().SendLocation(t.Context(), chat.LocationDraft{To: q.in, Location: phoneAt(48, 0)}))
		q.settle()
		want("a position", fetched)

		off := chat.Policy{NoLastSeen: "quiet"}
		for _, who := range []string{"A", "B"} {
			q.everywhere(who, off)
			want("off for "+who, time.Time{})
			q.everywhere(who, chat.Policy{})
		}
		b.node.rule(b.user, off)
		q.readAll("B")
		q.settle()
		want("off, which only B's node knows", fetched)

		b.node.rule(b.user, chat.Policy{})
		q.says("B", "here")
		q.settle()
		want("a text", time.Now())
		q.off(8 * 24 * time.Hour)
		want("after a week", time.Time{})
	})
}

func TestLastSeenIgnoresAnUntrustedClock(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		q.direct("anybody there?", bundle.Routine)
		const ahead = 3 * time.Hour
		a.node.change(func() { a.node.skew = ahead })
		b.node.change(func() { b.node.untrusted = true })
		q.says("B", "here")
		q.settle()
		people := must(a.session().People(t.Context()))
		got := people[slices.IndexFunc(people, func(p chat.Person) bool { return p.ID == b.user.id })].LastSeen
		if want := time.Now().Add(ahead); got.Sub(want).Abs() > time.Minute {
			t.Errorf("last seen %v, want %v", got, want)
		}
	})
}
