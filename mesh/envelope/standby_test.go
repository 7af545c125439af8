package envelope

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// ahead starts a cold epoch on standby whose tree the device with the given index holds.
func (c *company) ahead(by *node, holder int) sent {
	c.t.Helper()
	c.standby, c.holder = time.Hour, holder
	defer func() { c.standby, c.holder = 0, 1 }()
	return c.change(by, TransportCold, len(c.in)-1)
}

func (n *node) inUse(t *testing.T, of EpochID) EpochInfo {
	t.Helper()
	info, _ := n.Info(of)
	id, _ := n.Newest(info.Conversation)
	info, _ = n.Info(id)
	return info
}

func TestTheOldEpochServesDuringAStandby(t *testing.T) {
	c := newCompany(t, 5)
	first := c.change(c.all[0], TransportCold, 4).ID
	c.pass(RenewalAge)
	if !c.all[3].inUse(t, first).Worn {
		t.Error("the epoch is not worn at RenewalAge")
	}
	next := c.ahead(c.all[2], 3).ID
	c.all[3].restart()
	for i, n := range c.all {
		if got := n.inUse(t, first); got.ID != first || !got.HasSuccessor || got.Superseded {
			t.Errorf("device %d uses %v, successor %t, superseded %t; want the first epoch with a successor", i, got.ID, got.HasSuccessor, got.Superseded)
		}
	}
	if err := c.all[4].Refresh(c.all[4].inUse(t, first).Conversation); err != nil {
		t.Fatal(err)
	}
	if got := c.all[4].inUse(t, first); !got.Reset {
		t.Error("an epoch still serves after a reset of security")
	}
	c.pass(time.Hour)
	if err := c.all[3].Sweep(); err != nil {
		t.Fatal(err)
	}
	old, _ := c.all[3].Info(first)
	if got := c.all[3].inUse(t, first); got.ID != next || !old.Superseded {
		t.Errorf("after the standby %v is in use and the old epoch is superseded: %t; want %v and true", got.ID, old.Superseded, next)
	}
}

func TestAStandbyIsBounded(t *testing.T) {
	c := newCompany(t, 3)
	first := c.change(c.all[0], TransportCold, 2).ID
	next := c.ahead(c.all[0], 1).ID
	c.all[2].epochs.byID[next].op.Standby = 1<<32 - 1 // as a modified issuer could write it
	c.pass(MaxStandby)
	if got := c.all[2].inUse(t, first).ID; got != next {
		t.Errorf("%v is in use after MaxStandby, want %v", got, next)
	}
}

func TestAReturningDeviceSkipsEpochsThatOthersHaveLeft(t *testing.T) {
	c := newCompany(t, 4)
	first := c.change(c.all[0], TransportCold, 3).ID
	c.standby = time.Hour
	var missed []sent
	for range 3 {
		missed = append(missed, c.issue(c.all[0]))
		c.pass(2 * time.Hour)
	}
	for _, s := range missed {
		if err := c.all[3].take(s); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := c.all[3].inUse(t, first).ID, missed[1].ID; got != want {
		t.Errorf("%v is in use, want %v, which the latest epoch replaces", got, want)
	}
}

// Any members are removed at once. A step is possible exactly if one tree has lost no keeper, and
// change checks that the removed open nothing.
func TestASpareTreeServesWhenAKeeperIsRemoved(t *testing.T) {
	for seed := range uint64(12) {
		random := rand.New(rand.NewPCG(seed, 76))
		c := newCompany(t, 9)
		trees := [][]*node{{c.all[0], c.all[1]}, {c.all[2], c.all[3]}}
		first := c.change(c.all[0], TransportCold, 8).ID
		c.ahead(c.all[2], 3)
		c.pass(time.Duration(random.IntN(2)) * 2 * time.Hour)
		for _, i := range random.Perm(6)[:1+random.IntN(3)] {
			c.drop(c.all[i])
		}
		trees = slices.DeleteFunc(trees, func(keepers []*node) bool {
			return !slices.Contains(c.in, keepers[0]) || !slices.Contains(c.in, keepers[1])
		})
		var members []Member
		for _, n := range c.in {
			members = append(members, Member{User: n.self.User, Device: n.self.Device})
		}
		known, complete := c.all[8].Trees(c.all[8].inUse(t, first).Conversation, members)
		if len(known) != len(trees) || !complete {
			t.Fatalf("seed %d: %d usable trees, complete %t; want %d and true", seed, len(known), complete, len(trees))
		}
		if len(trees) == 0 {
			c.holder = 8
			c.change(c.in[0], TransportCold, len(c.in)-1)
			continue
		}
		step := c.change(trees[random.IntN(len(trees))][random.IntN(2)], TransportSubtree, 0)
		for _, issuer := range c.all[8].Issuers(step.ID) {
			if !slices.ContainsFunc(members, func(m Member) bool { return m.Device == issuer }) {
				t.Errorf("seed %d: the step is said to need the start of a removed device", seed)
			}
		}
	}
}

// A member's keys may have leaked before a reset, so no later epoch may go under them.
func TestNoStepUnderATreeFromBeforeAReset(t *testing.T) {
	c := newCompany(t, 9)
	first := c.change(c.all[0], TransportCold, 8).ID
	if err := c.all[5].Refresh(c.all[5].inUse(t, first).Conversation); err != nil {
		t.Fatal(err)
	}
	c.holder = 6
	c.change(c.all[5], TransportCold, 8)
	c.drop(c.all[8])
	c.change(c.all[0], TransportCold, 7)
}

func TestPositionsDoNotEndTheEpochOfAGroup(t *testing.T) {
	c := newCompany(t, 3)
	walker, reader := c.all[0], c.all[2]
	id := c.change(walker, TransportCold, 2).ID
	positionAfter := func(skipped uint32) mail {
		e := walker.epochs.byID[id]
		own := e.member(e.slot)
		_, _, own.live.key = own.live.seek(own.live.next + skipped - 1)
		own.live.next += skipped
		e.out[1] = block{}
		m, err := walker.trySend(id, "here", true)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	reader.receive(positionAfter(MaxLiveJump))
	for i, n := range []*node{walker, reader} {
		if info, _ := n.Info(id); info.Due || info.Positions <= MaxLiveJump {
			t.Errorf("device %d: due %t after %d positions, want false after more than %d", i, info.Due, info.Positions, MaxLiveJump)
		}
	}
	if _, err := reader.open(positionAfter(MaxLiveJump)); !errors.Is(err, ErrTooFarAhead) {
		t.Errorf("a position beyond MaxLiveJump: %v, want %v", err, ErrTooFarAhead)
	}
}

func TestACloneAlarmIsNotAnsweredByAnEpochOnStandby(t *testing.T) {
	c := newCompany(t, 4)
	first := c.change(c.all[0], TransportCold, 3).ID
	c.ahead(c.all[0], 1)
	witness := c.all[2]
	if err := witness.epochs.markCloned(witness.epochs.byID[first]); err != nil {
		t.Fatal(err)
	}
	for _, when := range []string{"during", "after"} {
		if id, ok := witness.EpochFor(witness.inUse(t, first).Conversation, nil); ok {
			t.Errorf("%v is offered %s the standby, want a new epoch", id, when)
		}
		c.pass(time.Hour)
	}
}

func TestAStepPrefersATreeThatHasSpread(t *testing.T) {
	c := newCompany(t, 9)
	first := c.change(c.all[0], TransportCold, 8).ID
	c.ahead(c.all[0], 1)
	c.drop(c.all[8])
	if got := c.change(c.all[1], TransportSubtree, 0).In; got != first {
		t.Errorf("the step is sealed in %v, want %v", got, first)
	}
}
