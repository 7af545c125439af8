package week

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node"
)

// fastNet is the rate from which nodes use links. In virtual time those do not cross the channel.
const fastNet = 1_500_000

// A company is whole nodes on several emulated nets: an exercise.CompanyField.
type company struct {
	*Squad
	nets     []exercise.Net
	channels []*exercise.Channel // by net
	deployed atomic.Bool
}

func newCompany(ctx context.Context, dir string, p exercise.Company, pool realTimePool, log *slog.Logger) (*company, error) {
	s, err := newSquad(ctx, dir, exercise.Plan{Nodes: p.Nodes, Seed: p.Seed, TAK: p.TAK}, pool, log)
	if err != nil {
		return nil, err
	}
	c := &company{Squad: s, nets: p.Nets}
	for i, n := range p.Nets {
		channel := exercise.NewChannel(p.Nodes, p.Seed+uint64(i))
		channel.Tune(n.Radio, n.Hears)
		c.channels = append(c.channels, channel)
	}
	for i, b := range s.w.boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			interfaces := c.interfaces(i)
			o.Around.Interfaces = func() []node.Interface { return interfaces }
		}
	}
	return c, nil
}

// interfaces lists the radios of a node. It has none on the wire.
func (c *company) interfaces(of int) (list []node.Interface) {
	for i, n := range c.nets {
		if !c.deployed.Load() || n.Bps == 0 || !slices.Contains(n.Nodes, of) {
			continue
		}
		subnet := byte(2 + i)
		list = append(list, node.Interface{Name: n.Name, Addr: netip.PrefixFrom(inSubnet(exercise.Addr(of), subnet), 24), MTU: 1500, Open: func() (node.Socket, error) {
			return renumbered{c.channels[i].Open(of), subnet}, nil
		}})
	}
	return list
}

// Deploy implements exercise.CompanyField.
func (c *company) Deploy() error {
	c.deployed.Store(true)
	for i, a := range c.w.boards {
		for j, b := range c.w.boards[:i] {
			linked := func(n exercise.Net) bool { return (n.Bps == 0 || n.Bps >= fastNet) && n.Hears(i, j) }
			c.w.network.setInRange(a.id, b.id, slices.ContainsFunc(c.nets, linked))
		}
	}
	return nil
}

// NetAirtime implements exercise.CompanyField.
func (c *company) NetAirtime(net int) time.Duration {
	air, _ := c.channels[net].Counters()
	return air
}

// renumbered is a radio in a subnet of its own, since all channels use the same addresses.
type renumbered struct {
	node.Socket
	subnet byte
}

func inSubnet(a netip.Addr, subnet byte) netip.Addr {
	if a.IsMulticast() {
		return a
	}
	b := a.As4()
	b[2] = subnet
	return netip.AddrFrom4(b)
}

func (r renumbered) Send(b []byte, to netip.AddrPort) error {
	return r.Socket.Send(b, netip.AddrPortFrom(inSubnet(to.Addr(), exercise.Addr(0).As4()[2]), to.Port()))
}

func (r renumbered) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	b, from, at, err := r.Socket.Recv(ctx)
	if err == nil {
		from = netip.AddrPortFrom(inSubnet(from.Addr(), r.subnet), from.Port())
	}
	return b, from, at, err
}

// playCompany plays a company in virtual time, and fails unless everything arrives.
func playCompany(t *testing.T, p exercise.Company) (result exercise.CompanyResult) {
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, log *slog.Logger) {
		c, err := newCompany(t.Context(), dir, p, pool, log)
		if err != nil {
			t.Fatal(err)
		}
		result, err = exercise.RunCompany(t.Context(), p, c)
		if err != nil {
			t.Fatal(err)
		}
	})
	if err := result.Check(); err != nil {
		t.Error(err)
	}
	return result
}
