// Package feeds tests Cursor-on-Target feeds and multicast end to end: two real nodes and a
// phone on one LAN, each in its own network namespace.
package feeds

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/ipv4"

	"outrider/atak/cot"
	"outrider/atak/feed"
	"outrider/atak/stream"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

func TestMain(m *testing.M) {
	os.Exit(netns.Main(func() int { defer scenario.Clean(); return m.Run() }))
}

// A camp has alpha with alice and the gateway tower, and bravo whose gateway is bob.
type camp struct {
	*testing.T
	ctx          context.Context
	wire         *netns.Wire
	alpha, bravo *scenario.Box

	mu    sync.Mutex
	heard [][]byte // by the phone, of others
	socks map[netip.AddrPort]*net.UDPConn
}

func (c *camp) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// until repeats a command until it succeeds and prints something.
func (c *camp) until(b *scenario.Box, stdin, want string, args ...string) (out string) {
	c.Helper()
	c.must(scenario.Poll(c.ctx, fmt.Sprint(want, " in ", args), func() (_ bool, err error) {
		if out, err = b.CLI(c.ctx, stdin+"\n", args...); args[0] == "doctor" && err != nil {
			out, err = out+err.Error(), nil // it fails for a warning
		}
		return err == nil && strings.Contains(out, want), err
	}))
	return out
}

func (c *camp) asUser(b *scenario.Box, args ...string) {
	c.Helper()
	c.until(b, scenario.UserPassword, "", append(args, "--password-file", "-")...)
}

func (c *camp) push(args ...string) string {
	return c.until(c.alpha, scenario.AdminPassword, "", append([]string{"config", "push", "default", "--admin-password-file", "-"}, args...)...)
}

func newCamp(t *testing.T) *camp {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c := &camp{T: t, ctx: ctx, wire: netns.NewWire(t, 3), socks: map[netip.AddrPort]*net.UDPConn{}}
	r, bin := scenario.NewRig(t), scenario.Binary(t)
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	box := func(i int, name, feeds string) *scenario.Box {
		b := r.Alone(name, bin, c.wire.Addr(i).String(), c.wire.Node(i).Do)
		r.Prepare(b, `[atak]`+"\nenabled = true\ninterval_s = 1\n"+`feeds = ["multicast://lan?name=camp&group=Camp&out=true"`+feeds+"]\n")
		return b
	}
	c.alpha = box(0, "alpha", "")
	c.bravo = box(1, "bravo", `, "udp://0.0.0.0?name=planes&group=Air", "tcp://0.0.0.0?name=trucks&group=Air&mesh=0", "tls://0.0.0.0:8090?name=boats&group=Air",
"server-tcp://127.0.0.1:8088?name=hq&group=Camp&out=true"`)
	r.Found(c.alpha, "eagle", "alice")
	c.must(c.alpha.HostUser(ctx, "tower"))
	r.Join(c.alpha, c.bravo, "bob")
	hq, err := c.wire.Node(1).Start(exec.Command(bin, "atak", "serve", "--dev", "--listen", "127.0.0.1:8088"))
	c.must(err)
	t.Cleanup(hq.Kill)
	c.must(c.alpha.Up(ctx))
	c.must(c.bravo.Up(ctx))
	c.listen(feed.Situation)
	c.listen(feed.Chat)
	return c
}

// listen joins the phone to a multicast group.
func (c *camp) listen(group netip.AddrPort) {
	c.must(c.wire.Node(2).Do(func() error {
		lan, err := net.InterfaceByName(netns.WireNet)
		if err == nil {
			c.socks[group], err = net.ListenMulticastUDP("udp4", lan, net.UDPAddrFromAddrPort(group))
		}
		return err
	}))
	conn := c.socks[group]
	c.Cleanup(func() { conn.Close() })
	go func() {
		for buf := make([]byte, 64<<10); ; {
			n, err := conn.Read(buf)
			if err != nil {
				return
			}
			c.mu.Lock()
			c.heard = append(c.heard, bytes.Clone(buf[:n]))
			c.mu.Unlock()
		}
	}()
}

func (c *camp) onLAN(part string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.heard {
		n += min(1, bytes.Count(b, []byte(part)))
	}
	return n
}

// multicast sends as a phone does.
func (c *camp) multicast(group netip.AddrPort, e cot.Event) {
	_, err := c.socks[group].WriteToUDPAddrPort(append([]byte{0xBF, 1, 0xBF}, e.Proto()...), group)
	c.must(err)
}

// outwait returns when both nodes have decided on all that they have heard. Each is told
// something that the other does not hear, and the second node passes that on only after its
// wait for the first, and after all that came before.
func (c *camp) outwait(member *takclient.Client) {
	for i := range 2 {
		text := fmt.Sprint("for node ", i)
		c.must(c.wire.Node(i).Do(func() error {
			lan, err := net.InterfaceByName(netns.WireNet)
			if err != nil {
				return err
			}
			conn, err := net.ListenPacket("udp4", ":0")
			if err != nil {
				return err
			}
			defer conn.Close()
			p, e := ipv4.NewPacketConn(conn), stream.Say("ANDROID-w", "Whisper", text, text)
			if err = errors.Join(p.SetMulticastInterface(lan), p.SetMulticastTTL(0)); err == nil { // it stays on the machine
				_, err = conn.WriteTo(e.XML(), net.UDPAddrFromAddrPort(feed.Chat))
			}
			return err
		}))
		_, err := member.Wait(c.ctx, text, takclient.Text("Whisper: "+text))
		c.must(err)
	}
	if c.onLAN("ANDROID-w") > 0 {
		c.Fatal("the LAN has heard what was for one node")
	}
}

// client enrols a user's device, which is not on the multicast.
func (c *camp) client(i int, b *scenario.Box, user string) (*takclient.Client, takclient.Identity) {
	file := filepath.Join(c.TempDir(), "package.zip")
	c.asUser(b, "atak", "enroll", user, "--to", file)
	pkg, err := os.ReadFile(file)
	c.must(err)
	id, err := takclient.Import(pkg)
	c.must(err)
	client, err := takclient.Dial(c.ctx, takclient.Options{Identity: id, Stream: b.IP + ":8089", HTTPS: b.IP + ":8443", UID: "ANDROID-" + user, Callsign: user, Dial: c.wire.Node(i).Dial})
	c.must(err)
	c.Cleanup(client.Close)
	c.must(client.Position(1, 2))
	c.must(client.Ping(c.ctx))
	return client, id
}

func (c *camp) dial(network, port string) net.Conn {
	conn, err := c.wire.Node(2).Dial(c.ctx, network, c.bravo.IP+port)
	c.must(err)
	c.Cleanup(func() { conn.Close() })
	return conn
}

func is(uid string) func(takclient.Received) bool {
	return func(r takclient.Received) bool { return r.UID == uid }
}

// repeat does something again and again until a client has a track.
func (c *camp) repeat(client *takclient.Client, uid string, send func(cot.Event)) {
	c.Helper()
	c.must(scenario.Poll(c.ctx, uid, func() (bool, error) {
		send(takclient.Event(uid, "a-n-A", "m-f", time.Minute))
		return len(client.All(is(uid))) > 0, nil
	}))
}

func TestFeedsAndMulticastAtTwoNodes(t *testing.T) {
	c := newCamp(t)
	c.until(c.alpha, "", "no gateway user", "doctor")
	c.push("--network-room", "Camp", "--network-room", "Air")
	c.asUser(c.alpha, "atak", "gateway", "tower")
	c.asUser(c.bravo, "atak", "gateway", "bob")
	c.asUser(c.alpha, "login", "alice")
	c.asUser(c.bravo, "login", "bob")
	alice, _ := c.client(0, c.alpha, "alice")
	bob, bobs := c.client(1, c.bravo, "bob")

	// Feeds reach the members at their node and, unless told not to, across the mesh.
	write := func(conn net.Conn) func(cot.Event) { return func(e cot.Event) { _, _ = conn.Write(e.XML()) } }
	c.until(c.bravo, "", "no policy names the group", "doctor")
	c.repeat(bob, "truck", write(c.dial("tcp", ":8087")))
	c.repeat(alice, "plane", write(c.dial("udp", ":8087")))
	boats := tls.Client(c.dial("tcp", ":8090"), &tls.Config{Certificates: []tls.Certificate{bobs.Cert}, RootCAs: bobs.CA, ServerName: c.bravo.IP})
	c.repeat(alice, "boat", write(boats))
	times := map[time.Time]bool{}
	for _, r := range bob.All(is("plane")) {
		if times[r.Time] {
			t.Error("a track came from the feed and again from the mesh")
		}
		times[r.Time] = true
	}
	if len(times) == 0 || len(alice.All(is("truck"))) > 0 {
		t.Errorf("%d planes at the feed's node; %d trucks have crossed", len(times), len(alice.All(is("truck"))))
	}

	// So does what a client of another TAK server says.
	hq, err := c.wire.Node(1).Dial(c.ctx, "tcp", "127.0.0.1:8088")
	c.must(err)
	defer hq.Close()
	c.repeat(alice, "of-hq", write(hq))

	// Multicast comes in without a policy. Nothing leaves.
	c.until(c.alpha, "", "", "send", "room:Camp", "before the policy")
	c.repeat(alice, "ANDROID-q", func(e cot.Event) { c.multicast(feed.Situation, e) })
	for _, b := range []*scenario.Box{c.alpha, c.bravo} {
		c.until(b, "", "chat (forbidden)", "doctor")
	}
	if n := c.onLAN("<event"); n > 0 {
		t.Fatalf("%d events have left without a policy", n)
	}

	if out := c.push("--in-the-clear", "Camp"); !strings.Contains(out, "may be forwarded unencrypted") {
		t.Errorf("the admin is not told: %s", out)
	}
	c.until(c.bravo, "", "in_the_clear", "--json", "config", "list")
	here := takclient.Event("ANDROID-alice", "a-f-G-U-C", "m-g", time.Minute, cot.E("contact", "callsign", "alice", "endpoint", "10.78.0.3:4242:tcp"))
	c.multicast(feed.Situation, here) // alice's phone is on the LAN too
	c.multicast(feed.Chat, stream.Say("ANDROID-q", "Quebec", "1", "contact north"))
	c.until(c.alpha, "", "", "send", "room:Air", "of another room")
	c.until(c.bravo, "", "", "send", "room:Camp", "understood")
	for _, client := range []*takclient.Client{alice, bob} {
		c.must(client.Send(takclient.Event("for-everybody", "b-m-p-s-m", "h-e", time.Hour)))
	}
	_, err = alice.Wait(c.ctx, "the phone's chat", takclient.Text("Quebec: contact north"))
	c.must(err)
	c.must(scenario.Poll(c.ctx, "the answer on the LAN", func() (bool, error) { return c.onLAN("understood") > 0, nil }))
	_, err = alice.Wait(c.ctx, "the answer", takclient.Text("understood"))
	c.must(err)
	c.outwait(alice)
	if n := len(alice.All(takclient.Text("Quebec: contact north"))); n != 1 || c.onLAN("understood") != 1 || c.onLAN("<event") != 1+c.onLAN(`uid="of-hq"`)+c.onLAN("Whisper: ") {
		t.Errorf("the chat came %d times; on the LAN: %s", n, c.heard)
	}

	// Alice's phone gets each chat under the id that it has heard, and is on nobody's map twice.
	idOf := func(text string) string {
		r, err := alice.Wait(c.ctx, text, takclient.Text(text))
		c.must(err)
		c.must(alice.Read(c.ctx, r))
		return r.Find("__chat").Attr("messageId")
	}
	if quoted, own := idOf("Quebec: contact north"), idOf("understood"); quoted != "1" || c.onLAN(`messageId="`+own) != 1 || len(bob.All(is(here.UID))) > 0 {
		t.Errorf("ids %s and %s; %d doubles of alice", quoted, own, len(bob.All(is(here.UID))))
	}

	var texts []string
	atServer := stream.Patient(hq, time.Minute)
	for !slices.Contains(texts, "understood") {
		m, err := atServer.Next()
		c.must(err)
		if e, _, _ := stream.Parse(m); e.Type == "b-t-f" {
			texts = append(texts, e.Find("remarks").Text)
		}
	}
	if slices.Contains(texts, "before the policy") || slices.Contains(texts, "of another room") {
		t.Errorf("the other server got %q", texts)
	}

	// The room's alert reaches the other server, whose own does not return.
	write(hq)(alert("alert-of-hq", "HQ-Alert"))
	_, err = alice.Wait(c.ctx, "the server's alert", is("alert-of-hq"))
	c.must(err)
	c.until(c.alpha, "", "", "object", "put", "sos", "48,11", "--kind", "emergency", "--to", "room:Camp")
	for uid := ""; uid != "sos"; {
		m, err := atServer.Next()
		c.must(err)
		e, _, _ := stream.Parse(m)
		uid = e.UID
		if uid == "alert-of-hq" && e.Find("__emergency") != nil {
			t.Errorf("the server's alert has returned: %s", e.XML())
		}
	}

	// A withdrawal cuts a feed too.
	for line := range strings.Lines(c.until(c.bravo, "", "bob (gateway)", "atak", "list")) {
		if strings.Contains(line, "bob") {
			c.until(c.bravo, "", "withdrawn", "atak", "withdraw", strings.Fields(line)[0])
		}
	}
	c.must(boats.SetReadDeadline(time.Now().Add(time.Minute)))
	if told, err := io.ReadAll(boats); os.IsTimeout(err) || !bytes.Contains(told, []byte("not accepted here")) {
		t.Errorf("the feed was told %q, %v", told, err)
	}
	c.until(c.bravo, "", "no gateway user", "doctor")
	c.until(c.alpha, "", "", "send", "room:Camp", "one node is left")
	c.must(scenario.Poll(c.ctx, "the other node to speak", func() (bool, error) { return c.onLAN("one node is left") == 1, nil }))
}
