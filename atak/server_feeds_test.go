package atak

import (
	"context"
	"errors"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/feed"
)

// Tracks go from a feed straight to the clients of its node, past the mesh and its
// sealing. Who sees them is decided all the same.
func TestAFeedShowsItsTracksToMembersOnly(t *testing.T) {
	nodes := world(t, "tower", "member", "outsider")
	n := nodes[0]
	devices := map[PersonID]*device{}
	for _, user := range nodes {
		cred, _ := NewCredential(user.user.self.ID)
		d := n.connect("ANDROID-"+user.user.self.Name, user.user.self.Name, n.cert(t, cred))
		d.quiet("nothing", func(cot.Event) bool { return false })
		devices[cred.User] = d
	}
	if _, err := n.user.MakeGroup(t.Context(), "Air", []PersonID{"id-member"}, "once"); err != nil {
		t.Fatal(err)
	}
	n.srv.Regroup("id-tower")
	var barred PersonID
	g := &gates{env: &n.srv.environment, sessions: n.srv, live: map[string]shown{}, Gates: Gates{
		Gateway: func() (Credential, error) { return Credential{User: "id-tower"}, nil }, Tracks: func(p PersonID) bool { return p != barred },
	}}
	air, other := g.Gateway("Air", nil), g.Gateway("Sea", nil)
	defer air.Close()
	defer other.Close()
	show := func(to feed.Group, uid string) error {
		return to.Show(context.Background(), made(uid, "a-n-A", "m-f", time.Minute))
	}
	isPlane := func(e cot.Event) bool { return e.Type == "a-n-A" }
	if err := show(air, "plane"); err != nil {
		t.Fatal(err)
	}
	devices["id-member"].wait("the track", isPlane)
	devices["id-outsider"].quiet("a track of a group of others", isPlane)
	g.Withholds = func(_, to PersonID, isObject bool) bool { return to == "id-member" && !isObject }
	_ = show(air, "withheld")
	g.Withholds, barred = nil, "id-member"
	_ = show(air, "second")
	barred = "id-tower"
	if own, foreign := show(air, "third"), show(other, "fourth"); !errors.Is(own, errNoTracks) || !errors.Is(foreign, errNoGroup) {
		t.Errorf("a user without positions: %v; a group of others: %v", own, foreign)
	}
	devices["id-member"].quiet("a track against a policy", isPlane)
}
