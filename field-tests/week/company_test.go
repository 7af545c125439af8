package week

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node"
)

// fastNet is the rate from which nodes use links. Those cross the channel only in a movingCompany.
const fastNet = 1_500_000

// A company is whole nodes on several emulated nets: an exercise.CompanyField.
type company struct {
	*Squad
	nets     []exercise.Net
	channels []*exercise.Channel // by net
	deployed atomic.Bool
}

// newCompany returns a movingCompany if the plan has trials.
func newCompany(ctx context.Context, dir string, p exercise.Company, pool realTimePool, log *slog.Logger) (exercise.CompanyField, error) {
	s, err := newSquad(ctx, dir, exercise.Plan{Nodes: p.Nodes, Seed: p.Seed, TAK: p.TAK}, pool, log)
	if err != nil {
		return nil, err
	}
	c := &company{Squad: s, nets: p.Nets}
	for i, n := range p.Nets {
		channel := exercise.NewChannel(p.Nodes, p.Seed+uint64(i))
		channel.Number(n.Addressing, 1+i)
		channel.Tune(n.Radio, n.Hears)
		c.channels = append(c.channels, channel)
	}
	for i, b := range s.w.boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			o.Config.Gossip.Seeds = append(o.Config.Gossip.Seeds, c.seeds(i)...)
			interfaces := c.interfaces(i)
			o.Around.Interfaces = func() []node.Interface { return interfaces }
		}
	}
	if p.Trials != (exercise.Trials{}) {
		return newMovingCompany(c, p.Seed), nil
	}
	return c, nil
}

// interfaces lists the radios of a node. It has none on the wire.
func (c *company) interfaces(of int) (list []node.Interface) {
	for i, n := range c.nets {
		if !c.deployed.Load() || n.Bps == 0 || !slices.Contains(n.Nodes, of) {
			continue
		}
		list = append(list, radioOn(c.channels[i], n.Name, of))
	}
	return list
}

// seeds lists one address on each routed net of a node.
func (c *company) seeds(of int) (list []string) {
	for i, n := range c.nets {
		place := slices.Index(n.Nodes, of)
		if c.deployed.Load() && n.Addressing != exercise.Flat && place > 0 {
			list = append(list, seedAddr(c.channels[i], n.Nodes[seedPlace(place, n.Range)]))
		}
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
