package mdns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"outrider/field-tests/netns"
	"outrider/field-tests/wait"
)

// The tests run in a network namespace of their own: there is no other
// responder, and interfaces can go down.
func TestMain(m *testing.M) { os.Exit(netns.Main(m.Run)) }

// run runs a command on this machine.
func run(t *testing.T, line string) {
	t.Helper()
	if out, err := exec.Command("sh", "-c", line).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", line, err, out)
	}
}

// A phone is on the LAN, in a namespace of its own, and hears what is said.
type phone struct {
	conn *ipv4.PacketConn
	said chan said
}

type said struct {
	m   dnsmessage.Message
	ttl int // of the IP packet
}

const (
	phoneAddr = "10.78.0.2"
	nodeAddr  = "10.78.0.1"
)

// newPhone makes a LAN of IPv4 only between this namespace (v0) and the phone.
func newPhone(t *testing.T) *phone {
	t.Helper()
	hold := exec.Command("unshare", "--net", "sh", "-c", "echo; exec sleep 600")
	out, err := hold.StdoutPipe()
	if err == nil {
		err = hold.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hold.Process.Kill(); _ = hold.Wait() })
	if _, err := out.Read(make([]byte, 1)); err != nil { // it is in its namespace
		t.Fatal(err)
	}
	pid := hold.Process.Pid
	run(t, fmt.Sprintf("ip link add v0 type veth peer name v1 netns %d", pid))
	t.Cleanup(func() { _ = exec.Command("ip", "link", "delete", "v0").Run() })
	run(t, "echo 1 >/proc/sys/net/ipv6/conf/v0/disable_ipv6; ip address add "+nodeAddr+"/24 dev v0; ip link set v0 up")
	run(t, fmt.Sprintf("nsenter --target %d --net -- sh -c 'ip address add %s/24 dev v1; ip link set v1 up; ip route add 224.0.0.0/4 dev v1'", pid, phoneAddr))

	p := &phone{said: make(chan said, 1024)}
	opened := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with its namespace
		opened <- p.open(pid)
	}()
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { defer close(done); p.listen() }()
	t.Cleanup(func() { p.conn.Close(); <-done })
	return p
}

// open opens the phone's socket from inside its namespace.
func (p *phone) open(pid int) error {
	ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return err
	}
	defer ns.Close()
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	c, err := net.ListenPacket("udp4", fmt.Sprintf("0.0.0.0:%d", port))
	if err != nil {
		return err
	}
	ifi, err := net.InterfaceByName("v1")
	if err != nil {
		return err
	}
	p.conn = ipv4.NewPacketConn(c)
	if err := p.conn.SetControlMessage(ipv4.FlagTTL, true); err != nil {
		return err
	}
	return p.conn.JoinGroup(ifi, &net.UDPAddr{IP: group4.AsSlice()})
}

func (p *phone) listen() {
	buf := make([]byte, maxQuestion)
	for {
		n, cm, from, err := p.conn.ReadFrom(buf)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if strings.HasPrefix(from.String(), phoneAddr+":") || m.Unpack(buf[:n]) != nil {
			continue
		}
		p.said <- said{m, cm.TTL}
	}
}

func (p *phone) ask(t *testing.T, packet []byte) {
	t.Helper()
	if _, err := p.conn.WriteTo(packet, nil, &net.UDPAddr{IP: group4.AsSlice(), Port: port}); err != nil {
		t.Fatal(err)
	}
}

// next waits for the next packet that counts.
func (p *phone) next(t *testing.T, what string, counts func(said) bool) said {
	t.Helper()
	late := time.After(wait.Limit)
	for {
		select {
		case s := <-p.said:
			if s.ttl != 255 {
				t.Errorf("a packet came with TTL %d", s.ttl)
			}
			if counts(s) {
				return s
			}
		case <-late:
			t.Fatalf("waited %v for %s", wait.Limit, what)
		}
	}
}

// records are the addresses in a section, the denied name as "-", and times to
// live of 0 as a word.
func records(section []dnsmessage.Resource) (out []string) {
	for _, r := range section {
		text := ""
		switch b := r.Body.(type) {
		case *dnsmessage.AResource:
			text = netip.AddrFrom4(b.A).String()
		case *dnsmessage.UnknownResource:
			text = "-"
		}
		if r.Header.TTL == 0 {
			text = "gone " + text
		}
		out = append(out, text)
	}
	return out
}

func answers(want ...string) func(said) bool {
	return func(s said) bool { return s.m.Response && slices.Equal(records(s.m.Answers), want) }
}

func probing(s said) bool { return !s.m.Response && len(s.m.Authorities) > 0 }

// TestN04OnARealLAN: a phone on a LAN without IPv6 asks and listens while
// addresses change, the interface goes down, and the node stops.
func TestN04OnARealLAN(t *testing.T) {
	p := newPhone(t)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- (&Responder{Name: name}).Run(ctx) }()
	t.Cleanup(stop)

	p.next(t, "a question whose the name is", probing)
	p.next(t, "an announcement", answers(nodeAddr))

	// There is no IPv6, and it is said at once.
	p.ask(t, question(t, dnsmessage.TypeAAAA, dnsmessage.ClassINET, name+"."))
	p.next(t, "word that there is no IPv6", answers("-"))
	p.ask(t, question(t, dnsmessage.TypeA, dnsmessage.ClassINET|unicastBit, name+"."))
	if s := p.next(t, "an address", answers(nodeAddr)); !slices.Equal(records(s.m.Additionals), []string{"-"}) {
		t.Errorf("beside the address: %v", records(s.m.Additionals))
	}

	run(t, "ip link set v0 down")
	run(t, "ip link set v0 up")
	p.next(t, "the question after the interface was down", probing)
	p.next(t, "the announcement after it", answers(nodeAddr))

	run(t, "ip address add 10.78.0.3/24 dev v0")
	p.next(t, "a new address", answers(nodeAddr, "10.78.0.3"))
	run(t, "ip address del 10.78.0.3/24 dev v0")
	p.next(t, "that it is gone", answers("gone 10.78.0.3"))

	stop()
	p.next(t, "the goodbye", answers("gone "+nodeAddr))
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// An interface that goes down and up while the responder is busy looks unchanged afterwards.
func TestShortOutageRestartsProbing(t *testing.T) {
	p := newPhone(t)
	running := func() bool {
		ifi, err := net.InterfaceByName("v0")
		return err == nil && ifi.Flags&net.FlagRunning != 0
	}
	wait.Until(t, "carrier", running)
	busy, resume := context.WithCancel(t.Context())
	defer resume()
	done := make(chan error, 1)
	go func() { done <- (&Responder{Name: name, Has: func(string) { <-busy.Done() }}).Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	p.next(t, "an announcement", answers(nodeAddr))

	run(t, "ip link set v0 down; ip link set v0 up")
	wait.Until(t, "carrier after the outage", running)
	resume()
	p.next(t, "a probe after the outage", probing)
}
