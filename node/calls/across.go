package calls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// A callTopic is the bus subscription of a one-to-one call whose other side may be on another node.
// Both nodes join the call's topic, and so learn of each other and of the route between them.
type callTopic struct {
	bus *cascade.Member
	// the route to each other node in the topic
	ways []cascade.Way
}

// hosts reports whether the user's keys are on this node.
func (c *Calls) hosts(user identity.UserID) (bool, error) {
	hosted, err := c.node.Hosted()
	return slices.Contains(hosted, user), err
}

func (c *Calls) supportsRemoteCalls(user identity.UserID) bool {
	return c.node.Roster.Understands(user, uint64(content.KindCalls))
}

// mayCall returns the reason, if any, why user cannot call callee. It checks the policies, the
// route and the callee's version before anything rings.
func (c *Calls) mayCall(ctx context.Context, user, callee identity.UserID) error {
	if _, known := c.node.Name(callee); !known {
		return chat.ErrNotFound
	}
	if err := c.mayTalk(user, callee); err != nil {
		return err
	}
	switch here, err := c.hosts(callee); {
	case err != nil:
		return fmt.Errorf("call: %w", err)
	case here:
		return nil
	}
	if err := c.checkRoutes(ctx, c.node.Roster.NodesOf(callee)); err != nil {
		return err
	}
	if !c.supportsRemoteCalls(callee) {
		return ErrElsewhere
	}
	return nil
}

// checkRoutes returns nil if a route to any of the nodes can carry a call, and otherwise the
// reason. It waits for at most media.LinkTime.
func (c *Calls) checkRoutes(ctx context.Context, nodes []identity.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, media.LinkTime)
	defer cancel()
	refusals := make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() {
			way, _ := c.node.Bus.WayTo(ctx, node)
			way.Node = node
			refusals[i] = c.checkRoute(way)
			if refusals[i] == nil {
				cancel()
			}
		})
	}
	asking.Wait()
	if slices.Contains(refusals, nil) {
		return nil
	}
	if i := slices.IndexFunc(refusals, func(err error) bool { return errors.Unwrap(err) != nil }); i >= 0 {
		return refusals[i] // it names a channel
	}
	return media.ErrNoLink
}

func (c *Calls) checkRoute(way cascade.Way) error {
	if c.node.Radios == nil {
		return routeRefusal(way, nil, true)
	}
	channels, linked := c.node.Radios()
	return routeRefusal(way, channels, linked)
}

// handleSignal passes a received signal to the state machine. It refuses an invitation that a
// policy forbids, and ignores one from another node whose version cannot carry calls between nodes.
func (c *Calls) handleSignal(now time.Time, h receivedSignal) []media.Effect {
	peer := h.in.User()
	switch {
	case h.signal.Kind != media.KindInvite:
	case h.signal.Node != c.node.Node && !c.supportsRemoteCalls(peer):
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

// updateTopic joins a call's topic if the other side may be on another node, and leaves it and
// releases the media once the call has no side here. The caller holds mu.
func (c *Calls) updateTopic(call media.Call) {
	l := c.topics[call.ID]
	switch {
	case !slices.ContainsFunc(c.machine.All(), func(o media.Call) bool { return o.ID == call.ID }):
		c.rtc.End(call.ID)
		delete(c.topics, call.ID)
		if l != nil {
			l.bus.Leave()
		}
	case l == nil && c.mayBeElsewhere(call):
		l = &callTopic{}
		var err error
		l.bus, err = c.node.Bus.Join(cascade.TopicOf("call of two", call.ID[:]), cascade.Handler{Reach: func(ways []cascade.Way) { c.handleReach(call, l, ways) }})
		if err != nil {
			c.node.Log.Warn("calls: this call cannot leave the node", "err", err)
			return
		}
		c.topics[call.ID] = l
	}
}

func (c *Calls) mayBeElsewhere(call media.Call) bool {
	if !call.Outgoing {
		return call.Node != c.node.Node
	}
	here, _ := c.hosts(call.In.User())
	return !here || len(c.node.Roster.Devices(call.In.User())) > 1
}

// handleReach passes the nodes in a call's topic to the SFU (the media forwarder) and the state
// machine. For an incoming call, only the caller's node counts.
func (c *Calls) handleReach(call media.Call, l *callTopic, ways []cascade.Way) {
	c.step(context.Background(), func(now time.Time) []media.Effect {
		if c.topics[call.ID] != l {
			return nil
		}
		l.ways = slices.DeleteFunc(slices.Clone(ways), func(w cascade.Way) bool { return !call.Outgoing && w.Node != call.Node })
		var nodes []identity.NodeID
		for _, w := range l.ways {
			nodes = append(nodes, w.Node)
		}
		c.rtc.Span(call.ID, nodes)
		return c.updateReach(now, call)
	})
}

// updateReach tells the state machine whether the other side of a call is reachable.
func (c *Calls) updateReach(now time.Time, call media.Call) []media.Effect {
	l := c.topics[call.ID]
	if _, err := c.machine.Get(call.In.User(), call.ID); l == nil || err == nil {
		return nil // both ends are here
	}
	return c.machine.Reach(now, call.User, call.ID, slices.ContainsFunc(l.ways, cascade.Way.Voice))
}
