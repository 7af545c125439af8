package main

import (
	"cmp"
	"context"
	"net/http"

	"outrider/node/api/wire"
	"outrider/offline/deeplink"
)

// openConfigLink has the running node read or apply a link from the admin page.
func openConfigLink(ctx context.Context, a *app, frame []byte, action string) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	var v wire.OpenedLink
	raw, err := newClient(dir).call(ctx, http.MethodPost, "/v1/config-links/"+action, wire.GivenConfig{Link: deeplink.Link(frame)}, &v)
	if err != nil {
		return err
	}
	return a.answer(raw, func() {
		a.printf("%s: %s\nsigned by %s (%s), expires %s\n", clean(v.Kind), clean(v.Name), clean(cmp.Or(v.Signer, "an admin")), clean(v.SignerKey), when(v.Expires.Time))
		for _, c := range v.Changes {
			a.printf("  %s: %s -> %s\n", clean(c.Field), clean(cmp.Or(c.From, "-")), clean(cmp.Or(c.To, "-")))
		}
		if v.Known {
			a.printf("this node has it already\n")
		} else if action == "apply" {
			a.printf("applied; it now spreads through the mesh\n")
		}
	})
}
