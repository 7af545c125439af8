package netns

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"outrider/field-tests/linkemu"
)

// WireNet is the name of every node's interface on a Wire.
const WireNet = "lan"

// A Wire is one Ethernet segment with many nodes, each a network namespace. A kernel bridge
// switches its frames, without rate limits or loss. A hundred nodes therefore cost little,
// unlike in a World, whose links are emulated frame by frame. IPv6 is on, as on most machines.
type Wire struct {
	hub   *namespace // holds the bridge
	nodes []*Node
}

// NewWire joins n nodes for a test and takes them down at the test's end. It needs
// root and the command ip.
func NewWire(t testing.TB, n int) *Wire {
	t.Helper()
	w := &Wire{}
	t.Cleanup(func() {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	})
	if err := w.build(n); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *Wire) build(n int) (err error) {
	if n < 1 || n > 60000 {
		return fmt.Errorf("netns: a wire with %d nodes", n)
	}
	if err := checkNeighbourTable(n); err != nil {
		return err
	}
	if w.hub, err = newNamespace(); err != nil {
		return err
	}
	script := "link add lan type bridge\nlink set lan up\n"
	for i := range n {
		ns, err := newNamespace()
		if err != nil {
			return err
		}
		w.nodes = append(w.nodes, &Node{Name: "node" + strconv.Itoa(i), ns: ns})
		if err := ns.do(withIPv6); err != nil {
			return err
		}
		script += fmt.Sprintf("link add p%d type veth peer name %s netns /proc/%d/fd/%d\nlink set p%d master lan up\n", i, WireNet, os.Getpid(), ns.f.Fd(), i)
	}
	if err := w.ip(script); err != nil {
		return err
	}
	for i, node := range w.nodes {
		at := linkemu.Interface{Net: WireNet, Node: node.Name, MAC: [6]byte{2, 0x4c, 0, 0, byte(i >> 8), byte(i)}, Addr: netip.PrefixFrom(w.Addr(i), 16), MTU: 1500}
		if err := node.ns.do(func() error { return linkemu.Configure(at) }); err != nil {
			return err
		}
	}
	return nil
}

// withIPv6 enables IPv6, which newNamespace has disabled, if the kernel supports it.
func withIPv6() error {
	for _, key := range []string{"all", "default"} {
		if err := sysctl("net/ipv6/conf/"+key+"/disable_ipv6", "0"); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// checkNeighbourTable checks that the kernel's ARP table can hold all pairs of n nodes. All
// namespaces share one table, and a packet whose destination does not fit cannot be sent.
func checkNeighbourTable(n int) error {
	const path = "/proc/sys/net/ipv4/neigh/default/gc_thresh3"
	raw, err := os.ReadFile(path)
	if err != nil { // visible only to root
		return nil
	}
	room, err := strconv.Atoi(strings.TrimSpace(string(raw)))
	if err == nil && room < n*(n-1) {
		err = fmt.Errorf("netns: %d nodes on a wire do not fit into the kernel's table of neighbours: as root, sysctl -w net.ipv4.neigh.default.gc_thresh3=%d", n, n*n)
	}
	return err
}

// ip runs a batch of ip(8) commands in the bridge's namespace.
func (w *Wire) ip(script string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(script)
	var out []byte
	err := w.hub.do(func() (err error) {
		out, err = cmd.CombinedOutput()
		return err
	})
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("netns: the command ip is missing; on Debian: apt-get install iproute2")
	case err != nil:
		return fmt.Errorf("netns: ip: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// Node returns node i, counted from 0.
func (w *Wire) Node(i int) *Node { return w.nodes[i] }

// Addr returns a node's address.
func (w *Wire) Addr(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 78, byte((i + 1) >> 8), byte(i + 1)})
}

// Unplug takes the nodes' bridge ports down, as if their cables were pulled.
func (w *Wire) Unplug(nodes ...int) error { return w.set("down", nodes) }

// Plug reverses Unplug.
func (w *Wire) Plug(nodes ...int) error { return w.set("up", nodes) }

func (w *Wire) set(state string, nodes []int) error {
	var script strings.Builder
	for _, i := range nodes {
		fmt.Fprintf(&script, "link set p%d %s\n", i, state)
	}
	return w.ip(script.String())
}

// Sent returns how many bytes of Ethernet frames each node has sent so far.
func (w *Wire) Sent() ([]uint64, error) {
	var raw []byte
	err := w.hub.do(func() (err error) {
		raw, err = os.ReadFile("/proc/thread-self/net/dev")
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("netns: counters of the wire: %w", err)
	}
	return parseSent(string(raw), len(w.nodes))
}

// parseSent parses the bridge namespace's proc_pid_net_dev(5). The bytes that a port received
// are those that its node sent.
func parseSent(dev string, n int) ([]uint64, error) {
	out, found := make([]uint64, n), 0
	for line := range strings.Lines(dev) {
		name, counters, _ := strings.Cut(line, ":")
		port, isPort := strings.CutPrefix(strings.TrimSpace(name), "p")
		i, err := strconv.Atoi(port)
		if !isPort || err != nil || i < 0 || i >= n {
			continue
		}
		fields := strings.Fields(counters)
		if len(fields) == 0 {
			return nil, fmt.Errorf("netns: counters of the wire: %q", line)
		}
		if out[i], err = strconv.ParseUint(fields[0], 10, 64); err != nil {
			return nil, fmt.Errorf("netns: counters of the wire: %w", err)
		}
		found++
	}
	if found != n {
		return nil, fmt.Errorf("netns: counters of %d nodes of %d", found, n)
	}
	return out, nil
}

// close ends the nodes' processes and releases the namespaces.
func (w *Wire) close() error {
	var errs []error
	for _, n := range w.nodes {
		errs = append(errs, n.close())
	}
	for _, n := range w.nodes {
		errs = append(errs, n.ns.f.Close())
	}
	if w.hub != nil {
		errs = append(errs, w.hub.f.Close())
	}
	return errors.Join(errs...)
}
