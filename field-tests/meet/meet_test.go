// Package meet tests that real nodes on separate networks find each other when their
// information about each other is out of date.
package meet

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/compat"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
)

func TestMain(m *testing.M) {
	if os.Getenv(gossipEnv) != "" {
		os.Exit(gossipAlone())
	}
	os.Exit(netns.Main(func() int {
		code := m.Run()
		scenario.Clean()
		return code
	}))
}

// wire is machines on one LAN, each with a node that has no settings.
type wire struct {
	*testing.T
	ctx   context.Context
	world *netns.World
	boxes map[string]*scenario.Box
	ids   map[string]string
}

func on(t *testing.T, bins map[string]string) *wire {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	var names []string
	for n := range bins {
		names = append(names, n)
	}
	slices.Sort(names)
	w := &wire{T: t, ctx: ctx, boxes: map[string]*scenario.Box{}, ids: map[string]string{}}
	w.world = netns.New(t, linkemu.Scenario{Nodes: names, Nets: []linkemu.Net{{Name: "lan", Subnet: "192.168.7.0/24"}}})
	r := scenario.NewRig(t)
	for _, n := range names {
		b := r.Alone(n, bins[n], w.world.Addr(n, "lan").String(), w.world.Node(n).Do)
		id, err := b.Init(ctx)
		w.must(err)
		w.boxes[n], w.ids[n] = b, id
	}
	return w
}

func (w *wire) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// up starts nodes one after the other.
func (w *wire) up(names ...string) {
	w.Helper()
	for _, n := range names {
		w.must(w.boxes[n].Up(w.ctx))
	}
}

// renumber gives a machine another address on the wire.
func (w *wire) renumber(name, addr string) {
	w.Helper()
	for _, args := range []string{"addr flush dev lan", "addr add " + addr + "/24 brd + dev lan"} {
		out, err := w.in(name, "ip", strings.Fields(args)...)
		if err != nil {
			w.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
}

func (w *wire) in(name, command string, args ...string) (out []byte, err error) {
	cmd := exec.CommandContext(w.ctx, command, args...)
	return out, w.world.Node(name).Do(func() error {
		var err error
		out, err = cmd.CombinedOutput()
		return err
	})
}

// linked waits until one node has a link with another.
func (w *wire) linked(a, b string) {
	w.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
	defer cancel()
	w.must(scenario.Poll(ctx, a+" to be linked with "+b, func() (bool, error) {
		links, err := w.boxes[a].API.Links(ctx)
		return slices.ContainsFunc(links, func(l scenario.Link) bool { return l.Node == w.ids[b] && l.Up }), err
	}))
	w.Logf("%s and %s are linked after %v", a, b, time.Since(began).Round(100*time.Millisecond))
}

// All come back with new addresses, after a change of vehicle or DHCP server;
// then one more joins by a link with the address of before.
func TestAllAddressesNew(t *testing.T) {
	t.Parallel()
	bin := scenario.Binary(t)
	w := on(t, map[string]string{"alpha": bin, "bravo": bin, "late": bin})
	a, b, late := w.boxes["alpha"], w.boxes["bravo"], w.boxes["late"]
	w.must(a.CreateNetwork(w.ctx, "eagle"))
	invB, err := a.Invite(w.ctx, "bob", a.IP)
	w.must(err)
	invLate, err := a.Invite(w.ctx, "carol", a.IP)
	w.must(err)
	w.must(b.Join(w.ctx, invB))
	w.up("alpha", "bravo")
	w.linked("bravo", "alpha")
	w.must(a.Stop())
	w.must(b.Stop())

	w.renumber("alpha", "192.168.7.131")
	w.renumber("bravo", "192.168.7.122")
	w.up("alpha", "bravo")
	w.linked("bravo", "alpha")
	w.must(late.Join(w.ctx, invLate))
	w.up("late")
	w.linked("late", "alpha")
}

// A link goes on working after somebody was revoked: the newcomer has the older
// network secret, and gets the newer one when it is admitted.
func TestLinkFromBeforeARevocation(t *testing.T) {
	for what, x := range map[string]struct {
		old      bool // the founder runs the released version
		settings string
	}{
		"announcements": {},
		"directions":    {settings: "[gossip]\nannounce = false\n"},
		"by asking":     {old: true},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			founder := scenario.Binary
			if x.old {
				founder = compat.Old
			}
			w := on(t, map[string]string{"alpha": founder(t), "echo": scenario.Binary(t)})
			a, e := w.boxes["alpha"], w.boxes["echo"]
			w.must(a.CreateNetwork(w.ctx, "eagle"))
			w.must(a.HostUser(w.ctx, "alice"))
			w.up("alpha")
			inv, err := a.Invite(w.ctx, "echo", a.IP)
			w.must(err)
			w.must(a.HostUser(w.ctx, "mallory"))
			revoke := func() (bool, error) {
				_, err := a.CLI(w.ctx, scenario.AdminPassword+"\n", "revoke", "user", "mallory", "--admin-password-file", "-")
				return err == nil, err
			}
			if _, err = revoke(); err != nil && x.old { // it knows a user only a moment after it has added them
				err = scenario.Poll(w.ctx, "mallory to be known", revoke)
			}
			w.must(err)
			w.must(e.Join(w.ctx, inv))
			w.must(os.WriteFile(filepath.Join(e.Dir, "outrider.toml"), []byte(x.settings), 0o640))
			w.up("echo")
			w.linked("echo", "alpha")

			_, err = a.API.Login(w.ctx, "alice", scenario.UserPassword)
			w.must(err)
			w.must(scenario.Poll(w.ctx, "echo to log in", func() (bool, error) {
				_, err := e.API.Login(w.ctx, "echo", scenario.UserPassword)
				return err == nil, err
			}))
			w.must(scenario.Poll(w.ctx, "mail to arrive", func() (bool, error) {
				if _, err := a.API.Send(w.ctx, "echo", "welcome"); err != nil {
					return false, err
				}
				in, err := e.API.Inbox(w.ctx)
				return len(in) > 0, err
			}))
		})
	}
}
