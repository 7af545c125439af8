package core

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/plainsearch"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

type object = map[string]any

// A station is a node with one user of its name.
type station struct {
	*scenario.Box
	id  string
	way *Backhaul // of a gateway
}

// A force is two units that meet only at the core. Nobody is logged in on gateways and relay.
//
//	alice - gatea == core == gateb - relay - bob
//	                      == spare - relay - carol
type force struct {
	*scenario.Rig
	t                                             *testing.T
	core                                          *Core
	alice, gatea, gateb, spare, relay, bob, carol *station
	rooms                                         []string // of alice and bob
}

func newForce(t *testing.T) *force {
	f := &force{Rig: scenario.NewRig(t), t: t}
	var all []*station
	for _, name := range []string{"alice", "gatea", "gateb", "spare", "relay", "bob", "carol"} {
		s := &station{}
		s.Box, s.id = f.Node(name, "127.0.0.1")
		all = append(all, s)
	}
	f.alice, f.gatea, f.gateb, f.spare, f.relay, f.bob, f.carol = all[0], all[1], all[2], all[3], all[4], all[5], all[6]
	var err error
	f.core, err = Start(f.Step(), f.alice.Bin, filepath.Join(f.Dir, "core"))
	f.Must(err)
	t.Cleanup(func() { must(t, f.core.Stop()) })
	t.Cleanup(func() {
		for _, s := range all {
			var raw json.RawMessage
			if t.Failed() && s.API.Do(context.Background(), "GET", "/v1/core", nil, &raw) == nil {
				t.Logf("%s: %s", s.Name, raw)
			}
		}
	})
	f.Found(f.alice.Box, "eagle", "alice")
	f.Start(f.alice.Box, "alice")
	for _, s := range all[1:] {
		invitation, err := f.alice.Invite(f.Step(), s.Name, f.alice.GossipAddr(), f.relay.GossipAddr())
		f.Must(err)
		f.Must(s.Join(f.Step(), invitation))
		f.Must(s.Up(f.Step()))
	}
	for _, s := range all[1:] {
		f.Await(s.Name+" to enrol", func() (bool, error) {
			var h struct{ Enrolled bool }
			err := s.API.Do(f.Step(), "GET", "/v1/health", nil, &h)
			return h.Enrolled, err
		})
	}
	for i, a := range all {
		for _, b := range all[:i] {
			if unitA, unitB := a == f.gatea, (a == f.relay || b == f.relay) && b != f.alice && b != f.gatea; !unitA && !unitB {
				f.contact(a, b, false)
			}
		}
	}
	for _, s := range []*station{f.gatea, f.gateb, f.spare} {
		settings, err := f.core.Add(f.Step(), s.Name)
		f.Must(err)
		s.way, err = NewBackhaul(settings.Servers)
		f.Must(err)
		t.Cleanup(func() { must(t, s.way.Close()) })
		settings.Servers = s.way.Addrs
		f.Must(s.Stop())
		f.Must(s.Append(settings.TOML()))
	}
	f.Must(f.gatea.Up(f.Step()))
	f.Must(f.gateb.Up(f.Step()))
	for _, s := range []*station{f.alice, f.bob, f.carol} { // a first login publishes keys, which have to cross
		f.Login(s.Box, s.Name)
		s.API.ShowRooms()
	}
	return f
}

func (f *force) contact(a, b *station, up bool) {
	f.Must(a.API.SetLink(f.Step(), b.id, up))
	f.Must(b.API.SetLink(f.Step(), a.id, up))
}

// post waits until the node knows whom the request names.
func (f *force) post(s *station, path string, body object) (out struct {
	ID string
	In json.RawMessage
}) {
	f.t.Helper()
	f.Await(s.Name+" to accept "+path, func() (bool, error) {
		err := s.API.Do(f.Step(), "POST", "/v1/"+path, body, &out)
		return err == nil, err
	})
	return out
}

func (f *force) room(s *station, title string, member *station) (in string) {
	f.Must(json.Unmarshal(f.post(s, "rooms", object{"title": title, "members": []string{member.Name}}).In, &in))
	return in
}

func (f *force) text(from, to *station, text string) string {
	return f.post(from, "messages", object{"to": to.Name, "text": text}).ID
}

// delivered waits for the receipts.
func (f *force) delivered(from *station, ids ...string) {
	f.t.Helper()
	for _, id := range ids {
		state(f.t, f.Step(), from.Box, id, "delivered")
	}
}

func (f *force) sendFile(from, to *station, body []byte) string {
	m, err := from.API.SendFile(f.Step(), to.Name, fileName(body), bytes.NewReader(body))
	f.Must(err)
	return m.ID
}

func fileName(body []byte) string { return fmt.Sprintf("%x-%s", body[:4], secretName) }

func (f *force) hasFile(s *station, body []byte) (bool, error) {
	inbox, err := s.API.Inbox(f.Step())
	for _, m := range inbox {
		if m.File != nil && m.File.Name == fileName(body) && m.File.Complete {
			var got bytes.Buffer
			err := s.API.File(f.Step(), m.ID, &got)
			return bytes.Equal(got.Bytes(), body), err
		}
	}
	return false, err
}

func (f *force) file(from, to *station, body []byte) {
	f.t.Helper()
	f.sendFile(from, to, body)
	f.Await("a file for "+to.Name, func() (bool, error) { return f.hasFile(to, body) })
}

// shows waits until a route's answer has a text in it.
func (f *force) shows(s *station, path, want string) {
	f.t.Helper()
	f.Await(fmt.Sprintf("%s of %s to show %s", path, s.Name, want), func() (bool, error) {
		var raw json.RawMessage
		if err := s.API.Do(f.Step(), "GET", "/v1/"+path, nil, &raw); err != nil || !strings.Contains(string(raw), want) {
			return false, fmt.Errorf("%s %v", raw, err)
		}
		return true, nil
	})
}

func (f *force) cli(s *station, args ...string) string {
	f.t.Helper()
	out, err := s.CLI(f.Step(), scenario.AdminPassword+"\n", args...)
	f.Must(err)
	return out
}

func (f *force) status(s *station) (c wire.Core) {
	f.Must(s.API.Do(f.Step(), "GET", "/v1/core", nil, &c))
	return c
}

func (f *force) sees(s, gateway *station, what string, is func(wire.Gateway) bool) {
	f.t.Helper()
	f.Await(fmt.Sprintf("%s to see %s %s", s.Name, gateway.Name, what), func() (bool, error) {
		return slices.ContainsFunc(f.status(s).Gateways.List(), func(g wire.Gateway) bool { return g.Node == gateway.id && is(g) }), nil
	})
}

func (f *force) sharing() {
	f.t.Helper()
	shares := func(g wire.Gateway) bool { return g.Sharing }
	f.sees(f.gateb, f.spare, "share", shares)
	f.sees(f.spare, f.gateb, "share", shares)
}

// talk sends a text each way in every room, and waits for all receipts.
func (f *force) talk(text string) {
	f.t.Helper()
	for _, s := range []*station{f.alice, f.bob} {
		var ids []string
		for _, in := range f.rooms {
			ids = append(ids, f.post(s, "messages", object{"in": in, "text": text}).ID)
		}
		f.delivered(s, ids...)
	}
}

// The steps follow each other on the same nodes.
func TestGatewaysServeTheirUnits(t *testing.T) {
	f := newForce(t)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"everything crosses", f.everythingCrosses}, {"a cut is reported", f.cutIsReported}, {"USB drive", f.byDrive}, {"moving", f.moving},
		{"two gateways", f.twoGateways}, {"takeover", f.takeover}, {"destroyed after fetching", f.destroyed}, {"revocation", f.revocation},
		{"ciphertext only", f.ciphertextOnly},
	} {
		t.Log(step.name)
		step.run()
	}
}

func (f *force) everythingCrosses() {
	for i, pair := range [][2]*station{{f.alice, f.bob}, {f.bob, f.alice}} {
		from, to := pair[0], pair[1]
		f.delivered(from, f.post(from, "messages", object{"to": to.Name, "text": secretText, "precedence": "flash"}).ID)
		in := f.room(from, "Room of "+from.Name, to)
		tooLargeToFlood := base64.StdEncoding.EncodeToString(noise(byte(i), 9000))
		ids := []string{f.post(from, "messages", object{"in": in, "text": secretText}).ID, f.text(from, to, tooLargeToFlood)}
		f.post(from, "locations", object{"in": in, "lat": 41.25 + float64(i), "lon": 11, "live": true})
		f.Must(from.API.Do(f.Step(), "PUT", "/v1/objects/help-"+from.Name, object{"kind": "emergency", "points": [][2]float64{{48.1, 11.5}}}, nil))
		f.file(from, to, noise(byte(i), 600<<10))
		f.delivered(from, ids...)
		f.shows(to, "locations", fmt.Sprint(`"lat":`, 41.25+float64(i)))
		f.shows(to, "objects", "help-"+from.Name)
	}
	f.policy(5)
}

func (f *force) policy(mb int) {
	f.t.Helper()
	f.cli(f.alice, "config", "push", "default", "--max-file", fmt.Sprint(mb, "MB"), "--admin-password-file", "-")
	f.shows(f.bob, "policy", fmt.Sprintf(`"max-file":"%dMB"`, mb))
}

func (f *force) cutIsReported() {
	f.sees(f.bob, f.gateb, "up", func(g wire.Gateway) bool { return g.Up && !g.Synced.IsZero() })
	if list := f.status(f.bob).Gateways.List(); len(list) != 1 {
		f.t.Errorf("a status has crossed the core: %+v", list)
	}
	f.gateb.way.Cut()
	out, in := f.text(f.bob, f.alice, "during the cut"), f.text(f.alice, f.bob, "during the cut")
	f.gateb.way.Drop()
	f.sees(f.bob, f.gateb, "down with a backlog", func(g wire.Gateway) bool { return !g.Up && g.Waiting > 0 && !g.Synced.IsZero() })
	f.shows(f.bob, "messages/"+out+"/why", "cannot reach the core")
	f.shows(f.bob, "status", `"gateway":{"node":"`+f.gateb.id)
	if text := f.cli(f.relay, "core", "status"); !strings.Contains(text, "gateb") || !strings.Contains(text, "backhaul down") || !strings.Contains(text, "last sync") {
		f.t.Errorf("core status says %q", text)
	}
	if text, _ := f.bob.CLI(f.Step(), "", "doctor", "--json"); !strings.Contains(text, `"core-gateway"`) {
		f.t.Errorf("doctor says %s", text)
	}
	f.gateb.way.Restore()
	f.delivered(f.bob, out)
	f.delivered(f.alice, in)
}

// byDrive starts a conversation with a node that has no contact at all.
func (f *force) byDrive() {
	f.Await("carol's keys", func() (bool, error) {
		users, err := f.alice.API.Users(f.Step())
		return slices.ContainsFunc(users, func(u scenario.User) bool { return u.Name == "carol" && u.HasKeys }), err
	})
	f.contact(f.carol, f.relay, false)
	drive, down, up := f.t.TempDir(), noise(2, 100<<10), noise(3, 100<<10)
	f.sendFile(f.alice, f.carol, down)
	f.sendFile(f.carol, f.alice, up)
	f.Await("files to cross by drive", func() (bool, error) {
		f.cli(f.gateb, "carry", drive)
		f.cli(f.carol, "carry", drive)
		if ok, err := f.hasFile(f.carol, down); !ok {
			return false, err
		}
		return f.hasFile(f.alice, up)
	})
}

// moving takes carol from bob's unit to alice's, where mail from before the move finds her.
func (f *force) moving() {
	id := f.text(f.bob, f.carol, "while you were on the road")
	f.contact(f.carol, f.alice, true)
	f.delivered(f.bob, id)
	f.Must(f.carol.Stop())
}

func (f *force) twoGateways() {
	f.Must(f.spare.Up(f.Step()))
	f.contact(f.gateb, f.spare, true)
	f.sharing()
	for i := range 24 { // so that each gateway has some, but for one run in eight million
		f.rooms = append(f.rooms, f.room(f.alice, fmt.Sprint("Room ", i), f.bob))
	}
	f.talk("first")
	count := func() (c [3]wire.Core, up, down int64) {
		for i, s := range []*station{f.gateb, f.spare, f.gatea} {
			f.Must(s.API.Do(f.Step(), "POST", "/v1/core/sync", wire.CoreSync{WaitS: 60}, &c[i]))
		}
		up, down, _ = f.gateb.way.Passed()
		up2, down2, _ := f.spare.way.Passed()
		return c, up + up2, down + down2
	}
	before, up0, down0 := count()
	const size = 1 << 20
	f.talk("second")
	f.file(f.alice, f.bob, noise(4, size))
	f.file(f.bob, f.alice, noise(5, size))
	after, up, down := count()
	var pulled, twice uint64
	for i := range 2 {
		if after[i].Stored == before[i].Stored || after[i].Pulled == before[i].Pulled {
			f.t.Errorf("gateway %d did no part of the work: %+v, then %+v", i, before[i], after[i])
		}
		pulled, twice = pulled+after[i].Pulled-before[i].Pulled, twice+after[i].Present-before[i].Present
	}
	sent := after[2].Stored - before[2].Stored
	f.t.Logf("%d items sent, %d fetched, %d uploaded twice; %d B up, %d B down", sent, pulled, twice, up-up0, down-down0)
	// The counts are not taken at one instant, so a few receipts may be on one side only.
	if pulled > sent*5/4 || twice > 0 || max(up-up0, down-down0) > size*13/10 {
		f.t.Error("items crossed the unit's links more than once")
	}
}

func (f *force) takeover() {
	f.gateb.way.Cut()
	f.gateb.way.Drop()
	f.talk("one link is cut")
	f.gateb.way.Restore()
	f.sharing()
	f.Await("a link between the gateways", func() (bool, error) {
		links, err := f.gateb.API.Links(f.Step())
		return slices.ContainsFunc(links, func(l scenario.Link) bool { return l.Node == f.spare.id && l.Up }), err
	})
	f.spare.Kill()
	f.talk("one gateway is killed")
}

func (f *force) destroyed() {
	f.contact(f.gateb, f.relay, false)
	_, before, _ := f.gateb.way.Passed()
	body := noise(6, 600<<10)
	text, file := f.text(f.alice, f.bob, "only the gateway has this"), f.sendFile(f.alice, f.bob, body)
	f.Await("the gateway to fetch for its absent unit", func() (bool, error) {
		_, down, _ := f.gateb.way.Passed()
		return down-before > int64(len(body)) && f.status(f.gateb).InSync, nil
	})
	f.gateb.Kill()
	f.Must(os.RemoveAll(f.gateb.Dir))
	f.Must(f.gatea.Stop()) // the sender cannot help
	f.Must(f.spare.Up(f.Step()))
	f.Await("the text", func() (bool, error) {
		inbox, err := f.bob.API.Inbox(f.Step())
		return slices.ContainsFunc(inbox, func(m scenario.Message) bool { return m.Text != nil && *m.Text == "only the gateway has this" }), err
	})
	f.Await("the file", func() (bool, error) { return f.hasFile(f.bob, body) })
	f.Must(f.gatea.Up(f.Step()))
	f.delivered(f.alice, text, file)
}

// revocation makes a new network secret in one unit. Policies and new rooms need it.
func (f *force) revocation() {
	f.cli(f.alice, "revoke", "node", f.gateb.id, "--admin-password-file", "-")
	f.policy(7)
	f.rooms = []string{f.room(f.alice, "Afterwards", f.bob)}
	f.talk("under the new secret")
	// The revocation travels apart from the secret. A dead gateway would stay listed for 25 minutes.
	f.Await("the revoked node to leave bob's list of gateways", func() (bool, error) {
		return !slices.ContainsFunc(f.status(f.bob).Gateways.List(), func(g wire.Gateway) bool { return g.Node == f.gateb.id }), nil
	})
}

// ciphertextOnly looks while the recipient is away, so that nothing has been deleted.
func (f *force) ciphertextOnly() {
	const control = "handed over unencrypted, to prove that the search works"
	f.Must(f.bob.Stop())
	pulled := f.status(f.spare).Pulled
	f.text(f.alice, f.bob, secretText)
	f.Must(f.relay.API.Do(f.Step(), "POST", "/v1/bundles?tag=aaaaaaaaaaaaa&lifetime_min=60", strings.NewReader(control), nil))
	f.Await("the text to cross", func() (bool, error) { s := f.status(f.spare); return s.Pulled > pulled && s.InSync, nil })
	search, err := plainsearch.New([]plainsearch.Needle{
		plainsearch.Text("text", secretText), plainsearch.Text("file name", secretName), plainsearch.Text("room", "Room of alice"), plainsearch.Text("control", control),
	})
	f.Must(err)
	for _, dir := range []string{filepath.Join(f.core.Dir, "n1"), filepath.Join(f.spare.Dir, "db")} {
		f.Await("the control in "+dir, func() (bool, error) {
			hits, err := search.Tree(dir)
			for _, h := range hits {
				if !strings.Contains(h.String(), "control") {
					f.t.Fatalf("readable: %s", h)
				}
			}
			return len(hits) > 0, err
		})
	}
}
