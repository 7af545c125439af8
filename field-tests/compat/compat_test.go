package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/core"
	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	if tier.SkipPackage() {
		return
	}
	_ = flag.Set("test.parallel", "3") // nodes mostly wait for each other; the command line wins
	code := m.Run()
	scenario.Clean()
	os.Exit(code)
}

// limit is for a machine that is busy; a quiet one needs a tenth of it.
const limit = 5 * time.Minute

// withLimit builds this tree's program and then starts the limit. Get the program of a
// release before calling it: a build takes minutes with a cold cache.
func withLimit(t *testing.T) (context.Context, context.CancelFunc) {
	t.Helper()
	scenario.Shipped(t)
	return context.WithTimeout(t.Context(), limit)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A side is a node with its user, who knows the other one by name.
type side struct {
	*scenario.Box
	id   string
	user string
}

// A pair is a network of two: alice founded it, bob joined by her link.
type pair struct {
	alice, bob side
	exchanged  int // messages that exchange has sent, in both directions
}

// newSide makes a node that belongs to no network yet.
func newSide(t *testing.T, ctx context.Context, user, bin string) side {
	t.Helper()
	b := scenario.NewRig(t).Blank(user, bin, "127.0.0.1")
	id, err := b.Init(ctx)
	must(t, err)
	must(t, b.Configure("lan", "\n[store]\nfree_floor_mb = 16\n"))
	return side{b, id, user}
}

// invites has another node join by this one's link.
func (s side) invites(t *testing.T, ctx context.Context, other side) {
	t.Helper()
	inv, err := s.Invite(ctx, other.user, s.GossipAddr())
	must(t, err)
	must(t, other.Join(ctx, inv))
}

// newPair founds with one program and joins with another. Both nodes are up,
// their users in, and have each other's keys.
func newPair(t *testing.T, ctx context.Context, founder, joiner string) *pair {
	t.Helper()
	p := &pair{alice: newSide(t, ctx, "alice", founder), bob: newSide(t, ctx, "bob", joiner)}
	must(t, p.alice.CreateNetwork(ctx, "eagle"))
	must(t, p.alice.HostUser(ctx, "alice"))
	p.alice.invites(t, ctx, p.bob)
	for _, s := range []side{p.alice, p.bob} {
		must(t, s.Up(ctx))
	}
	for _, s := range []side{p.alice, p.bob} {
		s.login(t, ctx)
	}
	p.alice.knows(t, ctx, "bob")
	p.bob.knows(t, ctx, "alice")
	return p
}

func (s side) login(t *testing.T, ctx context.Context) {
	t.Helper()
	must(t, scenario.Poll(ctx, s.user+" to log in", func() (bool, error) {
		_, err := s.API.Login(ctx, s.user, scenario.UserPassword)
		return err == nil, err
	}))
}

func (s side) knows(t *testing.T, ctx context.Context, other string) {
	t.Helper()
	must(t, scenario.Poll(ctx, "the keys of "+other+" at "+s.user+"'s node", func() (bool, error) {
		users, err := s.API.Users(ctx)
		return slices.ContainsFunc(users, func(p scenario.User) bool { return p.Name == other && p.HasKeys }), err
	}))
}

// fileBytes is more than one leaf of a file and needs several frames.
const fileBytes = 200_000

// A parcel is one message of each kind, with what must arrive.
type parcel struct {
	text, note string
	file       []byte
	lat, lon   float64
	ids        []string // at the sender's node
}

// send gives the node a text, a file and a position.
func (s side) send(t *testing.T, ctx context.Context, to, mark string) *parcel {
	t.Helper()
	p := &parcel{text: mark + ": Brücke gesperrt, use the ford", note: mark + " rally point", file: make([]byte, fileBytes), lat: 48.20817, lon: 16.37382}
	var seed [32]byte
	copy(seed[:], mark)
	rand.NewChaCha8(seed).Read(p.file)
	text, err := s.API.Send(ctx, to, p.text)
	must(t, err)
	file, err := s.API.SendFile(ctx, to, mark+".bin", bytes.NewReader(p.file))
	must(t, err)
	place, err := s.API.SendLocation(ctx, to, p.lat, p.lon, p.note)
	must(t, err)
	p.ids = []string{text.ID, file.ID, place.ID}
	return p
}

// receive waits for a parcel, compares it, and reads it.
func (s side) receive(t *testing.T, ctx context.Context, p *parcel) {
	t.Helper()
	var got []scenario.Message
	must(t, scenario.Poll(ctx, s.user+" to get "+p.text, func() (bool, error) {
		in, err := s.API.Inbox(ctx)
		got = slices.DeleteFunc(in, func(m scenario.Message) bool { return !p.has(m) })
		return len(got) >= len(p.ids), err
	}))
	if len(got) != len(p.ids) {
		t.Errorf("%s got %d messages for %d", s.user, len(got), len(p.ids))
	}
	for _, m := range got {
		if m.File != nil && !bytes.Equal(s.read(t, ctx, m.ID), p.file) {
			t.Errorf("%s got another file than was sent", s.user)
		}
		must(t, s.API.Do(ctx, "POST", "/v1/messages/"+m.ID+"/read", nil, nil))
	}
}

// has says whether a message is one of the parcel's, with all that is in it.
func (p *parcel) has(m scenario.Message) bool {
	switch {
	case m.File != nil:
		return m.File.Complete && m.File.Name == strings.SplitN(p.text, ":", 2)[0]+".bin"
	case m.Location != nil:
		near := func(a, b float64) bool { return a-b < 1e-5 && b-a < 1e-5 }
		return m.Location.Note == p.note && near(m.Location.Lat, p.lat) && near(m.Location.Lon, p.lon)
	}
	return m.Words() == p.text
}

func (s side) read(t *testing.T, ctx context.Context, id string) []byte {
	t.Helper()
	var b bytes.Buffer
	must(t, s.API.File(ctx, id, &b))
	return b.Bytes()
}

// reaches waits until all messages of a parcel are in a state at their sender.
func (s side) reaches(t *testing.T, ctx context.Context, p *parcel, state string, between func()) {
	t.Helper()
	must(t, scenario.Poll(ctx, s.user+"'s messages to be "+state, func() (bool, error) {
		for _, id := range p.ids {
			if m, err := s.API.Message(ctx, id); err != nil || m.State != state {
				between()
				return false, errors.Join(err, fmt.Errorf("a %s is %s (%s)", m.Type, m.State, m.Reason))
			}
		}
		return true, nil
	}))
}

// exchange sends a parcel each way and waits for the receipts. between is
// called again and again until all is there.
func (p *pair) exchange(t *testing.T, ctx context.Context, mark string, between func()) {
	t.Helper()
	out, back := p.alice.send(t, ctx, "bob", mark+" out"), p.bob.send(t, ctx, "alice", mark+" back")
	p.exchanged += len(out.ids) + len(back.ids)
	between()
	p.bob.receive(t, ctx, out)
	p.alice.receive(t, ctx, back)
	p.alice.reaches(t, ctx, out, "read", between)
	p.bob.reaches(t, ctx, back, "read", between)
}

// gates lets the two nodes hear each other, or not.
func (p *pair) gates(t *testing.T, ctx context.Context, open bool) {
	t.Helper()
	must(t, p.alice.API.SetLink(ctx, p.bob.id, open))
	must(t, p.bob.API.SetLink(ctx, p.alice.id, open))
	want := 0
	if open {
		want = 1
	}
	must(t, scenario.Poll(ctx, fmt.Sprintf("%d contacts", want), func() (bool, error) {
		for _, s := range []side{p.alice, p.bob} {
			if st, err := s.API.Status(ctx); err != nil || st.Contacts != want {
				return false, err
			}
		}
		return true, nil
	}))
}

// withEachRelease runs a test with the program of each release and that of this tree.
func withEachRelease(t *testing.T, test func(t *testing.T, was, is string)) {
	withReleases(t, releases, test)
}

// withGroupReleases is withEachRelease without release 1, which has no groups.
func withGroupReleases(t *testing.T, test func(t *testing.T, was, is string)) {
	withReleases(t, releases[1:], test)
}

func withReleases(t *testing.T, list []release, test func(t *testing.T, was, is string)) {
	t.Parallel()
	for _, r := range list {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			test(t, r.program(t), scenario.Shipped(t))
		})
	}
}

// TestLastRelease is the short form of TestOldAndNew, and builds only the newest release.
// A node of that release and one of this tree exchange mail, and the first is upgraded in place.
func TestLastRelease(t *testing.T) {
	t.Parallel()
	was, is := releases[len(releases)-1].program(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, was, is)
	p.exchange(t, ctx, "link", func() {})
	p.gates(t, ctx, false)
	p.update(t, ctx, p.alice, p.bob, is)
}

// TestOldAndNew: a network of a node of a released version and one of this
// tree, each of them in either part. They talk over a link, then by a stick
// alone, and then the old one is updated.
func TestOldAndNew(t *testing.T) { withEachRelease(t, oldAndNew) }

func oldAndNew(t *testing.T, was, is string) {
	for _, c := range []struct{ name, founder, joiner string }{{"old founds", was, is}, {"new founds", is, was}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := withLimit(t)
			defer cancel()
			p := newPair(t, ctx, c.founder, c.joiner)
			p.exchange(t, ctx, "link", func() {})
			p.gates(t, ctx, false)
			stick := t.TempDir()
			p.exchange(t, ctx, "stick", func() {
				for _, s := range []side{p.alice, p.bob, p.alice} {
					_, err := s.CLI(ctx, "", "carry", stick)
					must(t, err)
				}
			})
			if c.founder == was {
				p.update(t, ctx, p.alice, p.bob, is)
			} else {
				p.update(t, ctx, p.bob, p.alice, is)
			}
		})
	}
}

// update replaces the program of a node, whose folder is then that of a user
// who updates: with mail of every kind, and some that nobody has taken yet.
func (p *pair) update(t *testing.T, ctx context.Context, s, other side, bin string) {
	t.Helper()
	waiting := s.send(t, ctx, other.user, "before the update")
	before := s.everything(t, ctx)
	must(t, s.Stop())
	s.Bin = bin
	must(t, s.Up(ctx))
	s.login(t, ctx)
	after := s.everything(t, ctx)
	for id, was := range before {
		if is := after[id]; is != was {
			t.Errorf("after the update a message is\n%s, it was\n%s", is, was)
		}
	}
	if want := p.exchanged + len(waiting.ids); len(after) != want || len(before) != want {
		t.Errorf("%d messages before the update and %d after it, want %d", len(before), len(after), want)
	}
	p.gates(t, ctx, true)
	other.receive(t, ctx, waiting)
	s.reaches(t, ctx, waiting, "read", func() {})
	p.exchange(t, ctx, "updated", func() {})
}

// everything is what a user sees of each message, by its id.
func (s side) everything(t *testing.T, ctx context.Context) map[string]string {
	t.Helper()
	in, err := s.API.Inbox(ctx)
	must(t, err)
	all := map[string]string{}
	for _, m := range in {
		body := []byte(nil)
		if m.File != nil {
			body = s.read(t, ctx, m.ID)
		}
		m.Hint = ""             // words may get better
		m.In, m.Place = "", ""  // release 1 has neither
		m.Expires = wire.Time{} // a lifetime stands still while the node is off
		if m.State == "read" {
			m.Fetched = true // releases 1 and 2 lack this field; what was read has reached a client
		}
		raw, err := json.Marshal(m)
		must(t, err)
		all[m.ID] = fmt.Sprintf("%s %x", raw, body[:min(len(body), 16)])
	}
	return all
}

// TestOldAndNewThroughTheCore: the same two reach each other through a core only,
// which is of the released version first, then updated, and at last has new streams, which delete.
func TestOldAndNewThroughTheCore(t *testing.T) { withEachRelease(t, oldAndNewThroughTheCore) }

func oldAndNewThroughTheCore(t *testing.T, was, is string) {
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, was, is)
	p.gates(t, ctx, false)
	dir := filepath.Join(t.TempDir(), "core")
	for i, bin := range []string{was, is, is} {
		for server := 1; i == 2 && server <= 3; server++ {
			must(t, os.RemoveAll(filepath.Join(dir, fmt.Sprint("n", server))))
		}
		c, err := core.Start(ctx, bin, dir)
		must(t, err)
		t.Cleanup(c.Kill)
		if i == 0 {
			for _, s := range []side{p.alice, p.bob} {
				settings, err := c.Add(ctx, s.user)
				must(t, err)
				must(t, s.Stop())
				must(t, s.Append(settings.TOML()))
				must(t, s.Up(ctx))
				s.login(t, ctx)
			}
		}
		p.exchange(t, ctx, fmt.Sprintf("core %d", i+1), func() {})
		must(t, c.Stop())
	}
}

// Each release has its recorded names, routes and commands, and its row on the compatibility page.
func TestReleasesAreRecorded(t *testing.T) {
	page, err := os.ReadFile("../../node/COMPATIBILITY.md")
	must(t, err)
	var want []string
	for i, r := range releases {
		for _, list := range []string{"commands.txt", "names.txt", "routes.txt"} {
			want = append(want, filepath.Join("surface", "testdata", r.name, list))
		}
		if row := fmt.Sprintf("| release %d | `%s", i+1, r.commit[:7]); !bytes.Contains(page, []byte(row)) {
			t.Errorf("COMPATIBILITY.md has no row that begins with %q", row)
		}
	}
	got, err := filepath.Glob("surface/testdata/*/*")
	must(t, err)
	if !slices.Equal(got, want) {
		t.Errorf("recorded lists = %q, want %q", got, want)
	}
}

// TestNoHistory: who has no history is told what to do.
func TestNoHistory(t *testing.T) {
	dir := t.TempDir()
	if out, err := exec.Command("git", "init", "-q", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	err := release1.build(dir, filepath.Join(dir, "bin", "outrider"))
	if !errors.Is(err, errNoHistory) {
		t.Errorf("a clone without the commit: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "bin", "*")); len(left) > 0 {
		t.Errorf("it leaves %v", left)
	}
}
