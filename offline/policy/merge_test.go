package policy

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
)

// An editor is an admin's node. Like every node it keeps each admin's newest version.
type editor struct {
	t        *testing.T
	key      identity.PrivateKey
	known    []Version
	restored time.Time
}

func (e *editor) hear(versions ...Version) {
	for _, v := range versions {
		i := slices.IndexFunc(e.known, func(o Version) bool { return o.author() == v.author() })
		if i < 0 {
			e.known = append(e.known, v)
		} else if v.Sequence > e.known[i].Sequence {
			e.known[i] = v
		}
	}
}

func (e *editor) push(changes ...func(*Config)) {
	e.t.Helper()
	for _, change := range changes {
		base := Base(e.known)
		c := base.Config
		if base.Sequence == 0 || base.Withdrawn {
			c = group(0, Allowed)
		}
		c.Sequence, c.Members = base.Seen+1, slices.Clone(c.Members)
		change(&c)
		c.Follow(e.known, e.key.Public().ID(), e.restored)
		e.hear(version(e.t, FromMesh, e.key, c))
	}
}

func option(name, value string) func(*Config) {
	row, _ := Find(name)
	return func(c *Config) {
		if err := row.Set(c, value); err != nil {
			panic(err)
		}
	}
}

func add(ids ...identity.UserID) func(*Config) {
	return func(c *Config) { c.Members = append(c.Members, ids...) }
}

func remove(ids ...identity.UserID) func(*Config) {
	return func(c *Config) {
		c.Members = slices.DeleteFunc(c.Members, func(id identity.UserID) bool { return slices.Contains(ids, id) })
	}
}

func rooms(titles ...string) func(*Config) { return func(c *Config) { c.Rooms = titles } }

func withdraw(c *Config) {
	*c = Config{Group: c.Group, Sequence: c.Sequence, Switches: Allowed, Withdrawn: true}
}

func summary(g Group) string {
	var members []byte
	for _, id := range g.Members {
		members = append(members, id[0])
	}
	return fmt.Sprint(g.Values(), members, g.Rooms, g.Clear, len(g.Disputed), g.Compliance[0])
}

func TestConcurrentVersionsMergeByField(t *testing.T) {
	type changes = []func(*Config)
	chatter := changes{option("quick-answer", "Wilco"), option("tag", "green:X")}
	crowd := many(maxRemoved + 1)
	for name, c := range map[string]struct {
		first, a, b changes
		want        string
	}{
		"a ban and a removal survive higher numbers": {nil, changes{func(c *Config) { option("location", Off)(c); remove(user(3))(c) }}, chatter,
			"map[files:off location:off quick-answer:Wilco tag:green:X] [1 2] [Ops] [] 0 0"},
		"so do a lifted ban and a new member": {nil, changes{option("files", On), add(user(4))}, changes{option("video", Off)}, "map[video:off] [1 2 3 4] [Ops] [] 0 0"},
		"the stricter of two changes":         {nil, changes{option("max-file", "1MB")}, changes{option("max-file", "5MB"), option("max-file", "9MB")}, "map[files:off max-file:1MB] [1 2 3] [Ops] [] 0 0"},
		"a removal beats adding again":        {nil, changes{remove(user(3))}, changes{remove(user(3)), add(user(3))}, "map[files:off] [1 2] [Ops] [] 0 0"},
		"a known removal can be undone":       {changes{remove(user(3))}, changes{add(user(3))}, changes{option("files", On)}, "map[] [1 2 3] [Ops] [] 0 0"},
		"rooms":                               {nil, changes{rooms()}, changes{rooms("Aid", "Ops")}, "map[files:off] [1 2 3] [Aid] [] 0 0"},
		"a closed room is not forwarded":      {nil, changes{rooms()}, changes{func(c *Config) { c.Clear = c.Rooms }}, "map[files:off] [1 2 3] [] [] 0 0"},
		"more removals than are listed":       {changes{add(crowd...)}, changes{remove(crowd...)}, changes{option("files", On), option("map", Off)}, "map[map:off] [1 2 3] [Ops] [] 0 0"},
		"a withdrawal with the lower number":  {nil, changes{withdraw}, changes{option("video", Off), add(user(4))}, "map[video:off] [4] [] [] 0 0"},
		"a withdrawal with the higher number": {nil, changes{option("map", Off), withdraw}, changes{option("video", Off)}, "map[video:off] [] [] [] 0 0"},
		"one names an archive user":           {nil, changes{func(c *Config) { c.Compliance = user(9) }}, changes{option("files", On), rooms()}, "map[] [1 2 3] [] [] 0 9"},
		"each names another":                  {nil, changes{func(c *Config) { c.Compliance = user(9) }}, changes{func(c *Config) { c.Compliance = user(8) }}, "map[files:off] [1 2 3] [Ops] [] 0 0"},
	} {
		for _, keys := range [][2]identity.PrivateKey{{adminA, adminB}, {adminB, adminA}} {
			a, b := &editor{t: t, key: keys[0]}, &editor{t: t, key: keys[1]}
			first := group(1, Switches{Location: true}, user(1), user(2), user(3))
			first.Rooms = []string{"Ops"}
			a.hear(version(t, FromMesh, adminA, first)) // as an earlier release signs it
			a.push(c.first...)
			b.hear(a.known...)
			a.push(c.a...)
			b.push(c.b...)
			a.hear(b.known...)
			b.hear(a.known...)
			st := Judge(a.known)
			if len(st.Groups) != 1 || summary(st.Groups[0]) != c.want || !st.Groups[0].Merged || st.Groups[0].Against != nil {
				t.Fatalf("%s: %d groups, %s, want %s", name, len(st.Groups), summary(Base(a.known)), c.want)
			}
			if !reflect.DeepEqual(st, Judge(b.known)) {
				t.Errorf("%s: the order of arrival matters", name)
			}
			b.push(func(*Config) {})
			if g := Judge(b.known).Groups[0]; g.Merged || summary(g) != c.want {
				t.Errorf("%s, after the next version: merged %v, %s", name, g.Merged, summary(g))
			}
		}
	}
}

// An earlier release's version says neither what it knew nor what it changed.
func TestVersionsWithoutAHistory(t *testing.T) {
	a := &editor{t: t, key: adminA}
	a.push(add(user(1), user(2)), option("video", Off), option("map", Off))
	lower := version(t, FromMesh, adminB, group(2, Switches{Files: true}, user(1)))
	if g := Judge(append(a.known, lower)).Groups[0]; summary(g) != "map[location:off map:off video:off] [1 2] [] [] 1 0" || !g.Merged {
		t.Errorf("a lower number: %s", summary(g))
	}
	higher := version(t, FromMesh, adminB, group(4, Allowed, user(1)))
	if g := Judge(append(a.known, higher)).Groups[0]; summary(g) != "map[] [1] [] [] 0 0" || g.Merged {
		t.Errorf("a higher number: %s", summary(g))
	}
}

// Three admins change one group and meet at random. A ban or a removal holds in the end
// unless somebody who knew of it has undone it.
func TestNoBanIsUndoneUnknowingly(t *testing.T) {
	tier.Slow(t)
	names := []string{"files", "video", "map"}
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var admins [3]*editor
		var knows [3]map[int]bool // steps
		for i := range admins {
			admins[i], knows[i] = &editor{t: t, key: identity.PrivateKeyFromSeed([32]byte{byte(i)})}, map[int]bool{}
		}
		bans := map[int]int{} // by step: a switch, or from 3 on a member
		banned := func(c Config, what int) bool {
			if what < len(names) {
				return c.Values()[names[what]] == Off
			}
			return !c.lists(user(byte(what)))
		}
		for step := range 40 {
			i, j, what := rnd.IntN(3), rnd.IntN(3), rnd.IntN(6)
			if rnd.IntN(3) == 0 {
				admins[i].hear(admins[j].known...)
				for s := range knows[j] {
					knows[i][s] = true
				}
				continue
			}
			admins[i].push(func(c *Config) {
				lift, change := banned(*c, what), remove(user(byte(what)))
				switch {
				case what < len(names):
					change = option(names[what], map[bool]string{true: On, false: Off}[lift])
				case lift:
					change = add(user(byte(what)))
				}
				for s, old := range bans {
					if old == what && knows[i][s] {
						delete(bans, s)
					}
				}
				if change(c); !lift {
					bans[step], knows[i][step] = what, true
				}
			})
		}
		all := &editor{}
		all.hear(slices.Concat(admins[0].known, admins[1].known, admins[2].known)...)
		want := Judge(all.known)
		for range permutations(all.known) {
			if !reflect.DeepEqual(Judge(all.known), want) {
				t.Fatalf("seed %d: the order of arrival matters", seed)
			}
		}
		for step, what := range bans {
			if !banned(want.Groups[0].Config, what) {
				t.Errorf("seed %d: step %d is undone: %s", seed, step, summary(want.Groups[0]))
			}
		}
	}
}

func TestHistoryStaysSmall(t *testing.T) {
	a, b := &editor{t: t, key: adminA}, &editor{t: t, key: adminB}
	for i, id := range many(150) {
		a.push(add(id), option("keep-days", fmt.Sprint(i+1)))
		b.hear(a.known...)
		b.push(remove(id))
		a.hear(b.known...)
	}
	if g := Base(a.known); g.history == nil || len(g.Signed.Raw()) > 1400 {
		t.Errorf("%d edits in %d bytes", len(g.history), len(g.Signed.Raw()))
	}
	for _, row := range Table {
		if row.bit() == 0 || row.bit() >= fieldClear {
			t.Errorf("%s has no bit in an edit", row.Name)
		}
	}
}

func TestARestoredAdminMergesWithWhatItForgot(t *testing.T) {
	for forgotten := range uint64(3) { // numbered below, like and above the new version
		backup := version(t, FromMesh, adminA, group(1, Allowed, user(1), user(2)))
		lost := group(2+forgotten, Allowed, user(1), user(2))
		option("location", "off")(&lost)
		restored := editor{t: t, key: adminA, known: []Version{backup}, restored: time.Unix(7, 0)}
		restored.push(remove(user(2)), option("atak", "off"))
		restored.hear(version(t, FromMesh, adminA, lost))

		want := lost
		option("atak", "off")(&want)
		g := Judge(restored.known).Groups[0]
		if g.Switches != want.Switches || len(g.Members) != 1 || !g.Merged || len(g.Against) > 0 {
			t.Errorf("version %d was forgotten: %s", lost.Sequence, summary(g))
		}
		restored.push(option("location", "on"), option("atak", "on"))
		if g := Judge(restored.known).Groups[0]; g.Switches != Allowed || g.Merged {
			t.Errorf("the bans cannot be lifted: %s", summary(g))
		}
	}
}

func TestTAKProfilesMergeByField(t *testing.T) {
	a, b := &editor{t: t, key: adminA}, &editor{t: t, key: adminB}
	a.push(option("tak-team", "Blue"), option("tak-role", "HQ"))
	b.hear(a.known...)
	a.push(option("tak-team", "Red"), option("tak-callsign", "ann=SIX"))
	b.push(option("tak-role", None), option("tak-callsign", "bob=DOC"))
	a.hear(b.known...)
	if got := Base(a.known).Switches; got.TAKTeam != "Red" || got.TAKRole != "" || got.Callsign("ann") != "SIX" || got.Callsign("bob") != "DOC" {
		t.Errorf("%+v", got)
	}
}
