package api

import (
	"strings"
	"sync/atomic"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

func TestStatusAndEventsNameNeighboursToMembersOnly(t *testing.T) {
	for _, later := range []Standing{{Guest: true}, {Guest: true, Blocked: true}, {Revoked: true}} {
		var standing atomic.Value
		standing.Store(Standing{})
		l := newLive(t, func(c *Config) { c.Standing = func(identity.UserID) Standing { return standing.Load().(Standing) } })
		token := l.login("Alice")
		namesNeighbour := func() bool {
			return strings.Contains(l.page("GET", "/v1/status", "").bearer(token).want(200, "").Body.String(), nodeB.String())
		}
		stream := l.events(t, token, "")
		stream.want("hello", "")
		l.hub.Link(Link{Peer: nodeB})
		stream.want("link", nodeB.String())
		if !namesNeighbour() {
			t.Error("a member's status has no neighbour")
		}

		standing.Store(later)
		l.hub.Link(Link{Peer: nodeB})
		l.hub.Update(alice, chat.Update{Kind: chat.UpdatePolicy})
		stream.want("policy", "")
		if namesNeighbour() {
			t.Errorf("the status names a neighbour to %+v", later)
		}
	}
}

func TestOversizedUploadIsRefusedBeforeItIsStored(t *testing.T) {
	key := func(identity.UserID) ([32]byte, error) { return [32]byte{1}, nil }
	b := newBench(t, serving(ServeKeep(key, t.TempDir(), 0)), func(c *Config) {
		c.Standing = func(identity.UserID) Standing { return Standing{Policy: chat.Policy{MaxFile: 3, MaxFileBy: "convoy"}} }
	})
	token, path := b.login("Alice"), "/v1/uploads/"+strings.Repeat("a", 32)
	b.socket("POST", path+"?at=0&size=4", "four").bearer(token).want(403, "policy")
	b.socket("POST", path+"?at=0&size=3", "one").bearer(token).want(200, "")
}
