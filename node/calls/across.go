package calls

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/media/rtc"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// A line is a call of two whose other end may be on another node. Both nodes join its
// topic, and so learn of each other and of the way between them.
type line struct {
	bus  *cascade.Member
	ways []cascade.Way
}

func (c *Calls) hosts(user identity.UserID) (bool, error) {
	hosted, err := c.node.Hosted()
	return slices.Contains(hosted, user), err
}

func (c *Calls) understands(user identity.UserID) bool {
	return c.node.Roster.Understands(user, uint64(content.KindCalls))
}

// mayCall says at once what stands against ringing somebody.
func (c *Calls) mayCall(ctx context.Context, user, to identity.UserID) error {
	if _, known := c.node.Name(to); !known {
		return chat.ErrNotFound
	}
	if err := c.mayTalk(user, to); err != nil {
		return err
	}
	switch here, err := c.hosts(to); {
	case err != nil:
		return fmt.Errorf("call: %w", err)
	case here:
		return nil
	case !c.reaches(ctx, c.node.Roster.NodesOf(to)):
		return media.ErrNoLink
	case !c.understands(to):
		return ErrElsewhere
	}
	return nil
}

// reaches tells whether a link can carry a call to one of some nodes. It waits LinkTime at most.
func (c *Calls) reaches(ctx context.Context, nodes []identity.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, media.LinkTime)
	var asking sync.WaitGroup
	var found atomic.Bool
	for _, node := range nodes {
		asking.Go(func() {
			if way, ok := c.node.Bus.WayTo(ctx, node); ok && way.Rate >= rtc.CallRate {
				found.Store(true)
				cancel()
			}
		})
	}
	asking.Wait()
	cancel()
	return found.Load()
}

// take lets a signal into the machine. What a policy forbids does not ring, nor does
// a call from a node whose version carries none to others.
func (c *Calls) take(now time.Time, h heardSignal) []media.Effect {
	peer := h.in.User()
	switch {
	case h.signal.Kind != media.KindInvite:
	case h.signal.Node != c.node.Node && !c.understands(peer):
		return nil
	case c.mayTalk(h.user, peer) != nil:
		refused := media.Call{ID: h.signal.Call, User: h.user, In: h.in, Peer: h.in.User(), State: media.StateFailed, Reason: media.ReasonPolicy, Began: now, Over: now}
		return []media.Effect{{Call: refused, Send: &media.Signal{Call: refused.ID, Kind: media.KindEnd, Reason: media.ReasonPolicy}}}
	}
	effects := c.machine.Take(now, h.user, h.in, h.signal)
	for i, e := range effects {
		if h.signal.Kind == media.KindEnd && e.Call.Outgoing && e.Call.Accepted.IsZero() && len(c.node.Roster.Devices(peer)) > 1 {
			effects[i].Send = &h.signal // it may still ring on the callee's other devices
		}
	}
	return effects
}

// follow keeps a call's line for as long as the call has a side here. The caller holds mu.
func (c *Calls) follow(call media.Call) {
	l := c.lines[call.ID]
	switch {
	case !slices.ContainsFunc(c.machine.All(), func(o media.Call) bool { return o.ID == call.ID }):
		c.rtc.End(call.ID)
		if delete(c.lines, call.ID); l != nil {
			l.bus.Leave()
		}
	case l == nil && c.mayBeElsewhere(call):
		l = &line{}
		var err error
		l.bus, err = c.node.Bus.Join(cascade.TopicOf("call of two", call.ID[:]), cascade.Handler{Reach: func(ways []cascade.Way) { c.reached(call, l, ways) }})
		if err != nil {
			c.node.Log.Warn("calls: this call cannot leave the node", "err", err)
			return
		}
		c.lines[call.ID] = l
	}
}

func (c *Calls) mayBeElsewhere(call media.Call) bool {
	if !call.Outgoing {
		return call.Node != c.node.Node
	}
	here, _ := c.hosts(call.In.User())
	return !here || len(c.node.Roster.Devices(call.In.User())) > 1
}

func (c *Calls) reached(call media.Call, l *line, ways []cascade.Way) {
	c.step(context.Background(), func(now time.Time) []media.Effect {
		if c.lines[call.ID] != l {
			return nil
		}
		l.ways = slices.DeleteFunc(slices.Clone(ways), func(w cascade.Way) bool { return !call.Outgoing && w.Node != call.Node })
		var nodes []identity.NodeID
		for _, w := range l.ways {
			nodes = append(nodes, w.Node)
		}
		c.rtc.Span(call.ID, nodes)
		return c.reach(now, call)
	})
}

// reach tells the machine whether the other end of a call can be reached.
func (c *Calls) reach(now time.Time, call media.Call) []media.Effect {
	l := c.lines[call.ID]
	if _, err := c.machine.Get(call.In.User(), call.ID); l == nil || err == nil {
		return nil // both ends are here
	}
	return c.machine.Reach(now, call.User, call.ID, slices.ContainsFunc(l.ways, cascade.Way.Voice))
}
