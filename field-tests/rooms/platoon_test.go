//go:build field

package rooms

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// The people of a platoon, by the node that they share.
const (
	atAlpha   = "alice anna arne axel"
	atBravo   = "bob beth bert bill"
	atCharlie = "carol cleo carl cato"
	platoon   = atAlpha + " " + atBravo + " " + atCharlie
)

// TestDayOfAPlatoon has a room of more than 8 devices on three nodes in a row: its ticks are
// summed up, and its keys change by steps.
func TestDayOfAPlatoon(t *testing.T) {
	d, trio := newPlatoon(t)
	const title, first = "Platoon", atAlpha + " " + atBravo + " carol cleo carl"
	d.create("alice", title, wire.NewRoom{Members: strings.Fields(first)[1:]})
	d.know(first, title)
	report := d.say("bob", title, "bridge is down", first, "")
	for _, name := range []string{"anna", "beth", "cleo"} {
		d.post(name, "/v1/messages/"+d.hear(name, title, report.Words()).ID+"/read", nil, nil)
	}
	d.ticks("bob", report, 10, "anna beth cleo")

	file := make([]byte, 200<<10)
	rand.Read(file)
	var sent wire.Message
	d.post("carol", "/v1/files?name=overlay.kmz&in="+d.in[title], bytes.NewReader(file), &sent)
	d.have(first, title, "file", "the file", func(m wire.Message) bool { return m.File.Complete })
	d.ticks("carol", sent, 10, "")

	// The owner has dealt the tree of keys, and removes by it while Charlie is cut off.
	const second = atAlpha + " " + atBravo + " carol cleo"
	must(t, trio.BravoHears(d.ctx, trio.AlphaID))
	d.change("alice", "remove", title, "carl")
	order := d.say("alice", title, "take the ford", second, "")
	d.ticks("alice", order, 7, "")
	d.unaware("axel", title, "carol cleo")
	trio.Bravo.Kill()
	must(t, trio.Bravo.Up(d.ctx))
	for name := range strings.FieldsSeq(atBravo) {
		d.login(name)
	}
	must(t, trio.Bravo.API.SetLink(d.ctx, trio.CharlieID, true))
	d.ticks("alice", order, 9, "")
	d.unaware("axel", title, "")

	// A newcomer, and a moderator without a tree who has written with everybody.
	const third = atAlpha + " bob beth bert carol cleo cato"
	d.change("alice", "add", title, "cato")
	d.post("alice", "/v1/rooms/"+d.in[title]+"/role", wire.RoomPeople{Members: []string{"bob"}, Role: "moderator"}, nil)
	for name := range strings.FieldsSeq(strings.Replace(third, "bob", "bill", 1)) {
		d.post("bob", "/v1/messages", wire.NewText{Draft: wire.Draft{To: name}, Text: "radio check"}, nil)
	}
	d.each("bob", "his role", func(b *scenario.Box) (bool, error) { r, err := d.room(b, title); return r.Role == "moderator", err })
	d.change("bob", "remove", title, "bill")
	d.know(third, title)
	d.ticks("cato", d.say("cato", title, "rally at dusk", third, ""), 9, "")
	d.unaware("cleo", title, "")

	d.each("carl bill", "the removal", func(b *scenario.Box) (bool, error) { r, err := d.room(b, title); return r.Role == "outside", err })
	must(t, d.alike(title))
	for name := range strings.FieldsSeq(platoon) {
		shown, err := d.messages(d.box[name], title, "text")
		must(t, err)
		for _, s := range d.said[title] {
			if has := slices.ContainsFunc(shown, func(m wire.Message) bool { return m.Words() == s.text }); has != slices.Contains(strings.Fields(s.must), name) {
				t.Errorf("%s has %q: %v", name, s.text, has)
			}
		}
	}
}

// newPlatoon returns a day in which each person's box is a client of their node.
func newPlatoon(t *testing.T) (*day, *scenario.Trio) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	t.Cleanup(cancel)
	d := &day{t: t, ctx: ctx, box: map[string]*scenario.Box{}, in: map[string]string{}, said: map[string][]said{}, rolls: map[string][]roll{}}
	trio := scenario.NewRig(t).Patient(20 * time.Minute).ThreeNodes(scenario.People)
	nodes := map[*scenario.Box]string{trio.Alpha: atAlpha, trio.Bravo: atBravo, trio.Charlie: atCharlie}
	for b, people := range nodes {
		for _, name := range strings.Fields(people)[1:] {
			if b == trio.Alpha {
				must(t, b.HostUser(ctx, name))
				continue
			}
			invitation, err := trio.Alpha.Invite(ctx, name, trio.Alpha.GossipAddr())
			must(t, errors.Join(err, b.Join(ctx, invitation)))
		}
	}
	for b, people := range nodes {
		must(t, b.Up(ctx))
		for name := range strings.FieldsSeq(people) {
			d.box[name] = &scenario.Box{Name: name, API: scenario.NewClient(b.Socket())}
			d.box[name].API.ShowRooms()
		}
	}
	for name := range d.box {
		d.login(name)
	}
	d.each("alice bob carol", "all keys", func(b *scenario.Box) (bool, error) {
		users, err := b.API.Users(ctx)
		return len(users) == len(d.box) && !slices.ContainsFunc(users, func(u scenario.User) bool { return !u.HasKeys }), err
	})
	return d, trio
}

// ticks waits until an author sees that so many have a message, and that just these have read it.
func (d *day) ticks(author string, m wire.Message, have int, read string) {
	d.t.Helper()
	d.each(author, "the ticks", func(b *scenario.Box) (bool, error) {
		err := b.API.Do(d.ctx, "GET", "/v1/messages/"+m.ID, nil, &m)
		in := map[string][]string{}
		for _, r := range m.Readers {
			in[r.State] = append(in[r.State], r.Name)
		}
		if slices.Sort(in["read"]); len(in["delivered"])+len(in["read"]) != have || strings.Join(in["read"], " ") != read {
			return false, fmt.Errorf("they are %v, %v", in, err)
		}
		return true, nil
	})
}

// unaware waits until somebody sees that just these have not confirmed the last removal.
func (d *day) unaware(at, title, want string) {
	d.t.Helper()
	d.each(at, "who knows of the removal", func(b *scenario.Box) (bool, error) {
		r, err := d.room(b, title)
		if r.Removal == nil {
			return false, err
		}
		var names []string
		for _, p := range r.Removal.Unaware {
			names = append(names, p.Name)
		}
		if slices.Sort(names); strings.Join(names, " ") != want {
			return false, fmt.Errorf("unaware are %v", names)
		}
		return true, nil
	})
}
