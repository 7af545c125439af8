package users

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
)

// indexValues spares the fake store a scan of all values for each list.
func (s *fakeStore) indexValues() {
	s.shelves = map[string]map[string][]byte{}
	for k, v := range s.kv {
		bucket, key, _ := strings.Cut(k, "\x00")
		shelf := shelfOf(bucket, key)
		if s.shelves[shelf] == nil {
			s.shelves[shelf] = map[string][]byte{}
		}
		s.shelves[shelf][k] = v
	}
}

// The work is counted in rows and values read from the store, at the writer and at a reader,
// upkeep included. SAVED_FILES sets the larger number; make field runs 5,000.
func TestAddingASavedFileCostsTheSameAmongMany(t *testing.T) {
	tier.Sweep(t)
	many := must(strconv.Atoi(cmp.Or(os.Getenv("SAVED_FILES"), "150")))
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		for _, n := range q.nodes {
			n.change(n.store.indexValues)
		}
		present := 0
		add := func() {
			present++
			q.put("A", fmt.Sprint("day ", present%7), fmt.Sprint(present), "x")
		}
		// The least of three leaves out what is done once a minute or for a new epoch.
		costAmong := func(n int) (least int) {
			for present < n {
				if add(); present%250 == 0 {
					q.settle()
				}
			}
			q.settle()
			for range 3 {
				for _, n := range q.nodes {
					n.change(func() { n.store.reads = 0 })
				}
				add()
				q.settle()
				reads := 0
				for _, n := range q.nodes {
					n.change(func() { reads += n.store.reads })
				}
				least = min(cmp.Or(least, reads), reads)
			}
			return least
		}
		few, more := costAmong(50), costAmong(many)
		t.Logf("%d reads among 50 files, %d among %d", few, more, many)
		if more > few+20 { // the order of events moves a few
			t.Error("the work grows with the number of files")
		}
		if got := len(must(q.one("B").drawers().List(t.Context(), q.in)).Entries); got != present {
			t.Errorf("the reader has %d of %d files", got, present)
		}
	})
}

func TestOneEntryIsNamedAsInTheList(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		ctx, rng := t.Context(), rand.New(rand.NewPCG(1, 2))
		pick := func(of ...string) string { return of[rng.IntN(len(of))] }
		for range 30 {
			by, folder, name := pick("A", "B"), pick("", "", "", "a", "a (3)/b"), pick("a", "a", "a (2)", "b")
			d := q.one(by).drawers()
			switch list, act := must(d.List(ctx, q.in)).Entries, rng.IntN(7); {
			case len(list) == 0 || act < 3:
				q.put(by, folder, name, "x")
			case act < 5:
				must(d.Move(ctx, q.in, list[rng.IntN(len(list))].ID, folder, name))
			case act < 6:
				q.ok(d.Remove(ctx, q.in, list[rng.IntN(len(list))].ID))
			case d.MoveFolder(ctx, q.in, name, "") != nil:
				q.ok(d.MoveFolder(ctx, q.in, "", name))
			}
			q.rest(time.Second)
			q.settle()
			for _, d := range q.who("AB") {
				for _, want := range must(d.drawers().List(ctx, q.in)).Entries {
					got, r, err := d.drawers().Open(ctx, q.in, want.ID)
					if err != nil || got.Name != want.Name || got.Folder != want.Folder {
						t.Fatalf("%q in %q is listed as %q in %q: %v", got.Name, got.Folder, want.Name, want.Folder, err)
					}
					r.Close()
				}
			}
		}
	})
}
