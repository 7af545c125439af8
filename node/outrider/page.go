package main

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

func (a *app) pageCmd() *cobra.Command {
	var caFor, networkCA string
	c := &cobra.Command{
		Use:     "web",
		Aliases: []string{"page"},
		Short:   "Where the web page is, with a QR code",
		Long: `Page prints the addresses of the node's web page, the fingerprint of the CA that
vouches for it, and a QR code to open it on a phone.

A phone or laptop trusts the page of this node once the node's CA is installed.
With --ca-for the CA is handed out in plain HTTP for that long, with
instructions for each system; the QR code then leads there. They say where each
system shows the fingerprint: compare it with the one printed here. --ca-for 0
ends it at once.

The CA of the whole network is one that all its nodes share: each of them, and
whoever captures one, can pose as the page of every other. A node from before
nodes had their own goes on answering under it for devices that have no other,
until none has come for 30 days or you say --network-ca off. With --network-ca on
it stays, or is offered, for devices that move between nodes.`,
		Example:     "  outrider page\n  outrider page --ca-for 15m\n  outrider page --network-ca off",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitConflict),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.page(cmd.Context(), caFor, networkCA)
		},
	}
	c.Flags().StringVar(&caFor, "ca-for", "", "hand the CA out for this long, at most 24h; 0 ends it")
	c.Flags().StringVar(&networkCA, "network-ca", "", "on or off: answer under the CA that all nodes of the network share, too")
	return c
}

func (a *app) page(ctx context.Context, caFor, networkCA string) error {
	var info wire.Page
	show := func() { a.showPage(info) }
	if caFor != "" && networkCA != "" {
		return usageError("--ca-for and --network-ca are two commands: one after the other")
	}
	switch networkCA {
	case "":
	case "on", "off":
		on := networkCA == "on"
		return a.do(ctx, http.MethodPost, "/v1/page/network-ca", wire.UseNetworkCA{On: &on}, &info, show)
	default:
		return usageError("--network-ca %q: on or off", shorten(networkCA))
	}
	if caFor == "" {
		return a.do(ctx, http.MethodGet, "/v1/page", nil, &info, show)
	}
	d := time.Duration(0)
	if caFor != "0" {
		var err error
		if d, err = parseSpan(caFor, time.Second, 24*time.Hour); err != nil {
			return usageError("--ca-for %q: %v; 0 ends it", shorten(caFor), err)
		}
	}
	seconds := int64(d / time.Second)
	return a.do(ctx, http.MethodPost, "/v1/page/ca", wire.OpenCA{ForS: &seconds}, &info, show)
}

func (a *app) showPage(p wire.Page) {
	for _, u := range p.URLs {
		a.printf("page         %s\n", clean(u))
	}
	a.showAuthority("CA", p.CA)
	to := ""
	for _, u := range p.URLs {
		if strings.HasPrefix(u, "https:") {
			to = u
			break
		}
	}
	for i, u := range p.CA.URLs {
		a.printf("hands it out %s until %s\n", clean(u), when(p.CA.Until.Time))
		if i == 0 {
			to = u
		}
	}
	if len(p.Uncovered) > 0 {
		a.printf("not covered  %s: browsers warn there. If this is no address of the internet, add it to\n             page.allowed_hosts and start the node again; then devices install the CA again\n", clean(strings.Join(p.Uncovered, ", ")))
	}
	if n := p.NetworkCA; n != nil {
		a.printf("\n")
		for _, u := range n.URLs {
			a.printf("page         %s\n", clean(u))
		}
		a.showAuthority("network's CA", n.Authority)
		a.printf("             All nodes of the network share it, and each can pose as this page.\n")
		if n.Ends {
			a.printf("             It is for devices that have no other yet, and ends when none has come for\n             30 days, or now: outrider page --network-ca off\n")
		}
		a.printf("\n")
	}
	if to == "" {
		where := "is off"
		if len(p.URLs) > 0 {
			where = "is for this machine only"
		}
		a.printf("The page %s. For phones and laptops write this into outrider.toml and\nstart the node again:\n\n[page]\nlisten = [\"127.0.0.1\", \"0.0.0.0\"]\n", where)
		return
	}
	a.showQR(to + "#") // QR codes of ours part at the #
}

// showAuthority prints a CA with its fingerprints in the forms that devices show.
func (a *app) showAuthority(what string, ca wire.Authority) {
	a.printf("%-12s %s\n", what, clean(ca.Name))
	pairs := strings.Split(ca.SHA256, ":")
	for len(pairs) > 8 {
		a.printf("SHA-256      %s\n", clean(strings.Join(pairs[:8], ":")))
		pairs = pairs[8:]
	}
	a.printf("SHA-256      %s\n", clean(strings.Join(pairs, ":")))
	if ca.SHA1 != "" {
		a.printf("Windows      %s\n", clean(ca.SHA1)) // "Thumbprint" there
	}
}
