package core

import (
	"encoding/base64"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"outrider/field-tests/plainsearch"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
	"outrider/offline/coresync"
)

// An outpost is a unit behind a gateway, a distant node, and a small core whose servers stay dead when killed.
//
//	alice - gate == core == bob
type outpost struct {
	*scenario.Rig
	t                *testing.T
	dev              *coresync.Dev
	servers          [3]*exec.Cmd
	alice, gate, bob *scenario.Box
}

const outpostBytes = 400_000 // of mail that its core holds

func newOutpost(t *testing.T) *outpost {
	o := &outpost{Rig: scenario.NewRig(t), t: t}
	o.startCore()
	var alice, gate string
	o.alice, alice = o.Node("alice", "127.0.0.1")
	o.gate, gate = o.Node("gate", "127.0.0.1")
	o.bob, _ = o.Node("bob", "127.0.0.1")
	o.Found(o.alice, "eagle", "alice")
	o.Start(o.alice, "alice")
	for _, b := range []*scenario.Box{o.gate, o.bob} {
		invitation, err := o.alice.Invite(o.Step(), b.Name, o.alice.GossipAddr())
		o.Must(err)
		o.Must(b.Join(o.Step(), invitation))
		o.Start(b, b.Name)
		state(t, o.Step(), o.alice, o.send(o.alice, b, "routine", "hello"), "delivered")
	}
	o.Must(o.bob.API.SetLink(o.Step(), alice, false))
	o.Must(o.bob.API.SetLink(o.Step(), gate, false))
	o.connect(o.bob, o.settings(o.bob).TOML())
	o.Login(o.bob, "bob")
	return o
}

func (o *outpost) coreFile(format string, args ...any) string {
	return filepath.Join(o.Dir, "core", fmt.Sprintf(format, args...))
}

func (o *outpost) startCore() {
	bin, err := Server()
	o.Must(err)
	o.dev, err = coresync.MakeDev(o.coreFile("."), 0)
	o.Must(err)
	for i := range o.servers {
		cmd := exec.CommandContext(o.t.Context(), bin, "-c", o.coreFile("core-n%d.conf", i+1), "-l", o.coreFile("%d.log", i))
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		o.Must(cmd.Start())
		o.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
		o.servers[i] = cmd
	}
	desk, err := coresync.NewMailboxService(coresync.MailboxConfig{Replicas: 3, BoxBytes: outpostBytes, FilesBytes: 1 << 30, Config: coresync.Config{
		Servers: o.dev.Servers(), SeedFile: o.coreFile("desk.seed"), CertFile: o.coreFile("desk.crt"), KeyFile: o.coreFile("desk.key"), CAFile: o.coreFile("ca.crt"),
	}}, slog.New(slog.DiscardHandler))
	o.Must(err)
	started := make(chan error, 2)
	go func() { started <- desk.Run(o.t.Context(), func() { started <- nil }) }()
	o.Must(<-started)
	o.t.Cleanup(func() { <-started })
}

func (o *outpost) settings(b *scenario.Box) Settings {
	c, err := o.dev.Add(b.Name)
	o.Must(err)
	return Settings{c.Servers, c.SeedFile, c.CertFile, c.KeyFile, c.CAFile, c.Pins}
}

// connect restarts a node with a table [core].
func (o *outpost) connect(b *scenario.Box, table string) {
	o.Must(b.Stop())
	o.Must(b.Configure("lan", "\n[store]\nfree_floor_mb = 16\n"+table))
	o.Must(b.Up(o.Step()))
}

func (o *outpost) send(from, to *scenario.Box, precedence, text string) string {
	var m scenario.Message
	o.Await(from.Name+" to know "+to.Name, func() (bool, error) {
		err := from.API.Do(o.Step(), "POST", "/v1/messages", map[string]string{"to": to.Name, "text": text, "precedence": precedence}, &m)
		return err == nil, err
	})
	return m.ID
}

func (o *outpost) gateway(what string, is func(wire.Core) bool) {
	o.t.Helper()
	o.Await("the gateway "+what, func() (bool, error) {
		var s wire.Core
		if err := o.gate.API.Do(o.Step(), "GET", "/v1/core", nil, &s); err != nil || !is(s) {
			return false, fmt.Errorf("%+v %v", s, err)
		}
		return true, nil
	})
}

func (o *outpost) delivered(from *scenario.Box, ids ...string) {
	o.t.Helper()
	for _, id := range ids {
		state(o.t, o.Step(), from, id, "delivered")
	}
}

func (o *outpost) policy(option, value string) {
	_, err := o.alice.CLI(o.Step(), scenario.AdminPassword+"\n", "config", "push", "default", option, value, "--admin-password-file", "-")
	o.Must(err)
}

// leader is the server that has logged last that it leads BOX.
func (o *outpost) leader() *exec.Cmd {
	var since [3]string
	for i := range o.servers {
		log, err := os.ReadFile(o.coreFile("%d.log", i))
		o.Must(err)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "new stream leader for 'UNITS > BOX'") {
				_, since[i], _ = strings.Cut(line, "] ")
			}
		}
	}
	if since == [3]string{} {
		o.t.Fatal("no server says that it leads")
	}
	return o.servers[slices.Index(since[:], slices.Max(since[:]))]
}

func TestUnitOutlastsMeteringFullCoreAndLostLeader(t *testing.T) {
	t.Parallel()
	o := newOutpost(t)
	table := o.settings(o.gate).TOML()

	t.Log("a minimum precedence holds both ways")
	o.connect(o.gate, table+"min_precedence = \"immediate\"\ndaily_mb = 50\n")
	up, down := o.send(o.alice, o.bob, "priority", "can wait"), o.send(o.bob, o.alice, "priority", "can wait")
	state(t, o.Step(), o.bob, down, "at-core")
	o.delivered(o.alice, o.send(o.alice, o.bob, "immediate", "cannot wait"))
	o.delivered(o.bob, o.send(o.bob, o.alice, "immediate", "cannot wait"))
	o.gateway("to report what waits", func(s wire.Core) bool { return s.Pending > 0 && s.MinPrecedence == "immediate" && s.UsedBytes > 0 })
	for _, reader := range []*scenario.Box{o.bob, o.alice} {
		in, err := reader.API.Inbox(o.Step())
		o.Must(err)
		if slices.ContainsFunc(in, func(m scenario.Message) bool { return !m.Outgoing && m.Words() == "can wait" }) {
			t.Errorf("%s got a message below the minimum", reader.Name)
		}
	}
	if out, err := o.gate.CLI(o.Step(), "", "core", "status"); err != nil || !strings.Contains(out, "of 50 MB") || !strings.Contains(out, "below immediate") {
		t.Errorf("core status says %q, %v", out, err)
	}
	o.connect(o.gate, table)
	o.delivered(o.alice, up)
	o.delivered(o.bob, down)

	t.Log("a full core takes FLASH, and delivery makes room for the rest")
	o.Must(o.bob.Stop())
	var ids []string
	for i := range outpostBytes / 7000 {
		ids = append(ids, o.send(o.alice, o.bob, "routine", base64.StdEncoding.EncodeToString(noise(byte(i), 7000))))
	}
	var stored uint64
	o.gateway("to find the core full", func(s wire.Core) bool { stored = s.Stored; return s.Full })
	ids = append(ids, o.send(o.alice, o.bob, "flash", base64.StdEncoding.EncodeToString(noise(0, 9000))))
	o.gateway("to store FLASH", func(s wire.Core) bool { return s.Full && s.Stored > stored })
	o.Start(o.bob, "bob")
	o.delivered(o.alice, ids...)

	t.Log("the leader dies in the middle of a conversation")
	var there, back []string
	for i := range 20 {
		if i == 10 {
			o.Must(o.leader().Process.Kill())
		}
		there, back = append(there, o.send(o.alice, o.bob, "routine", "there")), append(back, o.send(o.bob, o.alice, "routine", "back"))
	}
	o.Rig = o.Patient(3 * wait.Limit) // for the elections
	o.delivered(o.alice, there...)
	o.delivered(o.bob, back...)
}

// The gateway has missed a change of the core's key. Policies reach it through its mesh.
func TestP06P08PolicyBringsPinAndRoutes(t *testing.T) {
	t.Parallel()
	o := newOutpost(t)
	s := o.settings(o.gate)
	next, proxy := s.Pins[0], newTap(t, tinyproxy(t, "unit", "hush"))
	s.Pins = s.Pins[1:]
	o.Must(os.WriteFile(filepath.Join(o.gate.Dir, "login"), []byte("unit:hush\n"), 0o600))
	o.connect(o.gate, s.TOML()+fmt.Sprintf("via = [\"direct\", \"http://%s login\"]\n", proxy.addr))
	o.gateway("to refuse the key", func(s wire.Core) bool { return s.Code == "pin" })
	o.policy("--core-pins", next)
	o.delivered(o.alice, o.send(o.alice, o.bob, "routine", "under the next key"))
	search, err := plainsearch.New([]plainsearch.Needle{plainsearch.Text("header", "Or-Urgent: 1")})
	o.Must(err)
	o.Await("the core to hold the policy as urgent", func() (bool, error) {
		hits, err := search.Tree(o.coreFile("n1"))
		return len(hits) > 0, err
	})

	o.Must(o.bob.Stop()) // it would use the policy's routes too
	uses := func(route string) {
		t.Helper()
		o.gateway("to use "+route, func(s wire.Core) bool { return s.Up && s.Route == route })
	}
	o.Must(o.gate.Stop())
	o.Must(o.gate.Up(o.Step()))
	uses("direct")
	before := len(proxy.heard())
	o.policy("--core-via", "http://"+proxy.addr+",direct")
	uses("http://" + proxy.addr)
	if len(proxy.heard()) == before {
		t.Error("nothing has crossed the proxy")
	}
	o.policy("--core-via", "socks5://"+newTap(t, "127.0.0.3:0").addr) // it hangs up
	uses("direct")
}
