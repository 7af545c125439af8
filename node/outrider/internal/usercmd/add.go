package usercmd

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

// userAddFlags are the flags of user add.
type userAddFlags struct {
	here, guest, noQR, again bool
	noOperate                bool
	ttl                      string
	addrs                    []string
	adminFile, passwordFile  string
}

func userAddCmd(a *cli.App) *cobra.Command {
	var f userAddFlags
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user to the network",
		Long: `Add issues a user's join link and needs the admin password. It prints the link
(as a QR code too on a terminal of 105 columns), its password, its expiry and
the addresses in it: up to 3 of this machine's, or those from --address. Send
the link and the password separately, because anyone with both can join. With
--address 127.0.0.1 the link works only for a second node on this machine.

Names are unique, ignoring case. An unused link reserves its name.

With --here the user is created on this node, and you set their password.

With --again the link gives an existing user new keys, after a lost password,
node or link. Everyone sees that the key has changed. To use it on their current
node, run "outrider user code NAME --link FILE".`,
		Example:     "  outrider user add bravo\n  outrider user add bravo --ttl 48h --address 192.168.7.1\n  outrider user add alice --here",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return addUser(cmd.Context(), a, args[0], f)
		},
	}
	fl := c.Flags()
	fl.BoolVar(&f.again, "again", false, "issue a new join link, with new keys, for an existing user")
	fl.BoolVar(&f.here, "here", false, "create the user on this node, without a join link")
	fl.StringVar(&f.ttl, "ttl", "7d", "how long the join link is valid, 1m to 30d")
	fl.BoolVar(&f.guest, "guest", false, "add a guest, who expires after --ttl (at most 7 days)")
	noOperateFlag(c, &f.noOperate)
	fl.BoolVar(&f.noQR, "no-qr", false, "do not draw the link as a QR code (none is drawn unless the output is a terminal)")
	fl.StringSliceVar(&f.addrs, "address", nil, "address of this node to put into the link, best first; at most 3 (default: the node's own)")
	cli.PasswordFlag(c, &f.adminFile, "admin-password-file", "the admin password")
	cli.PasswordFlag(c, &f.passwordFile, "password-file", "the user's new password (with --here)")
	return c
}

func noOperateFlag(c *cobra.Command, value *bool) {
	c.Flags().BoolVar(value, "no-operate", false, "do not let the user operate the node that is set up with the link")
}

func addUser(ctx context.Context, a *cli.App, name string, f userAddFlags) error {
	u := wire.NewUser{Name: name, Here: f.here, Again: f.again, Addrs: f.addrs, NoOperate: f.noOperate}
	if f.guest {
		u.Roles = []string{"guest"}
	}
	ttl, err := cli.ParseSpan(f.ttl, api.MinLinkTTL, api.MaxLinkTTL)
	switch {
	case err != nil:
		return cli.UsageError("--ttl %q: %v", cli.Shorten(f.ttl), err)
	case len(f.addrs) > 3:
		return cli.UsageError("--address: at most 3 fit into a link, %d were given", len(f.addrs))
	case f.here && f.again:
		return cli.UsageError("--again makes a link; for a user on this node: outrider user code %s", cli.OneWord(cli.Shorten(name)))
	case !f.here && f.passwordFile != "":
		return cli.UsageError("--password-file needs --here; the node generates a join link's password")
	}
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if !cli.Running(ctx, dir) {
		err = provision.Node.CanInvite(dir)
	} else {
		err = provision.MustAdmin(ctx, a)
	}
	if err != nil {
		return err
	}
	admin, err := a.Password(ctx, f.adminFile, "Admin password")
	if err != nil {
		return err
	}
	u.AdminPassword = string(admin)
	if f.here {
		p, err := a.NewPassword(ctx, f.passwordFile, "New password for "+name)
		if err != nil {
			return err
		}
		u.Password = string(p)
	} else {
		seconds := int64(ttl / time.Second)
		u.TTLS = &seconds
	}
	inv, next, err := issueUser(ctx, a, dir, u)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.Emit(inv)
	}
	showInvitation(a, inv, next, !f.noQR)
	return a.WriteErr
}

// upFirst begins a hint when no node runs yet.
func upFirst(dir string) string { return cli.StartCommand(dir) + ", then " }

// issueUser asks the running node, or opens the folder when none runs; next is
// what then has to be typed first.
func issueUser(ctx context.Context, a *cli.App, dir string, u wire.NewUser) (inv provision.Invitation, next string, err error) {
	if !cli.Running(ctx, dir) {
		inv, err = provision.Node.AddUser(ctx, dir, u)
		return inv, upFirst(dir), err
	}
	c, err := a.Client()
	if err != nil {
		return inv, "", err
	}
	var added wire.AddedUser
	if _, err = c.Call(ctx, http.MethodPost, "/v1/network/users", u, &added); err != nil {
		return inv, "", err
	}
	inv = provision.Invitation{User: added.UserID, Name: added.Name, Link: added.Link, Expires: added.Expires.Time, Addrs: added.Addrs, Operates: added.Operates}
	if added.Link != "" && added.PageLink != nil && added.Password != nil {
		inv.PageLink, inv.Password = *added.PageLink, *added.Password
	}
	return inv, "", nil
}

func showInvitation(a *cli.App, inv provision.Invitation, next string, qr bool) {
	if inv.Link == "" {
		a.Printf("user %s was added on this node\n", cli.Clean(inv.Name))
		a.Next("%soutrider login %s", next, cli.OneWord(cli.Clean(inv.Name)))
		return
	}
	a.Printf("link for %s, to be used on their machine with: outrider join\n\n%s\n\n", cli.Clean(inv.Name), cli.Clean(inv.Link))
	if qr {
		a.ShowQR(inv.Link)
	}
	a.Printf("password   %s\n", cli.Clean(inv.Password))
	a.Printf("expires    %s\n", cli.When(inv.Expires))
	a.Printf("addresses  %s\n", cli.Clean(strings.Join(inv.Addrs, " ")))
	if inv.Operates {
		a.Printf("operates   the node that is set up with it\n")
	}
	if onlyLoopback(inv.Addrs) {
		a.Printf("note: this link can be used on this machine only; --address names another address\n")
	}
	if next != "" {
		a.Next("%sthe other machine can join", next)
	}
}

// onlyLoopback reports whether a link with these addresses is of use on this
// machine only. The node chooses no such address by itself.
func onlyLoopback(addrs []string) bool {
	return len(addrs) > 0 && !slices.ContainsFunc(addrs, func(s string) bool {
		host, _, err := net.SplitHostPort(s)
		if err != nil {
			host = s
		}
		ip, err := netip.ParseAddr(host)
		return err != nil || !ip.Unmap().IsLoopback()
	})
}
