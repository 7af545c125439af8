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

// checkATAK looks at the TAK bridge when the settings turn it on: its CA, its
// clients, and whether it answers.
func checkATAK(ctx context.Context, e Env) (out []Finding) {
	if !e.Config.ATAK.Enabled || len(e.Mistakes) > 0 || e.Folder.State != Good {
		return nil
	}
	dir := filepath.Join(e.Dir, "atak")
	if _, err := os.Stat(filepath.Join(dir, "ca.crt")); err == nil { // else it has not run yet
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
	if what := lossesOf(e.Running.TAKLosses); what != "" {
		out = append(out, found("atak-losses", "what", what))
	}
	if e.Running.Answers && e.Running.Enrolled {
		stream, https := e.Config.ATAKAddrs()
		for _, at := range []netip.AddrPort{stream, https} {
			out = append(out, knockATAK(ctx, at)...)
		}
	}
	return out
}

func knockATAK(ctx context.Context, at netip.AddrPort) []Finding {
	to := at
	if at.Addr().IsUnspecified() {
		to = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), at.Port())
	}
	if _, err := handshake(ctx, to.String()); err != nil {
		return []Finding{found("atak-silent", "address", at.String(), "why", reason(err))}
	}
	return nil
}

// A Feed is one of the TAK bridge.
type Feed struct{ Name, Fault string }

// A Loss counts what the TAK bridge has refused or shed.
type Loss struct {
	Kind, Reason string
	Count        uint64
}

// lossesOf puts losses into words, but those that have a finding of their own or are
// what the settings ask for.
func lossesOf(list []Loss) string {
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
