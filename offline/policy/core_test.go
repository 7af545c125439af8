package policy

import (
	"fmt"
	"strings"
	"testing"

	"outrider/mesh/identity"
)

var pinA, pinB = strings.Repeat("A", 43) + "=", strings.Repeat("B", 42) + "A="

func TestCoreOptionsOfANode(t *testing.T) {
	s := Judge([]Version{set(t, Default, "core-pins", pinA, "core-via", "direct"), set(t, "a", "core-pins", pinB, "core-via", "socks5://b:1,http://a:1")})
	for want, users := range map[string][]identity.UserID{
		"[" + pinA + "] [direct]":                               nil,
		"[" + pinB + " " + pinA + "] [socks5://b:1 http://a:1]": {user(1)},
	} {
		if got := fmt.Sprint(s.Core(users)); got != want {
			t.Errorf("a node with %d users has %s, want %s", len(users), got, want)
		}
	}
}
