package usercmd

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/deeplink"
)

// joinFlags are the flags of join.
type joinFlags struct{ file, as, passwordFile, userPasswordFile string }

func JoinCmd(a *cli.App) *cobra.Command {
	var f joinFlags
	c := &cobra.Command{
		Use:   "join [LINK]",
		Short: "Join a network with a join link",
		Long: `Join adds this node, and the user named in a join link, to a network. It creates
the node if there is none.

Give the link as an argument, at the prompt, as - for standard input, or with
--file, which may be a picture (PNG or JPEG) of the QR code. The input may
contain other text, such as an email or the output of "outrider user add". The
link's password is read from that text, from --password-file or from a prompt.
You then set the user's own password.

Joining works offline. The node keeps trying the addresses in the link, and join
reports what may prevent a connection.`,
		Example:     "  outrider join\n  outrider join 'outrider://c/#...'\n  outrider join --file bravo.orc\n  outrider join --file photo.jpg\n  outrider join - --password-file link.pw --user-password-file bravo.pw < link.txt",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return join(cmd.Context(), a, args, f)
		},
	}
	fl := c.Flags()
	fl.StringVar(&f.file, "file", "", "read the link from this file, or from the QR code in this picture")
	fl.StringVar(&f.as, "as", "", "your name, if the link is for a team")
	cli.PasswordFlag(c, &f.passwordFile, "password-file", "the link's password")
	cli.PasswordFlag(c, &f.userPasswordFile, "user-password-file", "the user's new password")
	return c
}

func join(ctx context.Context, a *cli.App, args []string, f joinFlags) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	alone := f.passwordFile == "" && f.userPasswordFile != "-"
	link, err := a.ReadLink(ctx, args, f.file, alone)
	if err != nil {
		return err
	}
	linkPassword, err := a.LinkPassword(ctx, link, f.passwordFile, "Password of the link")
	if err != nil {
		return err
	}
	if link.Frame, err = ownLink(ctx, link.Frame, linkPassword, f.as); err != nil {
		return err
	}
	userPassword, err := a.NewPassword(ctx, f.userPasswordFile, "New password for the user on this node")
	if err != nil {
		return err
	}
	done, next, err := applyLink(ctx, a, dir, wire.Join{Link: deeplink.Link(link.Frame), Password: string(linkPassword), UserPassword: string(userPassword)})
	if err != nil {
		return err
	}
	if a.JSON {
		return a.Emit(done)
	}
	who := done.Name // known only if a neighbour has told it already
	if who == "" {
		who = done.User
	}
	a.Printf("%s is on this node, in network %s (%s)\n", cli.Clean(who), cli.Clean(done.Network.Name), cli.Clean(cli.ShortID(done.Network.ID)))
	if done.Hint != "" {
		for _, line := range strings.Split(done.Hint, "\n") {
			a.Printf("%s\n", cli.Clean(line))
		}
	}
	a.Next("%soutrider login %s", next, cli.OneWord(cli.Clean(who)))
	return a.WriteErr
}

// applyLink asks the running node, or opens the folder when none runs; next is
// what then has to be typed first.
func applyLink(ctx context.Context, a *cli.App, dir string, j wire.Join) (done provision.Joined, next string, err error) {
	if !cli.Running(ctx, dir) {
		done, err = provision.Node.Join(ctx, dir, j)
		var f *cli.Failure
		if errors.As(err, &f) && f.Code == cli.CodeNoNode {
			if _, err = provision.Node.Init(ctx, dir); err == nil {
				done, err = provision.Node.Join(ctx, dir, j)
			}
		}
		return done, upFirst(dir), err
	}
	c, err := a.Client()
	if err != nil {
		return done, "", err
	}
	var out wire.Joined
	if _, err = c.Call(ctx, http.MethodPost, "/v1/network/join", j, &out); err != nil {
		return done, "", err
	}
	return provision.Joined{Network: out.Network, User: out.UserID, Name: out.Name, Reached: out.Reached, Hint: out.Hint}, "", nil
}
