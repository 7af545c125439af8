//go:build field

package moving

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
)

const interfaceName = "air"

var subnet = netip.MustParsePrefix("10.77.1.0/24")

// A host is a network namespace with one radio.
type host struct {
	*netns.Node
	index int // in the simulator
	addr  netip.Addr
}

// A simulator controls one process of the program air. Its methods end the test on an error,
// and only the test's own goroutine may call them.
type simulator struct {
	hosts []host

	t        *testing.T
	process  *os.Process
	commands io.Writer
	answers  *bufio.Reader
}

// simulatorDir holds the program, once it is built.
var simulatorDir string

var simulatorProgram = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "air-")
	if err != nil {
		return "", err
	}
	simulatorDir = dir
	program := filepath.Join(dir, "air")
	compile := exec.Command("g++", "-std=c++17", "air/air.cc", "-o", program,
		"-lns3-core", "-lns3-network", "-lns3-mobility", "-lns3-propagation", "-lns3-wifi")
	if out, err := compile.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the simulator, for which .ci/setup ns3 installs the packages: %w\n%s", err, out)
	}
	return program, nil
})

func removeSimulatorProgram() { _ = os.RemoveAll(simulatorDir) }

// startSimulator makes so many hosts, 10 m apart. A perfect wire joins them until leaveWire.
func startSimulator(t *testing.T, r radio, hosts int, seed uint64) *simulator {
	t.Helper()
	program, err := simulatorProgram()
	must(t, err)
	s := &simulator{t: t, hosts: newHosts(t, hosts)}
	cmd := exec.Command(program, r.model, fmt.Sprint(seed), fmt.Sprint(hosts))
	cmd.Stderr = os.Stderr
	for _, h := range s.hosts {
		tap := h.openRadio(t)
		defer tap.Close() // the simulator has its own descriptor
		cmd.ExtraFiles = append(cmd.ExtraFiles, tap)
	}
	s.commands, err = cmd.StdinPipe()
	must(t, err)
	answers, err := cmd.StdoutPipe()
	must(t, err)
	s.answers = bufio.NewReader(answers)
	must(t, cmd.Start())
	s.process = cmd.Process
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the kill
	})
	if r.pipe != (pipe{}) {
		s.setPipe(r.pipe)
	}
	return s
}

func newHosts(t *testing.T, count int) []host {
	var plan linkemu.Scenario // without nets: only its namespaces are used
	for i := range count {
		plan.Nodes = append(plan.Nodes, fmt.Sprint("n", i+1))
	}
	world := netns.New(t, plan)
	var hosts []host
	addr := subnet.Addr()
	for i, name := range plan.Nodes {
		addr = addr.Next()
		hosts = append(hosts, host{Node: world.Node(name), index: i, addr: addr})
	}
	return hosts
}

// openRadio gives the host its interface. TCP on it uses CUBIC, Debian's default.
func (h host) openRadio(t *testing.T) (tap *os.File) {
	t.Helper()
	must(t, h.Do(func() (err error) {
		tap, err = linkemu.OpenTAP(interfaceName)
		if err != nil {
			return err
		}
		return linkemu.Configure(linkemu.Interface{
			Net:  interfaceName,
			MAC:  [6]byte{2, 0, 0, 0, 0, byte(h.index + 1)},
			Addr: netip.PrefixFrom(h.addr, subnet.Bits()),
			MTU:  1500,
		})
	}))
	h.ip(t, "route", "change", subnet.String(), "dev", interfaceName, "congctl", "cubic")
	return tap
}

// ip runs ip(8) in the host's namespace.
func (h host) ip(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command("ip", args...)
	cmd.Stderr = os.Stderr
	if err := h.Run(t.Context(), cmd); err != nil {
		t.Fatalf("%s: %v: %v", h.Name, cmd, err)
	}
}

// tell sends a command and returns its answer.
func (s *simulator) tell(words ...any) string {
	s.t.Helper()
	if _, err := fmt.Fprintln(s.commands, words...); err != nil {
		s.t.Fatalf("the simulator does not take %v: %v", words, err)
	}
	answer, err := s.answers.ReadString('\n')
	if err != nil {
		s.t.Fatalf("the simulator does not answer %v: %v", words, err)
	}
	return answer
}

// leaveWire sends all further frames through the radio model. The kernels forget what they have
// learnt on the wire.
func (s *simulator) leaveWire() {
	s.tell("radio")
	for _, h := range s.hosts {
		h.ip(s.t, "tcp_metrics", "flush", "all")
		h.ip(s.t, "neighbour", "flush", "all")
	}
}

func (s *simulator) setPipe(p pipe) {
	s.tell("pipe", p.bps, p.delay.Milliseconds(), p.queueBytes, p.slot.Milliseconds())
}

// A point is a place on the ground, in metres.
type point struct{ x, y int }

func (s *simulator) place(h host, at point) { s.move(h, at, at.x, 0) }

// move starts a host on its way along the x axis, and returns at once. It stops at toX.
func (s *simulator) move(h host, from point, toX int, takes time.Duration) {
	s.tell("move", h.index, from.x, from.y, toX, takes.Seconds())
}

// takeLag returns how late the simulator has been since the last call.
func (s *simulator) takeLag() (l lag) {
	s.t.Helper()
	must(s.t, json.Unmarshal([]byte(s.tell("lag")), &l))
	return l
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
