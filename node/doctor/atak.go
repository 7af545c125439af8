package doctor

import (
	"context"
	"crypto/tls"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"outrider/atak/stream"
)

// checkATAK checks the TAK bridge, if it is enabled: its CA, its clients and feeds, and whether
// its listeners answer.
func checkATAK(ctx context.Context, e Env) (out []Finding) {
	if !e.Config.ATAK.Enabled || len(e.Mistakes) > 0 || e.Folder.State != Good {
		return nil
	}
	dir := filepath.Join(e.Dir, "atak")
	if _, err := os.Stat(filepath.Join(dir, "ca.crt")); err == nil { // without a CA the bridge has never run
		if _, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")); err != nil {
			out = append(out, found("atak-ca-damaged", "dir", dir))
		}
		if list, err := os.ReadDir(filepath.Join(dir, "clients")); err == nil && len(list) == 0 {
			out = append(out, found("atak-no-client"))
		}
	}
	if len(e.Config.ATAK.ShareWith) == 0 {
		out = append(out, found("atak-shares-nothing"))
	}
	if e.Config.ATAK.TLS12 {
		out = append(out, found("atak-old-tls"))
	}
	if n := e.Running.TAKRefused; n > 0 {
		out = append(out, found("atak-refused", "count", number(n)))
	}
	if n := e.Running.TAKOldTLS; n > 0 {
		out = append(out, found("atak-client-old-tls", "count", number(n)))
	}
	for _, f := range e.Running.TAKFeeds {
		if f.Fault != "" {
			out = append(out, found("atak-feed", "name", f.Name, "why", f.Fault))
		}
	}
	if what := describeLosses(e.Running.TAKLosses); what != "" {
		out = append(out, found("atak-losses", "what", what))
	}
	if e.Running.Answers && e.Running.Enrolled {
		stream, https := e.Config.ATAKAddrs()
		for _, at := range []netip.AddrPort{stream, https} {
			out = append(out, probeATAK(ctx, at)...)
		}
	}
	return out
}

// probeATAK reports a listener of the TAK bridge that does not complete a TLS handshake.
func probeATAK(ctx context.Context, at netip.AddrPort) []Finding {
	to := at
	if at.Addr().IsUnspecified() {
		to = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), at.Port())
	}
	if _, err := handshake(ctx, to.String(), stream.CheckName); err != nil {
		return []Finding{found("atak-silent", "address", at.String(), "why", errnoText(err))}
	}
	return nil
}

// A Feed is a CoT connection of the TAK bridge to a sensor, a multicast group or a TAK server.
// Fault is empty if the feed works.
type Feed struct{ Name, Fault string }

// A Loss counts the events of one kind that the TAK bridge rejected or dropped for one reason.
type Loss struct {
	Kind, Reason string
	Count        uint64
}

// describeLosses formats losses for a finding. It omits those that have their own finding, and
// those that the settings cause on purpose.
func describeLosses(list []Loss) string {
	var parts []string
	for _, l := range list {
		switch reason := stream.Reason(l.Reason); {
		case reason == stream.Certificate, reason == stream.OldTLS, reason == stream.Replaced, reason == stream.Thinned:
		case reason == stream.Rate && stream.Kind(l.Kind) == stream.Position:
		default:
			parts = append(parts, number(l.Count)+" "+l.Kind+" ("+l.Reason+")")
		}
	}
	return strings.Join(parts, ", ")
}
