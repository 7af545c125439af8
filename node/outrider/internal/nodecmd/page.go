package nodecmd

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// PageCmd returns "outrider web", which shows the web app's addresses and manages its
// certificate authority (CA).
func PageCmd(a *cli.App) *cobra.Command {
	var caFor, networkCA string
	c := &cobra.Command{
		Use:     "web",
		Aliases: []string{"page"},
		Short:   "Show the web app's address and QR code",
		Long: `Web prints the web app's addresses, the fingerprint of its certificate authority
(CA) and a QR code for phones.

A phone or laptop trusts the web app once the node's CA is installed. --ca-for
serves the CA over plain HTTP for that long, with instructions for each system;
the QR code then leads there. Compare the fingerprint on the device with the one
printed here. --ca-for 0 stops serving it.

The network CA is shared by all nodes, so anyone who captures one node can
impersonate the web app of every other. A node upgraded from release 1 keeps
using it for devices that have no other CA, until none has connected for 30 days
or you pass --network-ca off. --network-ca on keeps or offers it, for devices
that move between nodes.`,
		Example:     "  outrider web\n  outrider web --ca-for 15m\n  outrider web --network-ca off",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return describeWebApp(cmd.Context(), a, caFor, networkCA)
		},
	}
	c.Flags().StringVar(&caFor, "ca-for", "", "serve the CA certificate for this long, at most 24h; 0 stops")
	c.Flags().StringVar(&networkCA, "network-ca", "", "on or off: also use the CA that all nodes share")
	c.AddCommand(redirectCmd(a))
	return c
}

// describeWebApp applies --ca-for or --network-ca, if given, and prints how to reach the web app.
func describeWebApp(ctx context.Context, a *cli.App, caFor, networkCA string) error {
	var info wire.Page
	show := func() { showPage(a, info) }
	if caFor != "" && networkCA != "" {
		return cli.UsageError("--ca-for and --network-ca cannot be combined; run two commands")
	}
	switch networkCA {
	case "":
	case "on", "off":
		on := networkCA == "on"
		return a.Do(ctx, http.MethodPost, "/v1/page/network-ca", wire.UseNetworkCA{On: &on}, &info, show)
	default:
		return cli.UsageError("--network-ca %q: on or off", cli.Shorten(networkCA))
	}
	if caFor == "" {
		return a.Do(ctx, http.MethodGet, "/v1/page", nil, &info, show)
	}
	d := time.Duration(0)
	if caFor != "0" {
		var err error
		if d, err = cli.ParseSpan(caFor, time.Second, 24*time.Hour); err != nil {
			return cli.UsageError("--ca-for %q: %v; 0 ends it", cli.Shorten(caFor), err)
		}
	}
	seconds := int64(d / time.Second)
	return a.Do(ctx, http.MethodPost, "/v1/page/ca", wire.OpenCA{ForS: &seconds}, &info, show)
}

// showPage prints the web app's addresses and CAs, and a QR code. The code leads to the CA
// download while the node offers one, and otherwise to the web app.
func showPage(a *cli.App, p wire.Page) {
	for _, u := range p.URLs {
		a.Printf("web app      %s\n", cli.Clean(u))
	}
	showAuthority(a, "CA", p.CA)
	qrURL := ""
	for _, u := range p.URLs {
		if strings.HasPrefix(u, "https:") {
			qrURL = u
			break
		}
	}
	for i, u := range p.CA.URLs {
		a.Printf("CA download  %s until %s\n", cli.Clean(u), cli.When(p.CA.Until.Time))
		if i == 0 {
			qrURL = u
		}
	}
	if len(p.Uncovered) > 0 {
		a.Printf("not covered  %s: browsers warn there. If this is not a public address, add it to\n             page.allowed_hosts and restart the node; then devices install the CA again\n", cli.Clean(strings.Join(p.Uncovered, ", ")))
	}
	if n := p.NetworkCA; n != nil {
		a.Printf("\n")
		for _, u := range n.URLs {
			a.Printf("web app      %s\n", cli.Clean(u))
		}
		showAuthority(a, "network's CA", n.Authority)
		a.Printf("             All nodes of the network share it, and each can impersonate this web app.\n")
		if n.Ends {
			a.Printf("             It is for devices that have no other yet, and expires when none has connected for\n             30 days, or now: outrider web --network-ca off\n")
		}
		a.Printf("\n")
	}
	if qrURL == "" {
		where := "is off"
		if len(p.URLs) > 0 {
			where = "is for this machine only"
		}
		a.Printf("The web app %s. For phones and laptops, change page.listen and restart the node.\n", where)
		a.Next("outrider config set page.listen 127.0.0.1 0.0.0.0")
		return
	}
	a.ShowQR(qrURL + "#") // our QR encoder splits a link at its "#"
}

// showAuthority prints a CA under the given label, with its fingerprints in the forms that
// devices display.
func showAuthority(a *cli.App, label string, ca wire.Authority) {
	a.Printf("%-12s %s\n", label, cli.Clean(ca.Name))
	pairs := strings.Split(ca.SHA256, ":")
	for len(pairs) > 8 {
		a.Printf("SHA-256      %s\n", cli.Clean(strings.Join(pairs[:8], ":")))
		pairs = pairs[8:]
	}
	a.Printf("SHA-256      %s\n", cli.Clean(strings.Join(pairs, ":")))
	if ca.SHA1 != "" {
		a.Printf("Windows      %s\n", cli.Clean(ca.SHA1)) // Windows calls this the thumbprint
	}
}
