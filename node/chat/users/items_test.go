package users

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func (d *device) tryItem(draft chat.ItemDraft) (chat.Item, error) {
	if draft.Space == "" {
		draft.Space = "map"
	}
	return d.talk().Items().Put(d.node.w.t.Context(), draft)
}

func (d *device) putItem(in identity.Conversation, key, body string) chat.Item {
	time.Sleep(time.Millisecond) // of the test's own clock: each version is later than the one before
	return must(d.tryItem(chat.ItemDraft{To: in, Key: key, Body: []byte(body)}))
}

func (d *device) items(space string) []chat.Item {
	return must(d.talk().Items().List(d.node.w.t.Context(), space, ""))
}

func (q *squad) wantItems(at, want string) {
	q.t.Helper()
	for _, d := range q.who(at) {
		var got []string
		for _, i := range d.items("map") {
			if !i.Deleted {
				got = append(got, fmt.Sprintf("%s=%s:%s", i.Key, i.Body, i.Author.Name))
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			q.t.Errorf("%s has %q, want %q", d.user.name, got, want)
		}
	}
}

var toAll identity.Conversation

// inNetwork is inSquad where each node has heard of those who came after it.
func inNetwork(t *testing.T, n int, do func(t *testing.T, q *squad)) {
	inSquad(t, n, func(t *testing.T, q *squad) {
		q.hearRoster()
		do(t, q)
	})
}

func (w *world) hearRoster() {
	for _, n := range w.nodes {
		n.rosterChanged()
	}
	w.rest(2 * time.Second)
}

func TestItemsGoToEverybodyWithoutSetUpAndStandInNoChat(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		a.putItem(toAll, "tank", "first place")
		q.settle()
		q.wantItems("ABC", "tank=first place:A")
		if i := a.items("map")[0]; !i.Everybody || i.Readers != 2 || len(i.Reached) != 2 {
			t.Errorf("its author knows %+v", i)
		}
		b.putItem(toAll, "tank", "second place")
		q.settle()
		q.wantItems("ABC", "tank=second place:B")
		wantShredded(t, "first place", q.all...)
		for _, d := range q.all {
			if cs, rs := must(d.session().Conversations(t.Context())), must(d.session().Rooms(t.Context())); len(cs)+len(rs) > 0 {
				t.Errorf("%s lists %v and %v", d.user.name, cs, rs)
			}
			if disk := d.node.dump(); bytes.Contains(disk, []byte("second place")) || bytes.Contains(disk, []byte("tank")) {
				t.Errorf("it lies in the clear at %s", d.user.name)
			}
		}
		b.node.restart0(t)
		b.unlock()
		q.wantItems("B", "tank=second place:B")

		q.in = must(a.talk().Items().Everybody(t.Context()))
		q.says("A", "to all")
		q.settle()
		q.wantTexts("BC", "to all")
		if rs := must(b.session().Rooms(t.Context())); len(rs) != 1 || rs[0].Title != "Everybody" {
			t.Errorf("with a text in it, the rooms are %v", rs)
		}
	})
}

func TestItemsComeOutAlikeInAnyOrder(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		q.create(true, "BCD")
		q.settle()
		for _, d := range q.all {
			d.putItem(q.in, "gone", "old")
		}
		q.settle()
		q.one("A").putItem(q.in, "x", "west")
		q.one("A").putItem(q.in, "gone", "moved")
		q.one("D").putItem(q.in, "x", "east")
		q.one("D").putItem(q.in, "gone", "")
		q.among("AB")
		q.among("CD")
		q.wantItems("AB", "gone=moved:A x=west:A")
		q.wantItems("CD", "x=east:D")
		q.settle()
		q.wantItems("ABCD", "x=east:D")
		wantShredded(t, "moved", q.all...)
	})
}

func TestAnEndedItemIsShreddedAndNoOlderOneComesBack(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		q.one("A").putItem(q.in, "x", "older and lasting")
		time.Sleep(time.Second)
		must(q.one("B").tryItem(chat.ItemDraft{To: q.in, Key: "x", Body: []byte("newer and short"), TTL: 5 * time.Minute}))
		q.among("BC")
		q.wantItems("BC", "x=newer and short:B")
		q.rest(8 * time.Minute)
		wantShredded(t, "newer and short", q.who("BC")...)
		q.settle()
		q.wantItems("BC", "")
		q.one("C").putItem(q.in, "x", "anew")
		q.settle()
		q.wantItems("ABC", "x=anew:C")
	})
}

func TestOnlyItsAuthorChangesAPersonalItem(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		must(q.one("A").tryItem(chat.ItemDraft{Key: "911", Body: []byte("help"), Personal: true, Precedence: bundle.Flash}))
		q.settle()
		must(q.one("B").tryItem(chat.ItemDraft{Key: "911", Personal: true}))
		q.one("B").putItem(toAll, "911", "")
		q.settle()
		q.wantItems("AB", "911=help:A")
	})
}

func TestWhoJoinsLaterGetsTheItemsAndNoOutsiderDoes(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		q.one("A").putItem(q.in, "a", "1")
		q.one("B").putItem(q.in, "b", "2")
		q.one("B").putItem(q.in, "c", "3")
		q.says("A", "not for newcomers")
		q.settle()
		q.one("A").putItem(q.in, "c", "")
		q.do("A", q.add("C"))
		q.settle()
		q.wantItems("ABC", "a=1:A b=2:B")
		q.wantItems("D", "")
		q.wantTexts("C")
	})
}

func TestItemsOfSomebodyAloneReachWhoComes(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.a.hide(q.one("B").user)
		q.a.rosterChanged()
		q.rest(time.Second)
		q.one("A").putItem(toAll, "x", "early")
		q.a.show(q.one("B").user)
		q.rest(2 * time.Minute)
		q.settle()
		q.wantItems("AB", "x=early:A")
	})
}

func TestItemsFollowThePolicyOnBothEnds(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		b.putItem(toAll, "x", "allowed")
		q.settle()
		q.b.rule(a.user, chat.Policy{NoLocation: "guests"}) // A's node has not heard
		a.putItem(toAll, "x", "barred")
		q.settle()
		q.wantItems("B", "x=allowed:B")
		q.b.rule(a.user, chat.Policy{})
		q.settle()
		q.wantItems("AB", "x=barred:A")
		q.a.rule(a.user, chat.Policy{NoLocation: "guests"})
		if _, err := a.tryItem(chat.ItemDraft{Key: "y", Body: []byte("no")}); !errors.As(err, new(*chat.PolicyError)) {
			t.Errorf("against the policy: %v", err)
		}
	})
}

func TestItemsAreArchived(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.hearRoster()
		p.nameEverywhere(dk.user)
		p.da.putItem(identity.With(p.db.user.id), "x", "one")
		p.settle()
		p.da.putItem(toAll, "x", "two")
		p.settle()
		var got []string
		for _, e := range dk.queue(t) {
			if e.Type == chat.TypeItem {
				got = append(got, e.Item.Key+string(e.Item.Body))
			}
		}
		if !slices.Equal(got, []string{"xone", "xtwo"}) || len(dk.items("map")) > 0 {
			t.Errorf("the archive has %q", got)
		}
	})
}

func TestAnItemWaitsForADeviceThatUnderstandsIt(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		b := q.one("B").user
		q.change(func() { b.old = true })
		q.one("A").putItem(identity.With(b.id), "x", "new")
		q.settle()
		q.wantItems("B", "")
		q.change(func() { b.old = false })
		q.a.rosterChanged()
		q.settle()
		q.wantItems("B", "x=new:A")
	})
}

func TestItemsAreBoundedAndListedBySpace(t *testing.T) {
	tier.Slow(t)
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		a, big := q.one("A"), noise(content.MaxItemBody)
		if _, err := a.tryItem(chat.ItemDraft{Key: "x", Body: append(big, 0)}); !errors.Is(err, chat.ErrInvalid) {
			t.Errorf("too large: %v", err)
		}
		draft := func(n int, body []byte) chat.ItemDraft {
			return chat.ItemDraft{Space: fmt.Sprint("mission/", n%10), Key: fmt.Sprint(n), Body: body}
		}
		const most = chat.MaxItemBytes / content.MaxItemBody
		for n := range most {
			must(a.tryItem(draft(n, big)))
		}
		if _, err := a.tryItem(draft(most, big)); !errors.Is(err, chat.ErrState) {
			t.Errorf("one too many: %v", err)
		}
		must(a.tryItem(draft(0, nil)))
		must(a.tryItem(draft(most, big)))
		if all, one, other := len(a.items("mission")), len(a.items("mission/1")), len(a.items("map")); all != most+1 || one != most/10 || other != 0 {
			t.Errorf("%d in all, %d in one, %d in another space", all, one, other)
		}
	})
}
