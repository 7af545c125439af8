package users

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/node/chat/internal/chat"
)

// notedRooms are the states of rooms in a reader's queue: who made each, and who is in it.
func notedRooms(t *testing.T, reader *device) (states []string) {
	var last time.Time
	refs := map[chat.Ref]bool{}
	for _, e := range reader.queue(t) {
		if e.Room == nil {
			continue
		}
		var names []string
		for _, u := range e.Room.After.Members {
			names = append(names, e.Room.Names[u])
		}
		slices.Sort(names)
		states = append(states, e.From.Name+":"+strings.Join(names, "")+e.Room.After.Description)
		if refs[e.Ref] || e.Sent.Before(last) {
			t.Errorf("%v: the last has the name of another, or is dated before one", states)
		}
		refs[e.Ref], last = true, e.Sent
	}
	return states
}

// apartFromTheArchive has A and B in a group, and E as the reader. The first of B's changes
// reaches E last, so that all count at once.
func apartFromTheArchive(t *testing.T, changes func(q *squad), then func(t *testing.T, q *squad, reader *device)) {
	inSquad(t, 5, func(t *testing.T, q *squad) {
		reader := q.one("E")
		q.nameEverywhere(reader.user)
		q.meetFor(time.Minute)
		q.create(true, "B")
		q.settle()
		changes(q)
		then(t, q, reader)
	})
}

// lateNews lets a reader have what B has made since, the newest first.
func (q *squad) lateNews(reader *device, since int) {
	var made []*heldBundle
	q.b.change(func() {
		for _, id := range bySeq(q.b.held) {
			if h := q.b.held[id]; h.seq > since {
				made = append(made, h)
			}
		}
	})
	for _, h := range slices.Backward(made) {
		reader.node.change(func() { reader.node.accept(h.b, 0, true) })
		q.rest(time.Millisecond)
	}
}

func TestArchiveNotesEachChangeOfASplit(t *testing.T) {
	for _, trouble := range []string{"none", "restart", "failed commit"} {
		t.Run(trouble, func(t *testing.T) {
			var since int
			apartFromTheArchive(t, func(q *squad) {
				q.b.change(func() { since = q.b.seq })
				for _, c := range []room.Change{q.add("C"), q.remove("C"), q.add("D")} {
					q.rest(time.Second)
					q.do("B", c)
					q.rest(time.Second)
				}
			}, func(t *testing.T, q *squad, reader *device) {
				switch n := reader.node; trouble {
				case "restart":
					n.restart()
				case "failed commit":
					n.change(func() { n.failing = errors.New("test: the disk fails") })
					q.lateNews(reader, since)
					n.change(func() { n.failing = nil })
				}
				q.lateNews(reader, since)
				q.meetFor(5 * time.Minute)
				got := slices.Compact(notedRooms(t, reader))
				if want := []string{"A:AB", "B:ABC", "B:AB", "B:ABD"}; !slices.Equal(got, want) {
					t.Errorf("the archive has %v, want %v", got, want)
				}
			})
		})
	}
}

func TestArchiveNotesSoManyChangesAtOnce(t *testing.T) {
	var since int
	apartFromTheArchive(t, func(q *squad) {
		q.b.change(func() { since = q.b.seq })
		for i := range 70 {
			q.do("B", set(room.Edit{Description: new(fmt.Sprint(i))}))
			q.rest(time.Second)
		}
	}, func(t *testing.T, q *squad, reader *device) {
		q.lateNews(reader, since)
		q.meetFor(5 * time.Minute)
		if got := notedRooms(t, reader); len(got) != 1+64 || got[1] != "B:AB6" || got[64] != "B:AB69" {
			t.Errorf("the archive has %v, want the first state and the last 64", got)
		}
	})
}
