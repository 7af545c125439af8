package usercmd

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

func userTeamCmd(a *cli.App) *cobra.Command {
	var q wire.NewTeam
	var ttl, file string
	c := &cobra.Command{
		Use:   "team NAME",
		Short: "Create one join link for several users",
		Long: `Team creates one join link and password for up to 100 users. With --uses they
are named NAME-1, NAME-2 and so on; --names sets other names. Each runs
"outrider join --file FILE --as NAME" and becomes a separate user who can be
revoked individually. This works offline.

Anyone with the link and password can claim any of the names. A name claimed
twice appears in "outrider admit list". The link is too long for a QR code:
share it as a file, or print invitations with "outrider user invite".`,
		Example:     "  outrider user team convoy --uses 12\n  outrider user team medics --names anna,bo,cy --ttl 48h",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			span, err := cli.ParseSpan(ttl, api.MinLinkTTL, api.MaxLinkTTL)
			if err != nil {
				return cli.UsageError("--ttl %q: %v", cli.Shorten(ttl), err)
			}
			var in wire.AdminCall
			if err := a.AdminPassword(cmd.Context(), &in, file); err != nil {
				return err
			}
			q.Name = args[0]
			q.TTLS = int64(span / time.Second)
			q.AdminPassword = in.AdminPassword
			var out wire.TeamLink
			return a.Do(cmd.Context(), http.MethodPost, "/v1/network/teams", q, &out, func() {
				a.Printf("link for %s, to be used on their machines with: outrider join --file FILE --as NAME\n\n%s\n\n", cli.Plural(len(out.Names), "person", "people"), cli.Clean(out.Link))
				a.Printf("password   %s\nexpires    %s\n", cli.Clean(out.Password), cli.When(out.Expires.Time))
				a.Printf("addresses  %s\nnames      %s\n", cli.Clean(strings.Join(out.Addrs, " ")), cli.Clean(strings.Join(out.Names, ", ")))
			})
		},
	}
	fl := c.Flags()
	fl.IntVar(&q.Uses, "uses", 0, "number of users")
	fl.StringSliceVar(&q.Names, "names", nil, "their names, instead of --uses")
	fl.StringVar(&ttl, "ttl", "7d", "how long the join link is valid, 1m to 30d")
	fl.BoolVar(&q.Guest, "guest", false, "add guests, who expire after --ttl (at most 7 days)")
	fl.StringSliceVar(&q.Addrs, "address", nil, "address of this node to put into the link, best first; at most 3 (default: the node's own)")
	noOperateFlag(c, &q.NoOperate)
	c.MarkFlagsOneRequired("uses", "names")
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

// ownLink returns the binary join link of one user, given a binary link (frame). A team link
// contains one link for each of several names, and ownLink returns the one for userName. Any
// other link is returned unchanged.
func ownLink(ctx context.Context, frame, password []byte, userName string) ([]byte, error) {
	if userName == "" && !deeplink.MayBeTeam(frame) {
		return frame, nil
	}
	f, err := deeplink.Open(ctx, frame, password)
	if err != nil {
		return nil, provision.Explain(err)
	}
	seats, err := f.Seats()
	if errors.Is(err, deeplink.ErrNoTeam) && userName == "" {
		return frame, nil
	}
	if err != nil {
		return nil, cli.UsageError("--as: %s", api.Sentence(err))
	}
	var names []string
	for _, s := range seats {
		if typed.SameName(s.Name, userName) {
			return s.Frame, nil
		}
		names = append(names, s.Name)
	}
	return nil, cli.UsageError("this link is for a team: give the name that you were told with --as; it has %s", strings.Join(names, ", "))
}
