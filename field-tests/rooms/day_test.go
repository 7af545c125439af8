//go:build field

package rooms

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/offline/compliance"
)

// The people of the day, each with a node. Keeper archives, and is in no group.
const (
	company   = "alice bob carol dave erin frank grace"
	everybody = company + " keeper"
)

// A day is eight nodes, and what was done on them.
type day struct {
	t     *testing.T
	ctx   context.Context
	box   map[string]*scenario.Box
	node  map[string]string // ids, by the user's name
	open  map[string]bool   // links, as "a-b" with a before b
	in    map[string]string // conversations, by their first title
	said  map[string][]said // by title
	rolls map[string][]roll // by title
}

// said is a text, with those who must have it in the evening and those who may.
type said struct{ text, must, may string }

// A roll is who was in a room from a moment on.
type roll struct {
	at      time.Time
	members []string
}

func TestDayOfAUnit(t *testing.T) {
	d := newDay(t)
	for _, part := range []struct {
		name string
		play func()
	}{
		{"muster", d.muster}, {"march", d.march}, {"split", d.split}, {"policy", d.policy}, {"timers", d.timers},
		{"evening", d.evening}, {"archive", d.archive},
	} {
		start := time.Now()
		part.play()
		t.Logf("%s: %.1f s", part.name, time.Since(start).Seconds())
	}
}

func newDay(t *testing.T) *day {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	d := &day{
		t: t, ctx: ctx, box: map[string]*scenario.Box{}, node: map[string]string{}, in: map[string]string{},
		said: map[string][]said{}, rolls: map[string][]roll{},
	}
	r := scenario.NewRig(t).Patient(15 * time.Minute)
	for name := range strings.FieldsSeq(everybody) {
		b := r.Blank(name, scenario.Binary(t), "127.0.0.1")
		d.box[name] = b
		b.API.ShowRooms()
		d.node[name] = r.Prepare(b, "")
		if hq := d.box["alice"]; b == hq {
			r.Found(b, "eagle", name)
		} else {
			r.Join(hq, b, name)
		}
		must(t, b.Up(ctx))
	}
	d.admin("push", "default", "--compliance", "keeper")
	for name := range d.box {
		d.login(name)
	}
	d.each(everybody, "all keys, and the archive", func(b *scenario.Box) (bool, error) {
		var archive struct{ Readers []any }
		users, err := b.API.Users(ctx)
		err = errors.Join(err, b.API.Do(ctx, "GET", "/v1/archive", nil, &archive))
		return len(users) == len(d.box) && !slices.ContainsFunc(users, func(u scenario.User) bool { return !u.HasKeys }) && len(archive.Readers) == 1, err
	})
	return d
}

func (d *day) login(name string) {
	d.t.Helper()
	d.each(name, "the login", func(b *scenario.Box) (bool, error) {
		_, err := b.API.Login(d.ctx, name, scenario.UserPassword)
		return err == nil, err
	})
}

func (d *day) admin(args ...string) {
	d.t.Helper()
	_, err := d.box["alice"].CLI(d.ctx, scenario.AdminPassword+"\n", slices.Concat([]string{"config"}, args, []string{"--admin-password-file", "-"})...)
	must(d.t, err)
}

// each waits until something holds at the node of each of some people.
func (d *day) each(people, what string, holds func(*scenario.Box) (bool, error)) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.ctx, 3*time.Minute)
	defer cancel()
	for name := range strings.FieldsSeq(people) {
		must(d.t, scenario.Poll(ctx, what+" at "+name, func() (bool, error) { return holds(d.box[name]) }))
	}
}

func linkName(a, b string) string { return min(a, b) + "-" + max(a, b) }

// links leaves only the links along some paths, such as "alice-bob-carol", and waits for
// them. Gates shut before others open, so nothing crosses that neither state allows.
func (d *day) links(paths ...string) {
	d.t.Helper()
	d.open = map[string]bool{}
	for _, path := range paths {
		names := strings.Split(path, "-")
		for i := range names[1:] {
			d.open[linkName(names[i], names[i+1])] = true
		}
	}
	for _, up := range []bool{false, true} {
		for a, b := range d.box {
			for other, id := range d.node {
				if a != other && d.open[linkName(a, other)] == up {
					must(d.t, b.API.SetLink(d.ctx, id, up))
				}
			}
		}
		d.each(everybody, "the links", func(b *scenario.Box) (bool, error) {
			links, err := b.API.Links(d.ctx)
			for other, id := range d.node {
				is := slices.ContainsFunc(links, func(l scenario.Link) bool { return l.Node == id && l.Up })
				if want := d.open[linkName(b.Name, other)]; is != want && (is || up) {
					return false, fmt.Errorf("to %s: up is %v", other, is)
				}
			}
			return err == nil, err
		})
	}
}

func (d *day) post(who, path string, body, out any) {
	d.t.Helper()
	if err := d.box[who].API.Do(d.ctx, "POST", path, body, out); err != nil {
		d.t.Fatalf("%s: %s: %v", who, path, err)
	}
}

func (d *day) create(who, title string, r wire.NewRoom) {
	d.t.Helper()
	var made wire.Room
	r.Title = &title
	d.post(who, "/v1/rooms", r, &made)
	d.in[title] = made.In
	d.note(title, append(r.Members, who))
}

// note writes down who is in a room now. Records of the archive have times of milliseconds,
// so the next change waits for another one.
func (d *day) note(title string, members []string) {
	now := time.Now()
	d.rolls[title] = append(d.rolls[title], roll{now, slices.Sorted(slices.Values(members))})
	for time.Since(now) < 2*time.Millisecond {
	}
}

func (d *day) members(title string) []string { return d.rolls[title][len(d.rolls[title])-1].members }

// change adds or removes somebody.
func (d *day) change(who, verb, title, whom string) {
	d.t.Helper()
	d.post(who, "/v1/rooms/"+d.in[title]+"/"+verb, wire.RoomPeople{Members: []string{whom}}, nil)
	members := slices.DeleteFunc(slices.Clone(d.members(title)), func(name string) bool { return name == whom })
	if verb == "add" {
		members = append(members, whom)
	}
	d.note(title, members)
}

func (d *day) room(b *scenario.Box, title string) (r wire.Room, err error) {
	return r, b.API.Do(d.ctx, "GET", "/v1/rooms/"+d.in[title], nil, &r)
}

func namesIn(r wire.Room) (names []string) {
	for _, m := range r.Members {
		names = append(names, m.Name)
	}
	return names
}

// know waits until some people see the members of a room as they are.
func (d *day) know(people, title string) {
	d.t.Helper()
	d.each(people, "the members of "+title, func(b *scenario.Box) (bool, error) {
		r, err := d.room(b, title)
		if !slices.Equal(namesIn(r), d.members(title)) {
			return false, fmt.Errorf("they are %v, %v", namesIn(r), err)
		}
		return true, nil
	})
}

// say writes a text. In the evening those in must have it, those in may perhaps, and nobody else.
func (d *day) say(who, title, text, must, may string) (m wire.Message) {
	d.t.Helper()
	d.post(who, "/v1/messages", wire.NewText{Draft: wire.Draft{In: d.in[title]}, Text: text}, &m)
	d.said[title] = append(d.said[title], said{text, must, may})
	return m
}

// messages returns those of a type in a room, in the order shown.
func (d *day) messages(b *scenario.Box, title, kind string) ([]wire.Message, error) {
	all, err := b.API.Inbox(d.ctx)
	return slices.DeleteFunc(all, func(m wire.Message) bool { return m.In != d.in[title] || m.Type != kind }), err
}

// have waits until some people have a message, and returns it as the last one has it.
func (d *day) have(people, title, kind, what string, fits func(wire.Message) bool) (m wire.Message) {
	d.t.Helper()
	d.each(people, what, func(b *scenario.Box) (bool, error) {
		all, err := d.messages(b, title, kind)
		i := slices.IndexFunc(all, fits)
		if i >= 0 {
			m = all[i]
		}
		return i >= 0, err
	})
	return m
}

func (d *day) hear(people, title, text string) wire.Message {
	d.t.Helper()
	return d.have(people, title, "text", text, func(m wire.Message) bool { return m.Words() == text })
}

func (d *day) refused(what string, err error, code string) {
	d.t.Helper()
	if e, ok := errors.AsType[*scenario.APIError](err); !ok || e.Code != code {
		d.t.Errorf("%s: %v, want %s", what, err, code)
	}
}

const patrol, orders = "bob carol dave erin", "alice bob frank grace"

// muster: all hear each other, and three people make a room each.
func (d *day) muster() {
	d.create("alice", "Company", wire.NewRoom{Members: strings.Fields(company)[1:]})
	d.create("bob", "Patrol", wire.NewRoom{Group: true, Members: strings.Fields(patrol)[1:]})
	d.create("alice", "Orders", wire.NewRoom{
		RoomSettings: wire.RoomSettings{TTLS: new(uint32(3600)), ModeratorsOnly: new(true)}, Members: strings.Fields(orders)[1:],
	})
	d.know(company, "Company")
	d.know(patrol, "Patrol")
	d.know(orders, "Orders")
	for name := range strings.FieldsSeq(company) {
		d.say(name, "Company", name+" is present", company, "")
	}
	d.say("dave", "Patrol", "patrol leaves at six", patrol, "")
	d.say("alice", "Orders", "hold the ford", orders, "")
	err := d.box["frank"].API.Do(d.ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{In: d.in["Orders"]}, Text: "why?"}, nil)
	d.refused("a member's text where moderators write", err, "not_allowed")
	d.hear(company, "Company", "dave is present")
	d.hear(patrol, "Patrol", "patrol leaves at six")
}

// carried returns the bytes that each open link has carried, both ways.
func (d *day) carried() map[string]uint64 {
	d.t.Helper()
	sum := map[string]uint64{}
	for name, b := range d.box {
		links, err := b.API.Links(d.ctx)
		must(d.t, err)
		for other, id := range d.node {
			if i := slices.IndexFunc(links, func(l scenario.Link) bool { return l.Node == id }); i >= 0 && d.open[linkName(name, other)] {
				sum[linkName(name, other)] += links[i].TxBytes
			}
		}
	}
	return sum
}

// march: the nodes stand in a tree, so every link has readers behind it, and most have several.
func (d *day) march() {
	d.links("keeper-alice-bob-carol-dave", "carol-erin", "alice-frank-grace")
	file := make([]byte, 2<<20)
	rand.Read(file)
	before := d.carried()
	var sent wire.Message
	d.post("grace", "/v1/files?name=overlay.kmz&in="+d.in["Company"], bytes.NewReader(file), &sent)
	for name := range strings.FieldsSeq(company) {
		m := d.have(name, "Company", "file", "the file", func(m wire.Message) bool { return m.File.Complete })
		var got bytes.Buffer
		if must(d.t, d.box[name].API.File(d.ctx, m.ID, &got)); !bytes.Equal(got.Bytes(), file) {
			d.t.Errorf("%s has another file", name)
		}
	}
	d.have("grace", "Company", "file", "all receipts", func(m wire.Message) bool { return m.State == "delivered" && len(m.Readers) == 6 })
	var after map[string]uint64
	d.each("keeper", "the archive's copy", func(*scenario.Box) (bool, error) {
		after = d.carried()
		return after["alice-keeper"]-before["alice-keeper"] >= uint64(len(file)), nil
	})
	for _, link := range slices.Sorted(maps.Keys(d.open)) {
		times := float64(after[link]-before[link]) / float64(len(file))
		if d.t.Logf("%s carried %d B, %.3f times the file", link, after[link]-before[link], times); times < 1 || times > 1.2 {
			d.t.Errorf("%s did not carry the file once", link)
		}
	}

	for _, lat := range []float64{48.1, 48.2} {
		d.post("erin", "/v1/locations/live", wire.NewShare{
			In: d.in["Patrol"], ForS: 3600, Source: "entered", Place: wire.Place{Lat: &lat, Lon: new(11.5)},
		}, nil)
		d.each(patrol, "erin's newest position, and no other", func(b *scenario.Box) (bool, error) {
			all, err := d.messages(b, "Patrol", "location")
			return len(all) == 1 && all[0].Location.Live && scenario.Near(all[0].Location.Lat, lat), err
		})
	}
}

// split: the unit falls into halves that both change groups, and Dave, who hears nobody, is
// removed. Grace carries the news. Then Dave's node is the only way between the halves.
func (d *day) split() {
	const rest, scouts = "alice bob carol erin frank grace", "bob carol erin frank"
	d.links("keeper-alice-bob", "alice-frank", "carol-erin-grace")
	d.change("alice", "remove", "Company", "dave")
	d.change("bob", "remove", "Patrol", "dave")
	d.say("alice", "Company", "dave's radio is taken", rest, "")
	d.say("dave", "Company", "come to the quarry", "dave", "")
	d.say("erin", "Company", "anybody seen dave?", rest, "dave") // she has not heard
	d.change("carol", "add", "Patrol", "grace")
	d.say("carol", "Patrol", "grace guides us", "bob carol erin grace", "dave")
	d.hear("grace", "Patrol", "grace guides us")
	d.change("carol", "remove", "Patrol", "grace")
	d.change("carol", "add", "Patrol", "frank")
	d.say("carol", "Patrol", "frank joins us", scouts, "dave")
	d.post("erin", "/v1/rooms/"+d.in["Patrol"]+"/settings", wire.RoomSettings{Title: new("Scouts")}, nil)
	d.hear("grace", "Company", "anybody seen dave?")

	d.box["frank"].Kill()
	must(d.t, d.box["frank"].Up(d.ctx))
	d.login("frank")
	d.links("keeper-alice-bob", "alice-frank-grace", "carol-erin")
	d.hear("alice", "Company", "anybody seen dave?")
	d.hear("grace", "Company", "dave's radio is taken")
	d.know("grace", "Company")
	d.links("keeper-alice-bob", "alice-frank", "carol-erin-grace")
	d.know("carol erin", "Company")
	d.say("erin", "Company", "new route by the kiln", rest, "")

	d.links("keeper-alice-bob-dave-carol-erin-grace", "alice-frank")
	d.know(scouts, "Patrol")
	for name := range strings.FieldsSeq(scouts) {
		d.say(name, "Patrol", name+" takes the kiln route", scouts, "")
	}
	d.say("alice", "Company", "rally at dusk", rest, "")
	d.hear("grace", "Company", "rally at dusk")
	d.hear("bob", "Patrol", "erin takes the kiln route")
	for _, title := range []string{"Company", "Patrol"} {
		d.each("dave", "his removal from "+title, func(b *scenario.Box) (bool, error) {
			r, err := d.room(b, title)
			return r.Role == "outside", err
		})
	}
	d.refused("a text of the removed", d.box["dave"].API.Do(d.ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{In: d.in["Company"]}, Text: "hello?"}, nil), "not_allowed")
}

// policy: Erin may have neither files nor positions for a while, in groups as little as elsewhere.
func (d *day) policy() {
	d.admin("push", "convoy", "--member", "erin", "--files", "off", "--location", "off")
	d.each("erin", "the policy", func(b *scenario.Box) (bool, error) {
		var p wire.Policy
		err := b.API.Do(d.ctx, "GET", "/v1/policy", nil, &p)
		return err == nil && !p.Switches.Files.Allowed, err
	})
	to, api := d.in["Patrol"], d.box["erin"].API
	position := wire.NewLocation{Draft: wire.Draft{In: to}, Lat: new(48.3), Lon: new(11.6)}
	d.refused("her file", api.Do(d.ctx, "POST", "/v1/files?name=x&in="+to, strings.NewReader("x"), nil), "policy")
	d.refused("her position", api.Do(d.ctx, "POST", "/v1/locations", position, nil), "policy")

	d.post("bob", "/v1/files?name=route.gpx&in="+to, strings.NewReader("by the kiln"), nil)
	d.post("bob", "/v1/locations", position, nil)
	d.have("carol frank", "Patrol", "file", "the file", func(m wire.Message) bool { return m.File != nil && m.File.Complete })
	d.have("erin", "Patrol", "location", "the withheld position", func(m wire.Message) bool {
		return m.From.Name == "bob" && m.Withheld == "convoy" && m.Location == nil
	})
	kept := d.have("erin", "Patrol", "file", "the withheld file", func(m wire.Message) bool { return m.Withheld == "convoy" && m.File == nil })
	d.refused("reading it", api.File(d.ctx, kept.ID, new(bytes.Buffer)), "policy")
	d.have("bob", "Patrol", "file", "the receipts of all but erin", func(m wire.Message) bool {
		return len(m.Readers) == 3 && !slices.ContainsFunc(m.Readers, func(r wire.Reader) bool { return (r.State == "delivered") == (r.Name == "erin") })
	})
	d.admin("push", "convoy", "--files", "on", "--location", "on")
	d.have("erin", "Patrol", "file", "the file", func(m wire.Message) bool { return m.File != nil && m.File.Complete })
	d.have("bob", "Patrol", "file", "all receipts", func(m wire.Message) bool { return m.State == "delivered" })
}

// timers: those of a room hold for every message, whatever its writer asks for.
func (d *day) timers() {
	const readers = "bob frank grace"
	d.post("alice", "/v1/rooms/"+d.in["Orders"]+"/settings", wire.RoomSettings{TTLS: new(uint32(60)), BurnS: new(uint32(1))}, nil)
	d.post("alice", "/v1/messages", wire.NewText{Draft: wire.Draft{In: d.in["Orders"], TTLS: new(int64(86400))}, Text: "password heron"}, nil)
	d.hear(readers, "Orders", "password heron")
	m := d.hear("bob", "Orders", "password heron")
	if lives := m.Expires.Sub(m.Sent.Time); lives > 62*time.Second || m.BurnS != 1 {
		d.t.Errorf("it lives for %v and burns after %d s", lives, m.BurnS)
	}
	gone := func(b *scenario.Box) (bool, error) {
		all, err := d.messages(b, "Orders", "text")
		return err == nil && !slices.ContainsFunc(all, func(m wire.Message) bool { return m.Words() == "password heron" }), err
	}
	d.post("bob", "/v1/messages/"+m.ID+"/read", nil, nil)
	d.each("bob", "the text to burn", gone)
	if !time.Now().Before(m.Expires.Add(-2 * time.Second)) {
		d.t.Error("it did not burn before its time was over")
	}
	d.each(orders, "the text to end", gone)
}

// evening: all hear each other again, and every member has the same.
func (d *day) evening() {
	var all []string
	for a := range d.box {
		for b := range d.box {
			all = append(all, a+"-"+b)
		}
	}
	d.links(slices.DeleteFunc(all, func(l string) bool { a, b, _ := strings.Cut(l, "-"); return a >= b })...)
	for title, texts := range d.said {
		for _, s := range texts {
			d.hear(s.must, title, s.text)
		}
		d.know(strings.Join(d.members(title), " "), title)
		d.each("alice", "one view of "+title, func(*scenario.Box) (bool, error) { err := d.alike(title); return err == nil, err })
		for name := range strings.FieldsSeq(everybody) {
			shown, err := d.messages(d.box[name], title, "text")
			must(d.t, err)
			for _, s := range texts {
				n := len(slices.DeleteFunc(slices.Clone(shown), func(m wire.Message) bool { return m.Words() != s.text }))
				if n > 1 || n == 1 && !slices.Contains(strings.Fields(s.must+" "+s.may), name) {
					d.t.Errorf("%s has %q %d times", name, s.text, n)
				}
			}
		}
	}
}

// alike compares what the members of a room see: settings, people, steps, and the texts that
// were for all of them. Each writer's are in order; between writers a node goes by arrival.
func (d *day) alike(title string) error {
	views := map[string][]string{}
	for _, name := range d.members(title) {
		r, err := d.room(d.box[name], title)
		texts, terr := d.messages(d.box[name], title, "text")
		if err = errors.Join(err, terr); err != nil {
			return err
		}
		view := fmt.Sprintln(r.Title, r.Group, r.TTLS, r.BurnS, r.ModeratorsOnly)
		for _, m := range r.Members {
			view += fmt.Sprintln(m.Person, m.Role, m.AddedBy)
		}
		for _, s := range r.Steps {
			view += fmt.Sprintln(s.Kind, s.By, s.People, s.Role, s.Void)
		}
		slices.SortStableFunc(texts, func(a, b wire.Message) int { return strings.Compare(a.From.Name, b.From.Name) })
		for _, m := range texts {
			if slices.ContainsFunc(d.said[title], func(s said) bool {
				return s.text == m.Words() && !slices.ContainsFunc(d.members(title), func(n string) bool { return !strings.Contains(s.must, n) })
			}) {
				view += fmt.Sprintln(m.From.Name, m.Words())
			}
		}
		views[view] = append(views[view], name)
	}
	if len(views) != 1 {
		return fmt.Errorf("they differ: %v", views)
	}
	return nil
}

// archive rebuilds from the records alone who was in each room after each change, and
// then prunes all but one room's.
func (d *day) archive() {
	out, keeper := d.t.TempDir(), d.box["keeper"]
	var records []*compliance.Record
	d.each("keeper", "every room's history in the archive", func(*scenario.Box) (_ bool, err error) {
		if _, err := keeper.CLI(d.ctx, scenario.UserPassword+"\n", "compliance", "run", "keeper", "--out", out, "--password-file", "-", "--once"); err != nil {
			return false, err
		}
		if records, err = readArchive(out); err != nil {
			return false, err
		}
		for title := range d.rolls {
			err = errors.Join(err, d.archived(title, recordsOf(records, title)))
		}
		return err == nil, err
	})
	held := recordsOf(records, "Orders")
	for _, args := range [][]string{
		{"login", "keeper", "--password-file", "-"},
		{"compliance", "prune", out, "--before", time.Now().UTC().AddDate(0, 0, 1).Format(time.DateOnly), "--hold", held[0].VGroupID},
		{"compliance", "verify", out},
	} {
		_, err := keeper.CLI(d.ctx, scenario.UserPassword+"\n", args...)
		must(d.t, err)
	}
	left, err := readArchive(out)
	must(d.t, errors.Join(err, d.archived("Orders", recordsOf(left, "Orders"))))
	others := slices.DeleteFunc(left, func(r *compliance.Record) bool { return r.VGroupID == held[0].VGroupID || r.ChangesRoom() }) // rooms that go on keep their members
	if len(others) > 1 {                                                                                                            // the newest of all stays too
		d.t.Errorf("%d records of %d are left that were not held", len(others), len(records))
	}
}

func readArchive(dir string) (all []*compliance.Record, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "receivedMessages.log"))
	for line := range strings.Lines(string(text)) {
		r, err := compliance.Parse([]byte(strings.TrimSpace(line)))
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, err
}

// recordsOf returns the records of the room that was made under a title.
func recordsOf(all []*compliance.Record, title string) []*compliance.Record {
	i := slices.IndexFunc(all, func(r *compliance.Record) bool {
		return r.MsgType == compliance.TypeCreateRoom && *r.Control.Title == title
	})
	if i < 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(all), func(r *compliance.Record) bool { return r.VGroupID != all[i].VGroupID })
}

// archived compares a room's records with what was done and said in it.
func (d *day) archived(title string, records []*compliance.Record) (err error) {
	for _, want := range d.rolls[title] {
		if got := membersAt(records, want.at); !slices.Equal(got, want.members) {
			err = errors.Join(err, fmt.Errorf("in %s at %s were %v, by the archive %v", title, want.at.Format(time.StampMilli), want.members, got))
		}
	}
	for _, s := range d.said[title] {
		n := len(slices.DeleteFunc(slices.Clone(records), func(r *compliance.Record) bool { return r.Message != s.text }))
		if n > 1 || n == 0 && s.must != "dave" {
			err = errors.Join(err, fmt.Errorf("%q is in the archive %d times", s.text, n))
		}
	}
	return err
}

// membersAt applies the changes that were made up to a moment.
func membersAt(records []*compliance.Record, at time.Time) []string {
	in := map[string]bool{}
	for _, r := range records {
		seconds, _ := strconv.ParseFloat(r.MsgTS, 64)
		if time.UnixMicro(int64(seconds * 1e6)).After(at.Add(time.Millisecond)) {
			continue
		}
		var come, gone []string
		switch r.MsgType {
		case compliance.TypeCreateRoom:
			come = r.Control.Members
		case compliance.TypeMembers:
			come, gone = r.Control.AddedUsers, r.Control.DeletedUsers
		case compliance.TypeLeaveRoom:
			gone = []string{r.Sender}
		}
		for _, name := range come {
			in[name] = true
		}
		for _, name := range gone {
			delete(in, name)
		}
	}
	return slices.Sorted(maps.Keys(in))
}
