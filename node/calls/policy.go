package calls

import (
	"cmp"
	"time"

	"outrider/media"
	"outrider/media/conference"
	"outrider/media/rtc"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

func (c *Calls) policy(user identity.UserID) conference.Policy {
	p := c.node.Policies.Policy(user)
	u, _ := c.node.Roster.User(user)
	return conference.Policy{Guest: u.Guest, NoGuests: p.NoGuests != "", NoAudio: p.NoAudio != "", NoVideo: p.NoVideo != "", TCPOnly: p.TCPOnly != ""}
}

// mayTalk returns a policy error if either user's policy forbids calls.
func (c *Calls) mayTalk(a, b identity.UserID) error {
	if g := cmp.Or(c.node.Policies.Policy(a).NoAudio, c.node.Policies.Policy(b).NoAudio); g != "" {
		return &chat.PolicyError{Group: g, Switch: "audio"}
	}
	return nil
}

// enforcePolicies applies the current policies and revocations to the running one-to-one calls, and
// updates their reachability. Each node checks both users, because the other node may not have the
// newest policy.
func (c *Calls) enforcePolicies(now time.Time) (effects []media.Effect) {
	for _, call := range c.machine.All() {
		peer := call.In.User()
		reason := media.ReasonNone
		if c.node.Roster.Revoked(call.User) || c.node.Roster.Revoked(peer) {
			reason = media.ReasonLeft
		} else if c.mayTalk(call.User, peer) != nil {
			reason = media.ReasonPolicy
		}
		if reason != media.ReasonNone {
			effects = append(effects, c.end(now, call, reason)...)
		} else if tcp := c.policy(call.User).TCPOnly; tcp != c.tcpOnly[call.User] {
			c.tcpOnly[call.User] = tcp
			c.rtc.Restrict(call.ID, call.User, rtc.Rights{TCPOnly: tcp})
		}
		effects = append(effects, c.updateReach(now, call)...)
	}
	return effects
}

func (c *Calls) end(now time.Time, call media.Call, reason media.Reason) []media.Effect {
	e, err := c.machine.End(now, call.User, call.ID, reason)
	if err != nil {
		return nil // it is over already
	}
	return []media.Effect{e}
}
