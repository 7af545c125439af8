package roster

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/typed"
)

// checkListing compares the cached and indexed views with the state.
func checkListing(t testing.TB, r *Roster) {
	t.Helper()
	r.mu.RLock()
	want := r.allUsers()
	for id := range r.state.users {
		if cached, read := r.view(id), r.readView(id); !reflect.DeepEqual(cached, read) {
			t.Errorf("the cache has %v, want %v", cached, read)
		}
	}
	r.mu.RUnlock()
	if got := r.Users(); !slices.Equal(got, want) {
		t.Fatalf("Users() = %v, want %v", got, want)
	}
	for _, u := range want {
		if got := r.Holders(u.Name); !slices.Contains(got, u.ID) {
			t.Fatalf("Holders(%q) = %v, want %v among them", u.Name, got, u.ID)
		}
		named := typed.Named(want, func(u User) string { return u.Name }, u.Name)
		if got := r.ByName(u.Name); !slices.Equal(got, named) {
			t.Fatalf("ByName(%q) = %v, want %v", u.Name, got, named)
		}
	}
}

func TestChangedUsersMissesNoChange(t *testing.T) {
	n := newNetwork(t, "eagle")
	anna, bert := n.person("anna"), n.person("bert")
	ticket := n.ticket("carol", 1)
	carol, node := n.redeem(ticket, "carol")
	thief, _ := n.redeem(ticket, "thief")
	revocation, err := n.roster().Revoke(n.admin, n.clock.Now(), bert.chain.Leaf().Key)
	objects := slices.Concat(n.objects(anna, "Anna"), n.objects(bert, "Bert"), n.objects(carol, "Carol"), n.objects(thief, "Thief"), []Object{
		Certificate(node), ok(t, revocation, err), n.profile(anna.id, "Zoe", 9, anna.device), Certificate(n.deviceOf(anna, seeded("tablet"))),
	})
	start := n.clock.Now()
	for seed := range uint64(20) {
		n.clock.set(start, true)
		r, revision := n.roster(), uint64(0)
		views := map[identity.UserID][]any{}
		check := func() {
			t.Helper()
			checkListing(t, r)
			changed, current, all := r.ChangedUsers(revision)
			revision = current
			for _, id := range []identity.UserID{anna.id, bert.id, carol.id} {
				u, _ := r.User(id)
				view := []any{u, r.Devices(id)}
				if !all && !slices.Contains(changed, id) && !reflect.DeepEqual(view, views[id]) {
					t.Fatalf("seed %d: changed users = %v, want %v among them", seed, changed, id)
				}
				views[id] = view
			}
		}
		for _, o := range shuffled(seed, objects) {
			if err := r.Apply(ok2(t)(r.Seal(o))); err != nil {
				t.Fatal(err)
			}
			check()
		}
		end := anna.chain.Until()
		n.clock.set(end.Add(-time.Second), true)
		check()
		n.clock.set(end, true)
		check()
		n.clock.set(end, false)
		check()
	}
}

func TestChangeLogIsBounded(t *testing.T) {
	var log changeLog
	clock := &fixedClock{now: epoch}
	_, revision, _ := log.since(0, clock)
	for range maxLoggedChanges + 1 {
		log.addUser(uid("anna"))
	}
	if _, _, all := log.since(revision, clock); !all || len(log.users) != 0 {
		t.Errorf("after an overflow all = %v with %d entries, want true with 0", all, len(log.users))
	}
}

// addPerson does what enrolling somebody asks of a roster: it checks the name, takes the person's
// objects, and lists the users.
func (n *network) addPerson(r *Roster, name string) {
	if len(r.Holders(name))+len(r.Gone(name)) > 0 {
		n.t.Fatalf("the name %q is taken, want it free", name)
	}
	n.accept(r, n.objects(n.person(name), name)...)
	r.Users()
}

func TestAddingAPersonAmongMany(t *testing.T) {
	n := newNetwork(t, "eagle")
	var cost []float64
	for _, people := range []int{20, 200} {
		r, _ := n.crowd(people)
		added := 0
		cost = append(cost, testing.AllocsPerRun(5, func() {
			added++
			n.addPerson(r, fmt.Sprint("New ", added))
		}))
	}
	if cost[1] > 1.25*cost[0] {
		t.Errorf("allocations among 200 = %v, want about the %v among 20", cost[1], cost[0])
	}
}
