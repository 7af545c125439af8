package users

import (
	crand "crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
)

// A battalion is many people on fewer nodes, and one room of the first. That one and the next four moderate.
type battalion struct {
	*pair
	all []*device
	in  identity.Conversation
}

func newBattalion(t testing.TB, people, nodes int) *battalion {
	b := &battalion{pair: &pair{world: newWorld(t)}}
	for i := range nodes {
		b.world.node(fmt.Sprint("node ", i)).store.shelves = map[string]map[string][]byte{}
	}
	for i := range people {
		b.all = append(b.all, b.device(b.user(fmt.Sprint(i)), b.nodes[i%nodes]))
	}
	b.up()
	for published := 0; published < people; time.Sleep(time.Millisecond) { // polls: benchmarks have no bubble to wait in
		b.change(func() { published = len(b.prekeys) })
	}
	return b
}

func (b *battalion) up() {
	for _, n := range b.nodes {
		n.up()
	}
	for _, d := range b.all {
		d.unlock()
	}
}

func idsOf(ds ...*device) (ids []identity.UserID) {
	for _, d := range ds {
		ids = append(ids, d.user.id)
	}
	return ids
}

func (b *battalion) found(members []*device) {
	s := b.all[0].session()
	b.in = must(s.CreateRoom(b.t.Context(), chat.RoomDraft{Edit: room.Edit{Title: new("Battalion")}, Members: idsOf(members...)})).In
	must(s.ChangeRoom(b.t.Context(), b.in, room.Change{Kind: envelope.OpSetRole, Users: idsOf(b.all[1:5]...), Role: room.Moderator}))
}

func textOf200() string {
	b := make([]byte, 150)
	crand.Read(b)
	return base64.StdEncoding.EncodeToString(b)
}

// A day is a battalion at work, and what was seen of it.
type day struct {
	*battalion
	r       *rand.Rand
	turn    int
	letters map[string]*letter
	counted map[*node]int
	bytes   map[string]int // of the bundles that were made, each once
	tallies int            // bundles
}

type letter struct {
	by      *device
	id      chat.MessageID
	meant   map[identity.UserID]bool
	sent    int           // turn
	reached map[*node]int // in which turn flooding could have brought it
	shown   []int         // turns
}

// TestADayOfABattalion has a room write and change while its nodes split anew at each turn.
// ROOM_DAY=full plays 500 people on 50 nodes with 1,000 messages, and prints the figures of
// field-tests/bench/FIGURES.md. ROOM_DAY=100,10,200 plays so many.
func TestADayOfABattalion(t *testing.T) {
	tier.Sweep(t)
	people, nodes, messages := 30, 6, 40
	if os.Getenv("ROOM_DAY") == "full" {
		people, nodes, messages = 500, 50, 1000
	}
	fmt.Sscanf(os.Getenv("ROOM_DAY"), "%d,%d,%d", &people, &nodes, &messages) // else as above
	synctest.Test(t, func(t *testing.T) {
		d := &day{battalion: newBattalion(t, people, nodes), r: rand.New(rand.NewPCG(1, 12)), letters: map[string]*letter{}, counted: map[*node]int{}, bytes: map[string]int{}}
		defer d.close()
		synctest.Wait()
		d.found(d.all[1 : people-4])
		d.count("founding")
		d.meetIn(1)
		const turns = 20
		for range turns {
			if d.r.IntN(5) < 2 {
				d.churn()
			}
			for range messages / turns {
				d.write(d.all[d.r.IntN(people/10+2)])
			}
			d.meetIn(1 + d.r.IntN(3))
			if d.turn%5 == 0 {
				d.sleep(receipts.Patience(people) / 2)
			}
		}
		for range 2 { // what was learnt is confirmed
			d.meetIn(1)
			d.sleep(receipts.Patience(people))
		}
		d.meetIn(1)
		d.check()
		d.report()
	})
}

func (d *day) churn() {
	by, whom := d.all[d.r.IntN(5)], d.all[len(d.all)-1-d.r.IntN(8)]
	change := room.Change{Kind: envelope.OpAdd, Users: idsOf(whom), Role: room.Member}
	if d.membersAt(by)[whom.user.id] {
		change = room.Change{Kind: envelope.OpRemove, Users: idsOf(whom)}
	}
	must(by.session().ChangeRoom(d.t.Context(), d.in, change))
	d.count("changes")
}

func (d *day) membersAt(by *device) map[identity.UserID]bool {
	in := map[identity.UserID]bool{}
	r, _ := by.session().Room(d.t.Context(), d.in) // none for who never was in it
	for _, m := range r.Members {
		in[m.ID] = true
	}
	return in
}

func (d *day) write(by *device) {
	text := textOf200()
	m := must(by.session().Send(d.t.Context(), chat.Draft{To: d.in, Text: text}))
	d.letters[text] = &letter{by: by, id: m.ID, meant: d.membersAt(by), sent: d.turn, reached: map[*node]int{by.node: d.turn}}
	by.node.change(func() {
		h := by.node.held[bySeq(by.node.held)[len(by.node.held)-1]]
		size := len(h.b.Header.Raw()) + len(h.b.Payload)
		d.bytes["texts"] += size
		d.bytes["changes"] -= size
	})
	d.count("changes") // the first text after a split needs an epoch for all
}

// count books what was made since the last call. Tallies are booked as such.
func (d *day) count(what string) {
	synctest.Wait()
	for _, n := range d.nodes {
		var made []bundle.Bundle
		n.change(func() {
			for _, h := range n.held {
				if h.own && h.seq > d.counted[n] {
					made = append(made, h.b)
				}
			}
			d.counted[n] = n.seq
		})
		for _, b := range made {
			as := what
			if what != "founding" && d.isTally(n, b) {
				as = "receipts"
				d.tallies++
			}
			d.bytes[as] += len(b.Header.Raw()) + len(b.Payload)
		}
	}
}

func (d *day) isTally(n *node, b bundle.Bundle) bool {
	err := envelope.ErrUnknownEpoch
	for _, dev := range d.all {
		if dev.node == n && b.Header.Kind == bundle.KindMessage && errors.Is(err, envelope.ErrUnknownEpoch) {
			locked(d.t, dev.session(), func(s *Session) error {
				var m *envelope.Opened
				if m, err = s.parts.Epochs.Ring.Open(b.Header.Tag, b.Header.Raw(), b.Payload); err == nil {
					s.parts.Epochs.Ring.Refuse(m)
				}
				return nil
			})
		}
	}
	return errors.Is(err, envelope.ErrJoint)
}

// meetIn lets the nodes meet in some parts, for one turn. People read a text in the turn that it comes.
func (d *day) meetIn(parts int) {
	sides := make([][]*node, parts)
	for _, n := range d.nodes {
		i := d.r.IntN(parts)
		sides[i] = append(sides[i], n)
	}
	for _, side := range slices.DeleteFunc(sides, func(side []*node) bool { return side == nil }) {
		for _, n := range side[1:] {
			give(n, side[0])
		}
		for _, n := range side[1:] {
			give(side[0], n)
		}
		for _, l := range d.letters {
			if slices.ContainsFunc(side, func(n *node) bool { _, has := l.reached[n]; return has }) {
				for _, n := range side {
					if _, has := l.reached[n]; !has {
						l.reached[n] = d.turn
					}
				}
			}
		}
	}
	d.rest(time.Second)
	d.read()
	d.rest(4 * time.Second)
	d.count("answers")
	d.turn++
}

func (d *day) read() {
	for _, n := range d.nodes {
		n.change(func() { n.updates = nil })
	}
	for _, dev := range d.all {
		s := dev.session()
		for before, more := (chat.MessageID{}), true; more; {
			ms, _ := s.Messages(d.t.Context(), s.parts.Hist.ConvOf(d.in), before, 50)
			unread := slices.DeleteFunc(slices.Clone(ms), func(m chat.Message) bool { return !m.Unread })
			for _, m := range unread {
				must(s.Read(d.t.Context(), m.ID))
				l := d.letters[m.Text]
				if l.shown = append(l.shown, d.turn); !l.meant[dev.user.id] {
					d.t.Errorf("%s has a text that was not for them", dev.user.name)
				}
			}
			locked(d.t, s, func(s *Session) error {
				c := s.parts.Hist.Convs[s.parts.Hist.ConvOf(d.in)]
				more = len(ms) > 0 && c.Unread > 0
				return nil
			})
			if more {
				before = ms[0].ID
			}
		}
	}
}

// sleep lets time pass with all nodes off: one that runs ticks every second.
func (d *day) sleep(long time.Duration) {
	d.close()
	time.Sleep(long) // virtual time
	d.up()
	d.rest(3 * time.Second)
	d.count("answers")
}

func (d *day) check() {
	want := d.membersAt(d.all[0])
	for _, dev := range d.all {
		if got := d.membersAt(dev); want[dev.user.id] && !maps.Equal(got, want) || !want[dev.user.id] && got[dev.user.id] {
			d.t.Errorf("%s sees %d members, the owner %d", dev.user.name, len(got), len(want))
		}
	}
	var seen [][]string
	for i := 0; i < len(d.all); i += 1 + len(d.all)/50 {
		var all []string
		locked(d.t, d.all[i].session(), func(s *Session) error {
			for r, err := range s.parts.Hist.Newest(s.parts.Hist.ConvOf(d.in)) {
				all = append(all, must(r, err).Text)
			}
			return nil
		})
		seen = append(seen, all)
	}
	wantOneOrder(d.t, seen)
	for _, l := range d.letters {
		for _, r := range l.by.message(l.id).Readers {
			if want[r.ID] && r.State != chat.StateRead {
				d.t.Fatalf("the text of turn %d is %s with %s", l.sent, r.State, r.Name)
			}
		}
	}
	if r := must(d.all[7].session().Room(d.t.Context(), d.in)).Removal; r == nil || len(r.Unaware) > 0 {
		d.t.Errorf("the last removal: %+v", r)
	}
}

func (d *day) report() {
	var took, least int
	for _, l := range d.letters {
		var could []int
		for _, dev := range d.all {
			if l.meant[dev.user.id] && dev != l.by {
				could = append(could, l.reached[dev.node])
			}
		}
		slices.Sort(could)
		nth := len(could) * 95 / 100
		if len(l.shown) < nth {
			d.t.Fatalf("the text of turn %d was shown to %d of %d", l.sent, len(l.shown), len(could))
		}
		took, least = took+l.shown[nth-1]-l.sent+1, least+could[nth-1]-l.sent+1
	}
	n := len(d.letters)
	d.t.Logf("%d texts; 95 %% have one after %.2f turns, flooding takes %.2f; founding %d B; for each text: itself %d B, receipts %d B (%d bundles in all), changes %d B, what members ask and answer after them %d B",
		n, float64(took)/float64(n), float64(least)/float64(n), d.bytes["founding"], d.bytes["texts"]/n, d.bytes["receipts"]/n, d.tallies, d.bytes["changes"]/n, d.bytes["answers"]/n)
	if d.tallies == 0 {
		d.t.Error("no tallies were counted")
	}
	if n >= 2*len(d.all) && len(d.all) >= 10*len(d.nodes) && d.bytes["receipts"] > d.bytes["texts"] { // LARGE.md says where it holds
		d.t.Error("receipts cost more than the texts")
	}
	if took > least*11/10 {
		d.t.Error("texts wait for keys or news")
	}
}
