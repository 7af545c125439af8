package policy

import (
	"errors"
	"fmt"
	"testing"
)

func TestOnlyWhatAllVersionsNameLeavesInTheClear(t *testing.T) {
	naming := func(rooms, ofAll []string, clear ...string) Config {
		c := group(1, Allowed, user(1))
		c.Rooms, c.NetworkRooms, c.Clear = rooms, ofAll, clear
		return c
	}
	both := []string{"Aid", "Camp"}
	if _, err := naming(both, nil, "Other").Sign(network, adminA); !errors.Is(err, ErrMalformed) {
		t.Errorf("a room that anybody could make: %v", err)
	}
	first := version(t, FromMesh, adminA, naming(both, nil, "Camp", "Aid"))
	for want, second := range map[string]Config{"[Aid Camp]": naming(both, nil, both...), "[Camp]": naming(both, nil, "Camp"), "[]": naming(nil, both, both...)} {
		g := Judge([]Version{first, version(t, FromMesh, adminB, second)}).Groups[0]
		if fmt.Sprint(g.Clear) != want || g.Later {
			t.Errorf("%v, not %s", g.Clear, want)
		}
	}
}
