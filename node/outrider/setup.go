package main

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"rsc.io/qr"

	"outrider/node/outrider/internal/setup"
)

func setupCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitConflict, exitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return setupError(serveSetup(cmd.Context(), a, false))
		},
	}
	c.AddCommand(setupCodeCmd(a), setupDriveCmd(a))
	return c
}

func setupDevice(a *app) (setup.Device, error) {
	dir, err := a.dir()
	if err == nil {
		err = asOwner(dir)
	}
	return setup.Device{Dir: dir}, err
}

func serveSetup(ctx context.Context, a *app, loopback bool) error {
	d, err := setupDevice(a)
	if err != nil {
		return err
	}
	c, _, err := loadFile(a, "")
	if err != nil {
		return err
	}
	if a.json {
		c.Log.Format = "json"
	}
	return d.Serve(ctx, logger(a.err, c.Log), loopback, func() {
		switch l, err := d.Label(ctx); {
		case err != nil: // set up meanwhile
		case a.json:
			_ = a.emit(map[string]any{"setup": l.URLs}) // a lost line is kept in a.werr
		case onScreen(a):
			showLabel(a, l)
		default: // a log must not hold the code
			a.printf("waiting for setup at %s\nthe device code is shown by: %s\n", strings.Join(l.URLs, " "), a.inDir("outrider setup code"))
		}
	})
}

// upAfterSetup is up --setup.
func upAfterSetup(ctx context.Context, a *app) error {
	if err := serveSetup(ctx, a, true); ctx.Err() != nil || err != nil && !errors.Is(err, setup.ErrDone) {
		return setupError(err)
	}
	return runNode(ctx, a, "")
}

func showLabel(a *app, l setup.Label) {
	a.printf("This Outrider node is not set up yet. Open one of these in a browser:\n  %s\nDevice code: %s\nCA fingerprint (SHA-256):\n  %s\n  %s\n",
		strings.Join(l.URLs, "\n  "), l.Code, l.Fingerprint[:47], l.Fingerprint[48:])
	showTextQR(a, l.Link)
}

// showTextQR draws a short text as a QR code, on a terminal only.
func showTextQR(a *app, text string) {
	if code, err := qr.Encode(text, qr.M); err == nil && text != "" && onScreen(a) {
		a.printf("%s\n", drawQR(code.Size, code.Black))
	}
}

func setupCodeCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitMissing, exitConflict, exitSetup),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var code []byte
			if from != "" { // before root becomes the directory's owner
				if code, err = a.password(cmd.Context(), from, "Device code"); err != nil {
					return err
				}
			}
			d, err := setupDevice(a)
			if err == nil && from != "" {
				err = d.SetCode(string(code))
			}
			if err != nil {
				return setupError(err)
			}
			switch l, err := d.Label(cmd.Context()); {
			case err != nil:
				return setupError(err)
			case a.json:
				return a.emit(l)
			case label:
				return l.WriteHTML(a.out)
			default:
				showLabel(a, l)
				return a.werr
			}
		},
	}
	c.Flags().BoolVar(&label, "label", false, "write a label with a QR code, as HTML for printing")
	c.Flags().StringVar(&from, "set", "", "replace the code with the 12 letters or digits in this file; - is standard input")
	return c
}

func setupDriveCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := setupDevice(a)
			if err != nil {
				return setupError(err)
			}
			r, err := d.FromDrive(cmd.Context(), args[0])
			if err != nil {
				return setupError(err)
			}
			if a.json {
				return a.emit(r)
			}
			a.printf("node %s is set up\n", short(r.Node))
			a.next("%s", startCommand(d.Dir))
			return a.werr
		},
	}
}
