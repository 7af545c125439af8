package calls

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"outrider/field-tests/wait"
)

// The tests run on a machine of their own (netns.Main) with one interface. At
// the other end of its cable is a neighbour.
const firstIP, secondIP, neighbourIP = "10.8.0.1", "10.8.1.1", "10.8.0.9"

// neighbourNet names the neighbour's network for programs such as nsenter.
var neighbourNet string

func network() error {
	place := make(chan string)
	go func() {
		runtime.LockOSThread() // never unlocked: this thread is the neighbour
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			place <- ""
			return
		}
		place <- fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), unix.Gettid())
		for f := range neighbour {
			f()
		}
	}()
	neighbourNet = <-place
	return errors.Join(ip("link", "add", "lan0", "type", "veth", "peer", "name", "far0"), ip("link", "set", "far0", "netns", neighbourNet),
		ip("link", "set", "lan0", "addrgenmode", "none"), // an IPv6 address would appear later and make Chromium drop its requests
		ip("addr", "add", firstIP+"/24", "dev", "lan0"), ip("link", "set", "lan0", "up"),
		asNeighbour(func() error {
			return errors.Join(ip("link", "set", "lo", "up"), ip("addr", "add", neighbourIP+"/24", "dev", "far0"), ip("link", "set", "far0", "up"))
		}))
}

func ip(args ...string) error {
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// backHome gives this machine its first address again, at the end of a test.
func backHome(t *testing.T) {
	t.Cleanup(func() {
		if err := errors.Join(ip("addr", "flush", "dev", "lan0"), ip("addr", "add", firstIP+"/24", "dev", "lan0"), ip("link", "set", "lan0", "up")); err != nil {
			t.Error(err)
		}
	})
}

var neighbour = make(chan func())

// asNeighbour runs f on the neighbour's machine. Sockets that it opens and
// programs that it starts are there.
func asNeighbour(f func() error) error {
	done := make(chan error)
	neighbour <- func() { done <- f() }
	return <-done
}

// refused is how many datagrams the kernel has kept from a socket.
func refused(t *testing.T, at net.UDPAddr) int {
	t.Helper()
	table, err := os.ReadFile("/proc/thread-self/net/udp") // the first thread may be the neighbour
	if err != nil {
		t.Fatal(err)
	}
	a := at.IP.To4()
	local := fmt.Sprintf("%02X%02X%02X%02X:%04X", a[3], a[2], a[1], a[0], at.Port)
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 2 && f[1] == local {
			n, err := strconv.Atoi(f[len(f)-1])
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
	}
	t.Fatalf("there is no socket at %v:\n%s", at, table)
	return 0
}

// noLoopback is a browser that never uses loopback for a call, as Firefox, and
// Chromium in most cases.
const noLoopback = `const set = RTCPeerConnection.prototype.setRemoteDescription;
	RTCPeerConnection.prototype.setRemoteDescription = function (d) { return set.call(this, { ...d, sdp: d.sdp.replace(/a=candidate:.* 127\.0\.0\.1 .*\r\n/g, '') }); };`

// A call at the node's own machine. Browsers leave loopback out, so it goes by
// the address of an interface, which is open to this machine only. When that
// address changes in the call, speech comes back. With loopback alone there is
// no call, and the page says why.
func TestC01CallAtTheNodesOwnMachine(t *testing.T) {
	backHome(t)
	alice, bob := pair(t, options{script: [2]string{noLoopback, noLoopback}})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	talking(alice, bob)
	heard(t, 20, alice, bob)

	at := net.UDPAddr{IP: net.ParseIP(firstIP), Port: shared.port}
	before := refused(t, at)
	own, err := net.Dial("tcp", at.String())
	must(err)
	must(own.Close())
	must(asNeighbour(func() error {
		c, err := net.DialUDP("udp4", nil, &at)
		if err != nil {
			return err
		}
		_, err = c.Write([]byte("is anybody there?"))
		return errors.Join(err, c.Close())
	}))
	wait.Until(t, "the neighbour's datagram to be refused", func() bool { return refused(t, at) > before })
	must(asNeighbour(func() error {
		if c, err := net.DialTimeout("tcp4", at.String(), time.Second); err == nil {
			return errors.Join(errors.New("the neighbour reaches the port of calls"), c.Close())
		}
		return nil
	}))

	must(errors.Join(ip("addr", "add", secondIP+"/24", "dev", "lan0"), ip("addr", "del", firstIP+"/24", "dev", "lan0")))
	moved := time.Now()
	for _, p := range []*phone{alice, bob} {
		r, _ := p.report()
		wait.Until(t, p.name+" to hear again", func() bool {
			now, ok := p.report()
			if !ok {
				t.Fatalf("the call ended %v after the address had changed", time.Since(moved))
			}
			return now.Opened > r.Opened+100 && now.Speaking && !now.Silent // two seconds; a few frames are still on their way when the address goes
		})
	}
	t.Logf("speech was back within %v", time.Since(moved).Round(time.Second))
	hangUp(alice, bob)

	must(ip("link", "set", "lan0", "down"))
	talking(alice, bob)
	for _, p := range []*phone{alice, bob} {
		p.must(p.WaitText("This machine has no network up"))
	}
	hangUp(alice, bob)
}
