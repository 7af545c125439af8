package joining

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/egress"
	"outrider/node/config"
)

// knockTime is how long a join waits for an answer from the link's addresses.
// It is for the person in front of the screen; the node keeps trying anyway.
const knockTime = 2 * time.Second

// knock tries the addresses at once, by TCP to the gossip port, and returns
// what each said; nil means that something listens there.
func knock(addrs []string) []error {
	out := make([]error, len(addrs))
	var all sync.WaitGroup
	for i, a := range addrs {
		all.Go(func() {
			c, err := egress.Dialer(net.Dialer{Timeout: knockTime}).Dial("tcp", a)
			if err == nil {
				err = c.Close()
			}
			out[i] = err
		})
	}
	all.Wait()
	return out
}

// joinHint says whether somebody answers at the link's addresses, and if not,
// what to look at: address, port and firewall.
func joinHint(seeds []string) string {
	if len(seeds) == 0 {
		return "the link names no address: the node waits to be found by a neighbour"
	}
	return knockHint(seeds, knock(seeds))
}

func knockHint(seeds []string, said []error) string {
	if slices.Contains(said, nil) {
		return "a node answers at " + seeds[slices.Index(said, nil)]
	}
	var b strings.Builder
	b.WriteString("nobody answers yet; the node keeps trying:\n")
	for i, a := range seeds {
		fmt.Fprintf(&b, "  %s: %v\n", a, knockText(said[i]))
	}
	if slices.ContainsFunc(said, timedOut) {
		b.WriteString("that is normal on a slow or busy radio. If `outrider status` shows no contact a few minutes after `outrider up`,\n" +
			"run `outrider doctor` on both machines: it checks the firewall")
		return b.String()
	}
	b.WriteString("on that machine, is `outrider up` running, and does its firewall let others in? One of these does:")
	ports := config.Default()
	ports.Gossip.Announce = false // of no help here
	if at, err := netip.ParseAddrPort(seeds[0]); err == nil {
		ports.Gossip.Listen = netip.AddrPortFrom(netip.IPv4Unspecified(), at.Port()).String()
	}
	for _, line := range slices.Concat(config.Firewall(ports.Ports()), config.FirewallUFW(ports.Ports())) {
		b.WriteString("\n  " + line)
	}
	b.WriteString("\nmesh.listen may name another port than 7411 there: outrider config ports on that machine tells")
	return b.String()
}

// knockText puts the usual answers of a network into words.
func knockText(err error) string {
	switch {
	case errors.Is(err, unix.ECONNREFUSED):
		return "that machine is there, but nothing listens on the port"
	case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EHOSTUNREACH):
		return "there is no route to that address from here"
	case timedOut(err):
		return fmt.Sprintf("no answer within %.0f s", knockTime.Seconds())
	}
	return err.Error()
}

func timedOut(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
