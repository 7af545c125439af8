package feeds

import (
	"bytes"
	"context"
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/field-tests/takserver"
	"outrider/field-tests/takserver/site"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// has matches the events whose XML contains all parts.
func has(parts ...string) func(takclient.Received) bool {
	return func(r takclient.Received) bool {
		for _, part := range parts {
			if !bytes.Contains(r.XML(), []byte(part)) {
				return false
			}
		}
		return true
	}
}

// A unit is a camp with a TAK server. Alice and carol use alpha, whose gateway is tower. Bravo's
// gateway is mast.
type unit struct {
	*camp
	pkg              string
	hq, alice, carol *takclient.Client
	steps            float64 // how often hq has moved
}

func newUnit(t *testing.T, program takserver.Program) *unit {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	u := &unit{camp: &camp{T: t, ctx: ctx, wire: netns.NewWire(t, 3)}}
	r, bin := scenario.NewRig(t), scenario.Binary(t)
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	pkg, options := site.Start(t, u.wire.Node(2), u.wire.Addr(2).String(), program)
	u.pkg = pkg
	u.alpha = r.Alone("alpha", bin, u.wire.Addr(0).String(), u.wire.Node(0).Do)
	u.bravo = r.Alone("bravo", bin, u.wire.Addr(1).String(), u.wire.Node(1).Do)
	r.Prepare(u.alpha, "[atak]\nenabled = true\ninterval_s = 1\n")
	r.Prepare(u.bravo, "[atak]\ninterval_s = 1\n")
	r.Found(u.alpha, "eagle", "alice")
	u.must(u.alpha.HostUser(ctx, "carol"))
	u.must(u.alpha.HostUser(ctx, "tower"))
	r.Join(u.alpha, u.bravo, "mast")
	u.must(u.alpha.Up(ctx))
	u.must(u.bravo.Up(ctx))
	u.alice, _ = u.client(0, u.alpha, "alice")
	u.carol, _ = u.client(0, u.alpha, "carol")
	u.must(scenario.Poll(ctx, "the TAK server", func() (_ bool, err error) {
		u.hq, err = takclient.Dial(ctx, options)
		return err == nil, err
	}))
	t.Cleanup(u.hq.Close)
	return u
}

// commandAt returns the position of headquarters' client, with all that a server may need to identify it.
func commandAt(lon float64) cot.Event {
	e := takclient.Event("ANDROID-hq", "a-f-G-U-C", "m-g", 75*time.Second, cot.E("contact", "callsign", "COMMAND", "endpoint", "*:-1:stcp"),
		cot.E("takv", "platform", "takclient"), cot.E("__group", "name", "Cyan", "role", "HQ"))
	e.Point = cot.Point{Lat: 50, Lon: lon, CE: 5, LE: cot.Unknown}
	return e
}

// gets waits for an event, while all devices report their positions.
func (u *unit) gets(c *takclient.Client, parts ...string) takclient.Received {
	u.Helper()
	var next time.Time
	ctx, cancel := context.WithTimeout(u.ctx, time.Minute)
	defer cancel()
	u.must(scenario.Poll(ctx, strings.Join(parts, " and "), func() (bool, error) {
		if len(c.All(has(parts...))) > 0 {
			return true, nil
		}
		if time.Now().After(next) {
			next = time.Now().Add(2 * time.Second)
			u.steps++
			u.must(u.hq.Send(commandAt(8 + u.steps/1000))) // an unchanged track enters the mesh only every 40 seconds
			u.must(u.alice.Position(48, 11))
			u.must(u.carol.Position(33, 11))
		}
		return false, nil
	}))
	return c.All(has(parts...))[0]
}

func (u *unit) count(c *takclient.Client, want int, parts ...string) {
	u.Helper()
	if got := len(c.All(has(parts...))); got != want {
		u.Errorf("got %d events with %q, want %d", got, parts, want)
	}
}

// toAlice sends an event from headquarters, addressed as ATAK does.
func (u *unit) toAlice(uid, kind string, detail ...cot.Element) {
	u.must(u.hq.Send(takclient.Event(uid, kind, "m-g", time.Hour, append(detail, cot.E("marti").With(cot.E("dest", "callsign", "alice")))...)))
}

func (u *unit) tellAlice(uid, id, text string) {
	remarks := cot.E("remarks", "time", time.Now().UTC().Format(time.RFC3339))
	remarks.Text = text
	chat := cot.E("__chat", "id", uid, "chatroom", "alice", "messageId", id, "senderCallsign", "COMMAND").With(cot.E("chatgrp", "uid0", "ANDROID-hq", "uid1", uid))
	u.toAlice("GeoChat."+id, "b-t-f", chat, cot.E("link", "uid", "ANDROID-hq", "relation", "p-p"), remarks)
}

func (u *unit) fetches(c *takclient.Client, name string, want []byte) {
	u.Helper()
	got, err := c.Fetch(u.ctx, u.gets(c, `filename="`+name))
	if !bytes.Equal(got, want) {
		u.Fatalf("%s: got %d bytes (%v), want the %d that were sent", name, len(got), err, len(want))
	}
}

func TestHeadquarters(t *testing.T) {
	for _, program := range []takserver.Program{takserver.TAKServer, takserver.OpenTAKServer, takserver.Taky} {
		t.Run(program.String(), func(t *testing.T) { testHeadquarters(t, program) })
	}
}

func testHeadquarters(t *testing.T, program takserver.Program) {
	const contact = "COMMAND (not end-to-end)"
	u := newUnit(t, program)
	policy := func(args ...string) string {
		return u.until(u.alpha, scenario.AdminPassword, "", append([]string{"policy", "set", "scouts", "--admin-password-file", "-"}, args...)...)
	}
	if out := u.push("--network-room", "Camp", "--in-the-clear", "Camp"); !strings.Contains(out, "All Chat Rooms") {
		t.Errorf("the admin is told %q, want a warning about All Chat Rooms", out)
	}
	u.gets(u.carol, "READABLE BY OTHERS", "That includes All Chat Rooms")
	u.asUser(u.bravo, "atak", "connect", "mast", u.pkg, "--room", "Camp")
	u.until(u.bravo, "", "--tak-gateway", "doctor")
	u.gets(u.carol, `uid="ANDROID-hq"`)
	u.count(u.hq, 0, "alice")

	t.Log("contacts and positions")
	policy("--new", "--member", "alice", "--tak-gateway", "mast,tower")
	u.gets(u.alice, "NOT END-TO-END ENCRYPTED")
	alice := u.gets(u.hq, `callsign="alice"`, "endpoint", `lat="48`).UID
	command := takclient.Somebody{UID: u.gets(u.alice, contact, "endpoint", `lat="50`).UID, Callsign: contact}

	t.Log("to the unit")
	u.tellAlice(alice, "order-1", "move north")
	order := u.gets(u.alice, ">move north<", command.UID)
	u.gets(u.hq, "b-t-f-d", "order-1")
	u.must(u.alice.Read(u.ctx, order))
	u.gets(u.hq, "b-t-f-r", "order-1")
	route, overlay := site.Zip(map[string]string{"route.kml": "route"}), site.Zip(map[string]string{"overlay.kml": "overlay"})
	must(u.hq.Share(u.ctx, "route.zip", route, "alice"))
	u.fetches(u.alice, "route.zip", route)
	u.gets(u.hq, "b-f-t-a", `success="true"`)

	t.Log("to headquarters, across a broken link and a power cut")
	u.until(u.bravo, "", "no TAK server", "atak", "disconnect")
	if program == takserver.TAKServer { // the others report no disconnection
		u.gets(u.hq, "t-x-d-d", alice)
	}
	u.must(u.alice.Chat(command, "report-1", "bridge is open"))
	must(u.alice.Share(u.ctx, "overlay.zip", overlay, contact))
	u.gets(u.alice, "waits for a link")
	u.asUser(u.bravo, "atak", "connect", "mast", u.pkg, "--room", "Camp")
	u.until(u.bravo, "", "waiting   2", "atak", "server")
	u.bravo.Kill()
	u.must(u.bravo.Up(u.ctx))
	u.until(u.bravo, "", "1 of 1", "atak", "server")
	report := u.gets(u.hq, ">bridge is open<", alice)
	id := report.Find("__chat").Attr("messageId")
	u.count(u.alice, 0, "report-1")
	u.count(u.alice, 0, "b-f-t-a")
	u.asUser(u.alpha, "login", "alice")
	u.until(u.alpha, "", "bridge is open  [at the gateway, not confirmed", "inbox", "list", "mast")
	for _, receipt := range []string{"b-t-f-d", "b-t-f-r"} {
		u.toAlice(id, receipt)
		u.gets(u.alice, receipt, "report-1")
	}
	u.fetches(u.hq, "overlay.zip", overlay)
	if program == takserver.OpenTAKServer {
		u.gets(u.alice, "overlay.zip", "public list")
	}
	u.gets(u.alice, "b-f-t-a", `success="true"`)

	t.Log("a second gateway")
	u.asUser(u.alpha, "atak", "connect", "tower", u.pkg, "--room", "Camp")
	u.until(u.alpha, "", ", connected", "atak", "server")
	for _, round := range []string{"one", "two"} { // the second follows any duplicate of the first
		u.tellAlice(alice, round, "direct "+round)
		u.must(u.hq.Send(stream.Say("ANDROID-hq", "COMMAND", "all-"+round, "in "+round)))
		u.gets(u.alice, "direct "+round)
		u.gets(u.alice, "COMMAND: in "+round)
		u.must(u.alice.Send(stream.Say("ANDROID-alice", "alice", "out-"+round, "out "+round)))
		u.gets(u.hq, "out "+round)
	}

	t.Log("an alert in the exported room keeps its uid")
	u.must(u.alice.Send(alert("alice-9-1-1", "alice-Alert")))
	u.gets(u.hq, `uid="alice-9-1-1"`, "b-a-o-tbl")
	u.must(u.alice.Send(cancel("alice-9-1-1")))
	u.gets(u.hq, `uid="alice-9-1-1"`, "b-a-o-can")
	u.count(u.hq, 0, "OUTRIDER.emergency")

	t.Log("the policy ends")
	policy("--tak-gateway", "none")
	u.until(u.bravo, "", "0 of 0", "atak", "server")
	u.must(u.alice.Chat(command, "report-2", "secret"))
	u.gets(u.alice, "Your message was not sent")
	u.count(u.alice, 1, `filename="route.zip`)
	u.count(u.alice, 1, "direct one")
	u.count(u.alice, 1, "in one")
	u.count(u.hq, 1, "out one")
	u.count(u.carol, 0, contact)
	for _, private := range []string{"in one", "secret", "carol", `lat="33`} {
		u.count(u.hq, 0, private)
	}
}

// blobBytes returns the size of the encrypted files that a node has.
func (u *unit) blobBytes(b *scenario.Box) (total int) {
	u.must(filepath.WalkDir(b.Dir, func(path string, _ fs.DirEntry, _ error) error {
		if info, err := os.Stat(path); err == nil && !info.IsDir() && strings.Contains(path, "/blobs/") { // the node may remove files meanwhile
			total += int(info.Size())
		}
		return nil
	}))
	return total
}

func TestHeadquartersPackageHasOneBodyAndAnOutageLosesNoText(t *testing.T) {
	u := newUnit(t, takserver.TAKServer) // the others have no archive
	u.until(u.alpha, scenario.AdminPassword, "", "policy", "set", "scouts", "--admin-password-file", "-", "--new", "--member", "alice", "--member", "carol", "--tak-gateway", "mast")
	u.asUser(u.bravo, "atak", "connect", "mast", u.pkg)
	for _, name := range []string{"alice", "carol"} {
		u.gets(u.hq, `callsign="`+name+`"`, "endpoint")
	}
	noise := make([]byte, 1<<20)
	rand.Read(noise)
	data := site.Zip(map[string]string{"map.bin": string(noise)})
	hash := must(u.hq.Share(u.ctx, "map.zip", data, "alice"))
	u.must(u.hq.Offer(takclient.Upload{Name: "map.zip", Hash: hash, Size: len(data)}, "carol"))
	u.fetches(u.alice, "map.zip", data)
	u.fetches(u.carol, "map.zip", data)
	for _, b := range []*scenario.Box{u.alpha, u.bravo} {
		if got := u.blobBytes(b) / len(noise); got != 1 {
			t.Errorf("%s has %d bodies of the package, want 1", b.Name, got)
		}
	}

	alice := u.gets(u.hq, `callsign="alice"`, "endpoint").UID
	u.bravo.Kill()
	u.gets(u.hq, "t-x-d-d", alice)
	u.tellAlice(alice, "order", "sent during the outage")
	u.must(u.bravo.Up(u.ctx))
	u.gets(u.alice, ">sent during the outage<")
	u.gets(u.hq, "b-t-f-d", `messageId="order"`)
}
