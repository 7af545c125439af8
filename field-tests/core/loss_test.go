package core

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"outrider/field-tests/compat"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/offline/coresync"
)

// healTime is how soon lost mail must have arrived after the core is back.
const healTime = time.Minute

// A lossyCore is two units and a core of one server, which loses data.
type lossyCore struct {
	*Units
	t    *testing.T
	ctx  context.Context
	core *Single
}

func newLossyCore(t *testing.T, serviceBin string) *lossyCore {
	bin, dir := scenario.Binary(t), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	u, err := Apart(ctx, bin, dir)
	t.Cleanup(func() { must(t, u.Close()) })
	must(t, err)
	c := &lossyCore{Units: u, t: t, ctx: ctx}
	c.core, err = u.ConnectSingle(ctx, bin, serviceBin, filepath.Join(dir, "core"))
	t.Cleanup(c.core.Close)
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(c.core.Dir, "core.log"))
			t.Logf("core:\n%s\nalpha:\n%s\nbravo:\n%s", log[max(0, len(log)-4000):], u.Alpha.Tail(), u.Bravo.Tail())
		}
	})
	must(t, err)
	must(t, u.Raise(ctx))
	state(t, ctx, u.Alpha, c.send(u.Alpha, "bob", "routine", "hello"), "delivered")
	return c
}

func (c *lossyCore) send(from *scenario.Box, to, precedence, text string) string {
	var m scenario.Message
	must(c.t, from.API.Do(c.ctx, "POST", "/v1/messages", object{"to": to, "text": text, "precedence": precedence}, &m))
	return m.ID
}

// sendFile returns when the core has all of a file of three chunks.
func (c *lossyCore) sendFile(seed byte) (id string, file []byte) {
	file = noise(seed, 1_200_000)
	before, _, _ := c.AlphaWay.Passed()
	m, err := c.Alpha.API.SendFile(c.ctx, "bob", "map", bytes.NewReader(file))
	must(c.t, err)
	state(c.t, c.ctx, c.Alpha, m.ID, "at-core")
	c.await(c.Alpha, "to upload the file", func(s wire.Core) bool {
		up, _, _ := c.AlphaWay.Passed()
		return s.InSync && up-before > int64(len(file))
	})
	return m.ID, file
}

func (c *lossyCore) await(b *scenario.Box, what string, is func(wire.Core) bool) (s wire.Core) {
	c.t.Helper()
	poll(c.t, c.ctx, b.Name+" "+what, func() (bool, error) {
		s = wire.Core{}
		if err := b.API.Do(c.ctx, "GET", "/v1/core", nil, &s); err != nil || !is(s) {
			return false, fmt.Errorf("%+v, %v", s, err)
		}
		return true, nil
	})
	return s
}

func disconnect(way *Backhaul) {
	way.Cut()
	way.Drop()
}

// loses has the core acknowledge a FLASH, a file, a policy and a receipt, and lose them
// all before bob's node is back.
func (c *lossyCore) loses(lose func()) {
	t, ctx := c.t, c.ctx
	disconnect(c.AlphaWay)
	question := c.send(c.Bravo, "alice", "routine", "question")
	state(t, ctx, c.Bravo, question, "at-core")
	disconnect(c.BravoWay)
	must(t, c.core.Snapshot(ctx))

	c.AlphaWay.Restore()
	poll(t, ctx, "the question to arrive", func() (bool, error) {
		in, err := c.Alpha.API.Inbox(ctx)
		return slices.ContainsFunc(in, func(m scenario.Message) bool { return m.Words() == "question" }), err
	})
	_, err := c.Alpha.CLI(ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--max-file", "7MB", "--admin-password-file", "-")
	must(t, err)
	flash := c.send(c.Alpha, "bob", "flash", "contact north")
	state(t, ctx, c.Alpha, flash, "at-core")
	_, file := c.sendFile(1)

	lose()
	began := time.Now()
	c.send(c.Alpha, "bob", "routine", "later") // it must not hide the loss
	c.BravoWay.Restore()
	arrived(t, ctx, c.Bravo, "alice", 4, file)
	state(t, ctx, c.Alpha, flash, "delivered")
	state(t, ctx, c.Bravo, question, "delivered")
	poll(t, ctx, "the policy to arrive", func() (bool, error) {
		var policy json.RawMessage
		err := c.Bravo.API.Do(ctx, "GET", "/v1/policy", nil, &policy)
		return bytes.Contains(policy, []byte(`"max-file":"7MB"`)), err
	})
	took := time.Since(began).Round(100 * time.Millisecond)
	t.Logf("healed in %v", took)
	if took > healTime {
		t.Errorf("all had arrived after %v, want at most %v", took, healTime)
	}
}

func TestRestoredCoreGetsWhatItLost(t *testing.T) {
	t.Parallel()
	c := newLossyCore(t, scenario.Binary(t))
	c.loses(func() { must(t, c.core.Restore(c.ctx)) })
	if out, err := c.Alpha.CLI(c.ctx, "", "core", "status"); err != nil || !strings.Contains(out, "had been lost") || strings.Contains(out, "; 0 had been lost") {
		t.Errorf("core status = %q, %v; want it to count the lost items", out, err)
	}
}

func TestEmptiedCoreHealsByItself(t *testing.T) {
	t.Parallel()
	c := newLossyCore(t, scenario.Binary(t))
	c.loses(func() { must(t, c.core.Empty(c.ctx)) })

	t.Log("a failing service is not blamed on the backhaul")
	c.core.StopService()
	c.BravoWay.Drop() // alpha stays connected
	for _, b := range []*scenario.Box{c.Alpha, c.Bravo} {
		c.await(b, "to report the service", func(s wire.Core) bool { return !s.Up && s.Code == "service" })
	}
	waiting := c.send(c.Alpha, "bob", "routine", "during the failure")
	for path, want := range map[string]string{"/v1/messages/" + waiting + "/why": `"gateway_service"`, "/v1/status": `"service_fails":true`} {
		poll(t, c.ctx, path+" to name the service", func() (bool, error) {
			var got json.RawMessage
			if err := c.Alpha.API.Do(c.ctx, "GET", path, nil, &got); err != nil || !strings.Contains(string(got), want) {
				return false, fmt.Errorf("got %s (%v), want %s", got, err, want)
			}
			return true, nil
		})
	}
	if out, _ := c.Alpha.CLI(c.ctx, "", "status"); !strings.Contains(out, "its service fails") {
		t.Errorf("status = %s, want it to name the core's service", out)
	}
	if out, _ := c.Bravo.CLI(c.ctx, "", "doctor", "--json"); !strings.Contains(out, `"core-service"`) || strings.Contains(out, `"core-unreachable"`) {
		t.Errorf("doctor = %s, want core-service and not core-unreachable", out)
	}
	disconnect(c.BravoWay)
	c.await(c.Bravo, "to report the backhaul", func(s wire.Core) bool { return s.Code == "unreachable" })
	must(t, c.core.StartService())
	c.await(c.Alpha, "to recover", func(s wire.Core) bool { return s.Up && s.Code == "" })
}

// A mailbox service of an earlier release has to be restarted with its servers.
func TestRestoredCoreOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	for name, program := range compat.EarlierPrograms() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newLossyCore(t, program(t))
			c.loses(func() {
				c.core.StopService()
				must(t, c.core.Restore(c.ctx))
				must(t, c.core.StartService())
			})
		})
	}
}

// purge deletes all messages of a stream behind the mailbox service's back, and cuts no connection.
func (c *lossyCore) purge(stream string) {
	in := func(file string) string { return filepath.Join(c.core.Dir, file) }
	seed, err := nats.NkeyOptionFromSeed(in("desk.seed"))
	must(c.t, err)
	service, err := coresync.ReadSeed(in("desk.seed"))
	must(c.t, err)
	nc, err := nats.Connect(c.core.Addr, seed, nats.CustomInboxPrefix("_INBOX_"+service.Node), nats.Secure(&tls.Config{MinVersion: tls.VersionTLS13}),
		nats.RootCAs(in("ca.crt")), nats.ClientCert(in("desk.crt"), in("desk.key")))
	must(c.t, err)
	defer nc.Close()
	js, err := nc.JetStream(nats.Context(c.ctx))
	must(c.t, err)
	must(c.t, js.PurgeStream(stream))
}

func TestRetryAndSyncFindASilentLoss(t *testing.T) {
	t.Parallel()
	c := newLossyCore(t, scenario.Binary(t))
	disconnect(c.BravoWay)
	text := c.send(c.Alpha, "bob", "routine", "can wait")
	state(t, c.ctx, c.Alpha, text, "at-core")
	id, file := c.sendFile(2)
	cli := func(args ...string) {
		_, err := c.Alpha.CLI(c.ctx, "", args...)
		must(t, err)
	}
	cli("core", "sync")
	before := c.await(c.Alpha, "to answer", func(wire.Core) bool { return true })
	if before.Checked == 0 || before.Lost != 0 {
		t.Fatalf("a sound core: %d checked and %d lost, want some and 0", before.Checked, before.Lost)
	}

	c.purge("FILES")
	must(t, c.Alpha.API.Do(c.ctx, "POST", "/v1/messages/"+id+"/retry", nil, nil))
	began := time.Now()
	c.await(c.Alpha, "to upload three chunks again", func(s wire.Core) bool { return s.Lost == 3 && s.InSync })
	if took := time.Since(began); took > healTime { // the schedule takes over four minutes
		t.Errorf("retry took %v, want at most %v", took, healTime)
	}

	c.purge("BOX")
	cli("core", "sync")
	if got := c.await(c.Alpha, "to answer", func(wire.Core) bool { return true }).Lost; got < 3+3 {
		t.Errorf("%d lost after core sync, want at least the chunks, two messages and the file's bundle", got)
	}
	c.BravoWay.Restore()
	arrived(t, c.ctx, c.Bravo, "alice", 3, file)
}

// No counter moves during a chunk of a file. This one takes 37 s, longer than a sync waits for progress.
func TestSyncWaitsForAFileOnAThinLink(t *testing.T) {
	t.Parallel()
	const size, bytesPerSecond = 520_000, 14_000
	c := newLossyCore(t, scenario.Binary(t))
	disconnect(c.BravoWay)
	c.AlphaWay.Thin(bytesPerSecond)
	before, _, _ := c.AlphaWay.Passed()
	_, err := c.Alpha.API.SendFile(c.ctx, "bob", "map", bytes.NewReader(noise(3, size)))
	must(t, err)
	_, err = c.Alpha.CLI(c.ctx, "", "core", "sync", "--wait", "2m")
	must(t, err)
	if up, _, _ := c.AlphaWay.Passed(); up-before < size {
		t.Errorf("the sync was complete after %d of %d bytes", up-before, size)
	}
}

// One of two gateways falls silent without closing its link, as when it drives away.
func TestGatewayTakesOverFromOneThatHasLeft(t *testing.T) {
	t.Parallel()
	const limit = 15 * time.Second
	o := newOutpost(t)
	o.connect(o.gate, o.settings(o.gate).TOML())
	o.connect(o.alice, o.settings(o.alice).TOML())
	o.Login(o.alice, "alice")
	sharing := func(want bool) {
		o.Await(fmt.Sprint("sharing to be ", want), func() (bool, error) {
			var s wire.Core
			err := o.alice.API.Do(o.Step(), "GET", "/v1/core", nil, &s)
			return s.InSync && slices.ContainsFunc(s.Gateways.List(), func(g wire.Gateway) bool { return g.Sharing }) == want, err
		})
	}
	o.delivered(o.bob, o.send(o.bob, o.alice, "routine", "together"))
	sharing(true)
	o.Must(syscall.Kill(o.gate.Pid(), syscall.SIGSTOP))
	defer o.gate.Kill()
	began := time.Now()
	id := o.send(o.bob, o.alice, "routine", "apart")
	sharing(false)
	o.delivered(o.bob, id)
	took := time.Since(began).Round(100 * time.Millisecond)
	t.Logf("delivered after %v", took)
	if took > limit {
		t.Errorf("delivered after %v, want at most %v", took, limit)
	}
}
