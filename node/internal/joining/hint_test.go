package joining

import (
	"net"
	"os"
	"strings"
	"testing"
)

func TestJoinHint(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	shut := silent.Addr().String()
	silent.Close()
	if got := joinHint(nil); !strings.Contains(got, "names no address") {
		t.Errorf("without addresses: %s", got)
	}
	if got := joinHint([]string{shut, l.Addr().String()}); got != "a node answers at "+l.Addr().String() {
		t.Errorf("one answers: %s", got)
	}
	_, port, _ := net.SplitHostPort(shut)
	got := joinHint([]string{shut})
	for _, want := range []string{shut + ": that machine is there, but nothing listens", "udp dport { " + port + ", 7411, 7412, 7414 } accept", "ufw allow proto udp to any port " + port + ",7411", "outrider up", "mesh.listen may name another port than 7411 there"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestJoinHintPrintsNoFirewallRulesAfterATimeout(t *testing.T) {
	got := probeHint([]string{"192.0.2.7:7410"}, []error{os.ErrDeadlineExceeded})
	if strings.Contains(got, "ufw") || !strings.Contains(got, "slow or busy radio") || !strings.Contains(got, "outrider doctor") {
		t.Error(got)
	}
}
