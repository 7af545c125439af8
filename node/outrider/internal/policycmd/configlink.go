package policycmd

import (
	"cmp"
	"context"
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/deeplink"
)

// openConfigLink has the running node read or apply a link from the admin page.
func openConfigLink(ctx context.Context, a *cli.App, frame []byte, action string) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	var v wire.OpenedLink
	raw, err := cli.NewClient(dir).Call(ctx, http.MethodPost, "/v1/config-links/"+action, wire.GivenConfig{Link: deeplink.Link(frame)}, &v)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		a.Printf("%s: %s\nsigned by %s (%s), expires %s\n", cli.Clean(v.Kind), cli.Clean(v.Name), cli.Clean(cmp.Or(v.Signer, "an admin")), cli.Clean(v.SignerKey), cli.When(v.Expires.Time))
		for _, c := range v.Changes {
			field := c.Field
			if c.Group != "" {
				field += " in group " + c.Group
			}
			a.Printf("  %s: %s -> %s\n", cli.Clean(field), cli.Clean(cmp.Or(c.From, "-")), cli.Clean(cmp.Or(c.To, "-")))
		}
		if v.Known {
			a.Printf("this node has it already\n")
		} else if action == "apply" {
			a.Printf("applied; it now spreads through the mesh\n")
		}
	})
}
