package reach

import (
	"net/netip"
	"testing"
)

func TestALinkLocalSubnetIsSharedOnlyWithThoseHeardOnIt(t *testing.T) {
	ours := []netip.Prefix{netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("192.0.2.0/24")}
	if shared, _ := locate(ours, []string{"169.254.3.4:7410", "10.71.1.1:7410"}); len(shared) != 1 {
		t.Errorf("with a node on this cable, %d subnets are shared, want 1", len(shared))
	}
	if shared, _ := locate(ours, []string{"198.51.100.7:7410", "169.254.3.4:7410"}); len(shared) != 0 {
		t.Errorf("with a node at another site, %d subnets are shared, want none", len(shared))
	}
}
