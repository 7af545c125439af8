package nodecmd

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"
	"rsc.io/qr"

	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/backupcmd"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
	"outrider/node/outrider/internal/setup"
)

func SetupCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "setup",
		Short: "Set up a new node from a phone or a USB drive",
		Long: `Setup serves a page on which a phone creates a network, joins one or restores a
backup. The page asks for the device code. The command exits when the node is
set up, and never changes an existing node.

The Debian package runs it until there is a node. Elsewhere, use
"outrider up --setup", which then starts the node. See "outrider help start".`,
		Example:     "  outrider setup\n  outrider setup code\n  outrider setup drive /media/usb",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return provision.Explain(serveSetup(cmd.Context(), a, false))
		},
	}
	c.AddCommand(setupCodeCmd(a), setupDriveCmd(a))
	return c
}

func setupDevice(a *cli.App) (setup.Device, error) {
	dir, err := a.Dir()
	if err == nil {
		err = datadir.AsOwner(dir)
	}
	return setup.Device{Dir: layout.Root(dir)}, err
}

func serveSetup(ctx context.Context, a *cli.App, loopback bool) error {
	defer datadir.KeepFromSwap(slog.New(slog.NewTextHandler(a.Err, nil)))()
	d, err := setupDevice(a)
	if err != nil {
		return err
	}
	c, _, err := datadir.LoadSettingsFile(a, "")
	if err != nil {
		return err
	}
	if a.JSON {
		c.Log.Format = "json"
	}
	helper := hosthelper.Socket(a.Env(hosthelper.SocketVariable))
	return d.Serve(ctx, logger(a.Err, c.Log), helper, loopback, func() {
		switch l, err := d.Label(ctx); {
		case err != nil: // set up meanwhile
		case a.JSON:
			_ = a.Emit(map[string]any{"setup": l.URLs}) // a lost line is kept in a.WriteErr
		case cli.OnScreen(a):
			showLabel(a, l)
		default: // a log must not hold the code
			a.Printf("waiting for setup at %s\nthe device code is shown by: %s\n", strings.Join(l.URLs, " "), a.InDir("outrider setup code"))
		}
	})
}

// upAfterSetup is up --setup.
func upAfterSetup(ctx context.Context, a *cli.App) error {
	if err := serveSetup(ctx, a, true); ctx.Err() != nil || err != nil && !errors.Is(err, setup.ErrDone) {
		return provision.Explain(err)
	}
	return runNode(ctx, a, "")
}

func showLabel(a *cli.App, l setup.Label) {
	a.Printf("This Outrider node is not set up yet. Open one of these in a browser:\n  %s\nDevice code: %s\nCA fingerprint (SHA-256):\n  %s\n  %s\n",
		strings.Join(l.URLs, "\n  "), l.Code, l.Fingerprint[:47], l.Fingerprint[48:])
	showTextQR(a, l.Link)
}

// showTextQR draws a short text as a QR code, on a terminal only.
func showTextQR(a *cli.App, text string) {
	if code, err := qr.Encode(text, qr.M); err == nil && text != "" && cli.OnScreen(a) {
		a.Printf("%s\n", cli.DrawQR(code.Size, code.Black))
	}
}

func setupCodeCmd(a *cli.App) *cobra.Command {
	var from string
	var label bool
	c := &cobra.Command{
		Use:   "code",
		Short: "Show the device code of a new node",
		Long: `Code prints the device code, the setup page's addresses and the fingerprint of
its CA. Anyone who has the code and can reach the node can set it up. The code
is erased after setup.`,
		Example:     "  outrider setup code\n  outrider setup code --label > label.html\n  outrider setup code --set code.txt",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var code []byte
			if from != "" { // before root becomes the directory's owner
				if code, err = a.Password(cmd.Context(), from, "Device code"); err != nil {
					return err
				}
			}
			d, err := setupDevice(a)
			if err == nil && from != "" {
				err = d.SetCode(string(code))
			}
			if err != nil {
				return provision.Explain(err)
			}
			switch l, err := d.Label(cmd.Context()); {
			case err != nil:
				return provision.Explain(err)
			case a.JSON:
				return a.Emit(l)
			case label:
				return l.WriteHTML(a.Out)
			default:
				showLabel(a, l)
				return a.WriteErr
			}
		},
	}
	c.Flags().BoolVar(&label, "label", false, "write a label with a QR code, as HTML for printing")
	c.Flags().StringVar(&from, "set", "", "replace the code with the 12 letters or digits in this file; - is standard input")
	return c
}

func setupDriveCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "drive DIR",
		Short: "Set up a new node from a prepared USB drive",
		Long: `Drive takes one file from the folder outrider-setup of the drive mounted at DIR,
and creates a network, joins one or restores a backup as it says. It writes the
outcome beside the file, and erases the file after success.

The Debian package does this when a drive is plugged into a new node. See
"outrider help unattended" for the file's format.`,
		Example:     "  outrider setup drive /media/usb",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitSetup, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := setupDevice(a)
			if err != nil {
				return provision.Explain(err)
			}
			r, err := d.FromDrive(cmd.Context(), args[0])
			if err != nil {
				return provision.Explain(err)
			}
			if a.JSON {
				_ = a.Emit(r) // a lost line is kept in a.WriteErr
				return backupcmd.Incomplete(a, r.Damage)
			}
			a.Printf("node %s is set up\n", cli.ShortID(r.Node))
			backupcmd.PrintDamage(a, r.Damage)
			a.Next("%s", cli.StartCommand(d.Dir))
			return backupcmd.Incomplete(a, r.Damage)
		},
	}
}
