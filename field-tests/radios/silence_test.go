package radios

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"outrider/field-tests/modems"
	"outrider/field-tests/netns"
	"outrider/field-tests/pcap"
	"outrider/field-tests/scenario"
	"outrider/mesh/sim/air"
	"outrider/node/api/wire"
)

func TestSilenceOnPacketRadio(t *testing.T) {
	t.Parallel()
	r, channel := scenario.NewRig(t).Patient(patience), modems.NewAir(t, air.Config{Seed: 1})
	a, b, w := pair(t, r)
	device := kinds[0].equip(channel, a, b, w)
	part(a, b, w)
	talk(a, b, "radio check")

	a.run("silent", "meshtastic", "--for", "6h")
	r.Await("the device to confirm", func() (bool, error) {
		var s wire.Silences
		a.decode(&s, "silent")
		return len(s.Warnings) == 0, nil
	})
	began := channel.Now()
	var routine wire.Message
	a.decode(&routine, "send", b.user, "routine report")
	a.run("send", b.user, "contact north", "--precedence", "flash")
	holding := func(r wire.Radio) bool {
		return r.State == "silent" && r.Waiting["urgent"] > 0 && r.Waiting["messages"] > 0
	}
	a.awaitRadio("the queue", holding)
	a.says("keeps radio silence", "message", "why", routine.ID)
	b.run("send", a.user, "heard in silence")
	a.reads("heard in silence")

	a.Kill()
	a.start()
	a.awaitRadio("the queue after the crash", holding)
	b.run("send", a.user, "heard after the crash")
	a.reads("heard after the crash")
	for _, f := range channel.Frames() {
		if f.From == device.Station && f.Start > began {
			t.Errorf("a frame of %d bytes, %v into the silence", f.Size, f.Start-began)
		}
	}
	a.run("silent", "--end")
	b.reads("contact north")
	b.reads("routine report")
}

func TestSilenceOnIP(t *testing.T) {
	t.Parallel()
	silenceOnIP(t, time.Second)
}

// silenceOnIP has the other host try each port of a silent node for some time.
func silenceOnIP(t *testing.T, trying time.Duration) {
	for name, prepare := range map[string]func(*scenario.Box){
		"links without privilege": withoutPrivilege,
		"broadcast": func(b *scenario.Box) {
			if _, err := b.CLI(t.Context(), "", "config", "set", "mesh.broadcast", "on"); err != nil {
				t.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := scenario.NewRig(t).Patient(patience)
			a, b, w := pair(t, r, prepare)
			provoke := func(text string) {
				a.run("send", b.user, text, "--precedence", "flash")
				b.run("send", a.user, "to you "+text)
				for _, port := range []int{a.Mesh, a.Gossip} {
					if err := connect(w, port, trying); !os.IsTimeout(err) {
						t.Errorf("port %d answers: %v", port, err)
					}
				}
			}
			if name == "broadcast" {
				a.until("broadcast to 1 node", "status")
				b.until("broadcast to 1 node", "status")
			}
			var s wire.Silences
			if a.decode(&s, "silent", "--for", "6h"); len(s.Warnings) > 0 {
				t.Fatal(s.Warnings)
			}
			sent := capture(a, w)
			provoke("in silence")
			if name == "broadcast" {
				a.reads("to you in silence")
			}
			r.Must(unix.Kill(b.Pid(), unix.SIGSTOP)) // the kernel would refuse its packets while no node runs
			a.Kill()
			a.start()
			r.Must(unix.Kill(b.Pid(), unix.SIGCONT))
			provoke("after the crash")
			for _, frame := range sent() {
				t.Errorf("sent in silence: %x", frame[:min(len(frame), 80)])
			}

			sent = capture(a, w)
			a.run("silent", "--end")
			r.Must(connect(w, a.Mesh, patience))
			for _, text := range []string{"in silence", "after the crash"} {
				b.reads(text)
				a.reads("to you " + text)
			}
			if len(sent()) == 0 {
				t.Error("the capture misses the node's packets")
			}
		})
	}
}

// A radio behind TCP stands for all that a node dials, such as its core.
func TestSilenceOnOneOfTwoInterfaces(t *testing.T) {
	t.Parallel()
	r, w := scenario.NewRig(t).Patient(patience), netns.NewWire(t, 2)
	s := station{r.Alone("alone", scenario.Binary(t), w.Addr(0).String(), w.Node(0).Do), t, r, "alice"}
	withoutPrivilege(s.Box)
	r.Prepare(s.Box, "")
	r.Found(s.Box, "eagle", s.user)
	r.Must(w.Node(0).Do(exec.Command("sh", "-ec", "ip link add other type veth peer name far; ip addr add 192.168.77.1/24 dev other; ip link set other up; ip link set far up").Run))
	r.Must(s.Up(r.Step()))
	server, err := w.Node(1).Listen("tcp", w.Addr(1).String()+":0")
	r.Must(err)
	defer server.Close()

	s.run("silent", "other", "--for", "1h")
	s.run("radio", "add", "serial", server.Addr().String())
	s.awaitRadio("a dial over the open interface", func(r wire.Radio) bool { return r.Up })
	r.Must(connect(w, s.Mesh, patience))

	s.run("silent", netns.WireNet, "--for", "1h")
	sent := capture(s, w)
	s.until("under radio silence", "radio", "list")
	if frames := sent(); len(frames) > 0 {
		t.Errorf("sent in silence: %x", frames)
	}
	s.says("silent on other", "silent", "--end", netns.WireNet)
	r.Must(connect(w, s.Mesh, patience))
	s.awaitRadio("a new connection", func(r wire.Radio) bool { return r.Up })
}

// withoutPrivilege runs a node without capabilities, as its service does.
func withoutPrivilege(b *scenario.Box) {
	b.Wrap = []string{"setpriv", "--bounding-set=-all", "--inh-caps=-all"}
}

// connect succeeds if a listener completes the TCP handshake. The node may then reset the
// connection before the dial returns, as it does while it measures the interface.
func connect(w *netns.Wire, port int, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	c, err := w.Node(1).Dial(ctx, "tcp", net.JoinHostPort(w.Addr(0).String(), strconv.Itoa(port)))
	if errors.Is(err, unix.ECONNRESET) { // a closed port gives ECONNREFUSED
		return nil
	} else if err != nil {
		return err
	}
	return c.Close()
}

// capture records the first host of a wire. Its result ends that, and returns what the node has sent.
func capture(s station, w *netns.Wire) func() [][]byte {
	var own *net.Interface
	s.rig.Must(w.Node(0).Do(func() (err error) { own, err = net.InterfaceByName(netns.WireNet); return err }))
	path := filepath.Join(s.t.TempDir(), "wire.pcap")
	c, err := w.Node(0).Capture(netns.WireNet, path)
	s.rig.Must(err)
	return func() (frames [][]byte) {
		_, err := c.Close()
		s.rig.Must(err)
		f, err := os.Open(path)
		s.rig.Must(err)
		defer f.Close()
		packets, err := pcap.NewReader(f)
		s.rig.Must(err)
		for {
			p, err := packets.Next()
			if err == io.EOF {
				return frames
			}
			if s.rig.Must(err); string(p.Data[6:12]) == string(own.HardwareAddr) && !fromKernel(p.Data) {
				frames = append(frames, append([]byte(nil), p.Data...))
			}
		}
	}
}

// fromKernel recognises what the handbook says that the kernel sends by itself: ARP, ICMP, multicast
// reports, and the empty segments with which it answers for connections that are closed.
func fromKernel(frame []byte) bool {
	var protocol byte
	var payload []byte
	switch ip := frame[14:]; binary.BigEndian.Uint16(frame[12:]) {
	case unix.ETH_P_IP:
		protocol, payload = ip[9], ip[ip[0]&15*4:]
	case unix.ETH_P_IPV6:
		protocol, payload = ip[6], ip[40:]
	}
	if protocol == unix.IPPROTO_TCP {
		const syn = 2
		return payload[13]&syn == 0 && len(payload) == int(payload[12]>>4*4)
	}
	return protocol != unix.IPPROTO_UDP
}
