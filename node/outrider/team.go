package main

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

func userTeamCmd(a *app) *cobra.Command {
	var q wire.NewTeam
	var ttl, file string
	c := &cobra.Command{
		Use:   "team NAME",
		Short: "One link for several people, with a ticket for each",
		Long: `Team makes one join link and one password for up to 100 people. With --uses they
are called NAME-1, NAME-2 and so on; --names gives other names. Each of them runs
"outrider join --file FILE --as NAME" and is a user of their own, who can be revoked
alone. Nobody has to be in reach for it.

Whoever has link and password can take any of the names. A name that is taken twice
shows in "outrider admit list". The link is too long for a QR code: hand it on as a
file, or print a sheet for each with "outrider user invite".`,
		Example:     "  outrider user team convoy --uses 12\n  outrider user team medics --names anna,bo,cy --ttl 48h",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			span, err := parseSpan(ttl, api.MinLinkTTL, api.MaxLinkTTL)
			if err != nil {
				return usageError("--ttl %q: %v", shorten(ttl), err)
			}
			var in wire.AdminCall
			if err := a.adminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			q.Name, q.TTLS, q.AdminPassword = args[0], int64(span/time.Second), in.AdminPassword
			var out wire.TeamLink
			return a.do(cmd.Context(), http.MethodPost, "/v1/network/teams", q, &out, func() {
				a.printf("link for %s, to be used on their machines with: outrider join --file FILE --as NAME\n\n%s\n\n", plural(len(out.Names), "person", "people"), clean(out.Link))
				a.printf("password   %s\nexpires    %s\n", clean(out.Password), when(out.Expires.Time))
				a.printf("addresses  %s\nnames      %s\n", clean(strings.Join(out.Addrs, " ")), clean(strings.Join(out.Names, ", ")))
			})
		},
	}
	fl := c.Flags()
	fl.IntVar(&q.Uses, "uses", 0, "how many people the link is for")
	fl.StringSliceVar(&q.Names, "names", nil, "what they are called, in place of --uses")
	fl.StringVar(&ttl, "ttl", "7d", "how long the link can be used, 1m to 30d")
	fl.BoolVar(&q.Guest, "guest", false, "guests: they end on the day set by --ttl, after 7 days at most")
	fl.StringSliceVar(&q.Addrs, "address", nil, "address of this node to put into the link, best first; at most 3 (default: the node's own)")
	c.MarkFlagsOneRequired("uses", "names")
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

// ownLink returns the frame that is one person's: a seat of a team's link, or the link
// itself.
func ownLink(ctx context.Context, frame, password []byte, as string) ([]byte, error) {
	if as == "" && !deeplink.MayBeTeam(frame) {
		return frame, nil
	}
	f, err := deeplink.Open(ctx, frame, password)
	if err != nil {
		return nil, setupError(err)
	}
	seats, err := f.Seats()
	if errors.Is(err, deeplink.ErrNoTeam) && as == "" {
		return frame, nil
	}
	if err != nil {
		return nil, usageError("--as: %s", api.Sentence(err))
	}
	var names []string
	for _, s := range seats {
		if typed.SameName(s.Name, as) {
			return s.Frame, nil
		}
		names = append(names, s.Name)
	}
	return nil, usageError("this link is for a team: give the name that you were told with --as; it has %s", strings.Join(names, ", "))
}
