// Package lan measures how a network scales with the number of nodes. It runs many
// real nodes with default settings on one Ethernet segment, each in its own network
// namespace.
//
// OUTRIDER_LAN sets the number of nodes in the tests (default 30). OUTRIDER_BINARY
// names another executable to measure beside the one built from this tree:
//
//	OUTRIDER_BINARY=/path/to/outrider make bench BENCH=LAN/nodes=30
package lan

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/field-tests/bench"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
)

// A crowd is a test's set of nodes, all in one network and on one Ethernet segment. The first
// node has the admin key.
type crowd struct {
	testing.TB
	wire    *netns.Wire
	members []*member
	links   *linkGraph

	watches sync.WaitGroup // goroutines that follow event streams
	faults  chan error     // errors of those goroutines
}

// A member is a node with its user.
type member struct {
	enrolledNode
	*scenario.Box
	index int
}

// newCrowd creates n nodes without starting them. bin returns the executable of node i.
func newCrowd(tb testing.TB, ctx context.Context, n int, bin func(i int) string) *crowd {
	tb.Helper()
	c := &crowd{TB: tb, wire: netns.NewWire(tb, n), links: newLinkGraph(), faults: make(chan error, n)}
	tb.Cleanup(func() {
		for _, m := range c.members {
			m.Kill()
		}
		c.watches.Wait()
	})
	top := folder(tb)
	recruits, err := enrolNodes(ctx, top, n, c.wire.Addr(0).String()+":7410")
	c.must(err)
	for i, r := range recruits {
		box := scenario.NewBoxAlone(top, fmt.Sprint(i), bin(i), c.wire.Addr(i).String())
		box.Launch = func(cmd *exec.Cmd) error { return c.wire.Node(i).Do(cmd.Start) }
		c.members = append(c.members, &member{r, box, i})
	}
	return c
}

// folder returns a temporary directory, in memory if possible. Real nodes each have their own
// disk, whereas these would all wait for the same one.
func folder(tb testing.TB) string {
	dir, err := os.MkdirTemp("/dev/shm", "outrider-lan-")
	if err != nil {
		return tb.TempDir()
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (c *crowd) must(err error) {
	c.Helper()
	if err == nil {
		return
	}
	select { // a watcher's error may be the cause
	case fault := <-c.faults:
		err = errors.Join(err, fault)
	default:
	}
	c.Fatal(err)
}

// up starts nodes, all at once, and follows their links.
func (c *crowd) up(ctx context.Context, members []*member) error {
	g, ctx2 := errgroup.WithContext(ctx)
	for _, m := range members {
		g.Go(func() error {
			if err := m.Up(ctx2); err != nil {
				return err
			}
			c.watches.Go(func() { c.watch(ctx, m) })
			return nil
		})
	}
	return g.Wait()
}

// watch follows a node's links until its process has ended.
func (c *crowd) watch(ctx context.Context, m *member) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	exited := m.Exited()
	go func() {
		select {
		case <-exited:
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := c.links.watch(ctx, m.node.String(), scenario.NewClient(m.Socket())); err != nil {
		select {
		case c.faults <- fmt.Errorf("%s: %w", m.name, err):
		default:
		}
	}
}

// awaitConnected waits until exactly n nodes run and their links form a connected graph.
func (c *crowd) awaitConnected(ctx context.Context, n int) error {
	return c.links.await(ctx, fmt.Sprintf("contact among %d nodes", n), func() bool { return c.links.connected(n) })
}

// meet starts members concurrently, and returns how long it took until all n running nodes were
// connected.
func (c *crowd) meet(ctx context.Context, members []*member, n int) time.Duration {
	c.Helper()
	began := time.Now()
	c.must(c.up(ctx, members))
	c.must(c.awaitConnected(ctx, n))
	return time.Since(began)
}

// kill ends nodes as a power cut does. It unplugs them first, so that their peers do not even
// see the kernel close the connections.
func (c *crowd) kill(members []*member) {
	c.Helper()
	var ports []int
	for _, m := range members {
		ports = append(ports, m.index)
	}
	c.must(c.wire.Unplug(ports...))
	var kills sync.WaitGroup
	for _, m := range members {
		kills.Go(m.Kill)
	}
	kills.Wait()
	c.must(c.wire.Plug(ports...))
}

// cpuTime returns the mean and the maximum of the CPU time that members have used since they started.
func (c *crowd) cpuTime(members []*member) (mean, most time.Duration) {
	c.Helper()
	var sum time.Duration
	for _, m := range members {
		t, err := bench.CPU(m.Pid())
		c.must(err)
		sum, most = sum+t, max(most, t)
	}
	return sum / time.Duration(len(members)), most
}

// sent returns the total bytes that all nodes have sent so far.
func (c *crowd) sent() (sum uint64) {
	c.Helper()
	each, err := c.wire.Sent()
	c.must(err)
	for _, n := range each {
		sum += n
	}
	return sum
}

// sampleInterval is the period over which settle measures the traffic.
const sampleInterval = 5 * time.Second

// settle waits until the traffic from the last event has died down: a node sends under 1,000
// bytes a second on average, and that rate has stopped falling or is under 50. It returns the
// rate.
func (c *crowd) settle(ctx context.Context) (rate float64, err error) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	last, before := -1.0, c.sent()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return last, fmt.Errorf("lan: the nodes never come to rest, each sends %.0f B/s: %w", last, ctx.Err())
		}
		now := c.sent()
		rate = float64(now-before) / sampleInterval.Seconds() / float64(len(c.members))
		if last >= 0 && rate < 1000 && (rate >= 0.8*last || rate < 50) {
			return rate, nil
		}
		last, before = rate, now
	}
}
