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

// probeTimeout is how long a join waits for the join link's addresses to answer. The result
// only informs the user; the node keeps trying regardless.
const probeTimeout = 2 * time.Second

// probeAddrs dials all addresses concurrently over TCP, and returns the error for each. A nil
// error means that something listens there.
func probeAddrs(addrs []string) []error {
	out := make([]error, len(addrs))
	var all sync.WaitGroup
	for i, a := range addrs {
		all.Go(func() {
			c, err := egress.Dialer(net.Dialer{Timeout: probeTimeout}).Dial("tcp", a)
			if err == nil {
				err = c.Close()
			}
			out[i] = err
		})
	}
	all.Wait()
	return out
}

// joinHint returns a message that says whether a node answers at the join link's addresses and,
// if none does, what to check.
func joinHint(seeds []string) string {
	if len(seeds) == 0 {
		return "the link names no address: the node waits to be found by a neighbour"
	}
	return probeHint(seeds, probeAddrs(seeds))
}

// probeHint builds the message of joinHint from the link's addresses (seeds) and the results of
// probeAddrs.
func probeHint(seeds []string, errs []error) string {
	if slices.Contains(errs, nil) {
		return "a node answers at " + seeds[slices.Index(errs, nil)]
	}
	var b strings.Builder
	b.WriteString("nobody answers yet; the node keeps trying:\n")
	for i, a := range seeds {
		fmt.Fprintf(&b, "  %s: %v\n", a, probeErrorText(errs[i]))
	}
	if slices.ContainsFunc(errs, timedOut) {
		b.WriteString("that is normal on a slow or busy radio. If `outrider status` shows no contact a few minutes after `outrider up`,\n" +
			"run `outrider doctor` on both machines: it checks the firewall")
		return b.String()
	}
	b.WriteString("on that machine, is `outrider up` running, and does its firewall let others in? One of these does:")
	ports := config.Default()
	ports.Gossip.Announce = false // the discovery port would not help here
	if at, err := netip.ParseAddrPort(seeds[0]); err == nil {
		ports.Gossip.Listen = netip.AddrPortFrom(netip.IPv4Unspecified(), at.Port()).String()
	}
	for _, line := range slices.Concat(config.Firewall(ports.Ports()), config.FirewallUFW(ports.Ports())) {
		b.WriteString("\n  " + line)
	}
	b.WriteString("\nmesh.listen may name another port than 7411 there: outrider config ports on that machine tells")
	return b.String()
}

// probeErrorText explains the common dial errors to the user.
func probeErrorText(err error) string {
	switch {
	case errors.Is(err, unix.ECONNREFUSED):
		return "that machine is there, but nothing listens on the port"
	case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EHOSTUNREACH):
		return "there is no route to that address from here"
	case timedOut(err):
		return fmt.Sprintf("no answer within %.0f s", probeTimeout.Seconds())
	}
	return err.Error()
}

func timedOut(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
