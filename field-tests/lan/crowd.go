// Package lan puts a crowd of real nodes on one wire, each in a network namespace
// of its own with the settings that a new node has, and measures what their number
// costs.
//
// OUTRIDER_LAN is how many there are in the tests (30). OUTRIDER_BINARY names
// another program to measure beside the one of this tree:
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

// A crowd is nodes of one network on one wire, the first of them an admin's.
type crowd struct {
	testing.TB
	wire    *netns.Wire
	members []*member
	links   *links

	watches sync.WaitGroup
	faults  chan error // of watches
}

// A member is a node with its user.
type member struct {
	recruit
	*scenario.Box
	index int
}

// newCrowd makes n nodes. Which program each runs is for bin to say. Nothing runs
// when it returns.
func newCrowd(tb testing.TB, ctx context.Context, n int, bin func(i int) string) *crowd {
	tb.Helper()
	c := &crowd{TB: tb, wire: netns.NewWire(tb, n), links: newLinks(), faults: make(chan error, n)}
	tb.Cleanup(func() {
		for _, m := range c.members {
			m.Kill()
		}
		c.watches.Wait()
	})
	top := folder(tb)
	recruits, err := muster(ctx, top, n, c.wire.Addr(0).String()+":7410")
	c.must(err)
	for i, r := range recruits {
		box := scenario.NewBoxAlone(top, fmt.Sprint(i), bin(i), c.wire.Addr(i).String())
		box.Launch = func(cmd *exec.Cmd) error { return c.wire.Node(i).Do(cmd.Start) }
		c.members = append(c.members, &member{r, box, i})
	}
	return c
}

// folder is in memory where that is possible: nodes have disks of their own, these
// would all wait for one.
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
	select { // it may be why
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

// whole waits until links join all of n nodes, and no others run.
func (c *crowd) whole(ctx context.Context, n int) error {
	return c.links.await(ctx, fmt.Sprintf("contact among %d nodes", n), func() bool { return c.links.whole(n) })
}

// meet starts nodes at once, and returns how long it took until all n that run
// then are in contact.
func (c *crowd) meet(ctx context.Context, members []*member, n int) time.Duration {
	c.Helper()
	began := time.Now()
	c.must(c.up(ctx, members))
	c.must(c.whole(ctx, n))
	return time.Since(began)
}

// kill ends nodes at once as a power cut does: their neighbours hear no goodbye,
// not even from the kernel.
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

// processor is the processor time that nodes have used since they were started, on
// average and at most.
func (c *crowd) processor(members []*member) (mean, most time.Duration) {
	c.Helper()
	var sum time.Duration
	for _, m := range members {
		t, err := bench.CPU(m.Pid())
		c.must(err)
		sum, most = sum+t, max(most, t)
	}
	return sum / time.Duration(len(members)), most
}

// sent is what all nodes together have sent so far, in bytes.
func (c *crowd) sent() (sum uint64) {
	c.Helper()
	each, err := c.wire.Sent()
	c.must(err)
	for _, n := range each {
		sum += n
	}
	return sum
}

// Traffic is looked at over so long to see whether it has settled.
const look = 5 * time.Second

// settle waits until what came with the last event is over: the nodes send as
// little as before, or next to nothing. It returns bytes a second of a node.
func (c *crowd) settle(ctx context.Context) (rate float64, err error) {
	tick := time.NewTicker(look)
	defer tick.Stop()
	last, before := -1.0, c.sent()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return last, fmt.Errorf("lan: the nodes never come to rest, each sends %.0f B/s: %w", last, ctx.Err())
		}
		now := c.sent()
		rate = float64(now-before) / look.Seconds() / float64(len(c.members))
		if last >= 0 && rate < 1000 && (rate >= 0.8*last || rate < 50) {
			return rate, nil
		}
		last, before = rate, now
	}
}
