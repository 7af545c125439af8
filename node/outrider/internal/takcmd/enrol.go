package takcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"outrider/atak/relay"
	"outrider/atak/stream"
	"outrider/atak/tak"
	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// takPassword checks that the node is running, and then asks for a user's password.
func takPassword(ctx context.Context, a *cli.App, name, file string) (string, error) {
	c, err := a.Client()
	if err != nil {
		return "", err
	}
	if !cli.Running(ctx, c.Dir) {
		return "", c.TransportError(ctx, fs.ErrNotExist)
	}
	password, err := a.Password(ctx, file, "Password of "+name)
	return string(password), err
}

func atakInviteCmd(a *cli.App) *cobra.Command {
	var e atakEnrolment
	c := &cobra.Command{
		Use:   "invite NAME",
		Short: "Let a user's TAK client enrol with a one-time password",
		Long: `Invite creates a one-time password with which a TAK client requests its
certificate from this node. The client generates its own key. The password is
valid for 15 minutes, and port 8446 is open only during that time.

First import the trust package into the client; it contains no secret and is the
same for everyone. Then open the link, or type the name and password. Users can
also do this themselves in the web app, under More, Devices.`,
		Example:     "  outrider atak invite alice --trust trust.zip",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE:        func(cmd *cobra.Command, args []string) error { return atakInvite(cmd.Context(), a, args[0], e) },
	}
	c.Flags().StringVar(&e.outFile, "trust", "", "write the trust package to this new file")
	e.flags(c)
	return c
}

// atakInvite creates a one-time enrolment password for the named user, prints it with its link
// and QR code, and writes the trust package if one was requested.
func atakInvite(ctx context.Context, a *cli.App, name string, e atakEnrolment) error {
	if _, err := os.Lstat(e.outFile); err == nil {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "exists", Message: e.outFile + " already exists and was not touched", Hint: "choose another file with --trust"}
	}
	password, err := takPassword(ctx, a, name, e.passwordFile)
	if err != nil {
		return err
	}
	var inv wire.TAKInvitation
	err = a.Do(ctx, http.MethodPost, "/v1/atak/invitations", wire.NewTAKClient{Name: name, Password: password, Host: e.address, Layout: e.layout}, &inv, func() {
		link, code := inv.Link, inv.QR
		if e.layout == "itak" {
			link, code = inv.ITAK, inv.ITAKQR
		}
		if f, ok := a.Out.(*os.File); ok && term.IsTerminal(int(f.Fd())) && len(code) > 0 {
			a.Printf("%s\n", cli.DrawQR(len(code), func(x, y int) bool { return x < len(code[y]) && code[y][x] == '1' }))
		}
		a.Printf("%s\n\nserver    %s, enrolment on port %d\nname      %s\npassword  %s (once, for 15 minutes)\n", cli.Clean(link), cli.Clean(inv.Host), inv.Port, cli.Clean(inv.Name), cli.Clean(inv.Token))
		printOtherHosts(a, inv.OtherHosts)
	})
	if err != nil || e.outFile == "" {
		return err
	}
	if err := os.WriteFile(e.outFile, inv.Trust, 0o600); err != nil {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "no_file", Message: "write trust package: " + err.Error()}
	}
	return nil
}

func atakGatewayCmd(a *cli.App) *cobra.Command {
	var passwordFile string
	c := &cobra.Command{
		Use:   "gateway NAME",
		Short: "Choose the user for feeds, multicast and a TAK server",
		Long: `Gateway lets this node act as NAME, without a password, for the feeds in
atak.feeds. Their events are sent as that user's messages to the user's groups.
A node has one gateway user; withdraw it like any TAK client.

This user's keys stay unlocked, so anyone who captures the node can read the
user's messages. Create a dedicated user and add it only to the groups it
serves. See "outrider help feeds".`,
		Example:     "  outrider atak gateway tower",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := takPassword(cmd.Context(), a, args[0], passwordFile)
			if err != nil {
				return err
			}
			var made wire.TAKClient
			return a.Do(cmd.Context(), http.MethodPut, "/v1/atak/gateway", wire.NewTAKClient{Name: args[0], Password: password}, &made, func() {
				a.Printf("%s is this node's gateway. Anyone who captures the node can read %[1]s's messages.\n", cli.Clean(made.Name))
			})
		},
	}
	cli.PasswordFlag(c, &passwordFile, "password-file", "the user's password")
	return c
}

func atakServeCmd(a *cli.App) *cobra.Command {
	var (
		dev    bool
		listen string
	)
	c := &cobra.Command{
		Use:   "serve --dev",
		Short: "Run a standalone TAK bridge for load tests",
		Long: `Serve relays XML or protobuf events between TAK clients over plain TCP, using
the bridge's reader, queues and writer. It has no users, encryption, mesh or
storage, so it listens on loopback only. On exit it prints what it rejected or
dropped.`,
		Example:     "  outrider atak serve --dev",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !dev {
				return cli.UsageError("serve is for testing and needs --dev; a node's TAK bridge is turned on with the setting atak.enabled")
			}
			if at, err := netip.ParseAddrPort(listen); err != nil || !at.Addr().IsLoopback() {
				return cli.UsageError("%q is not a loopback address with a port; this server is unprotected", cli.Shorten(listen))
			}
			return atakServe(cmd.Context(), a, listen)
		},
	}
	c.Flags().BoolVar(&dev, "dev", false, "confirm running without users, encryption or mesh")
	c.Flags().StringVar(&listen, "listen", fmt.Sprint("127.0.0.1:", tak.PortPlain), "loopback address and port")
	return c
}

// atakServe runs a standalone relay for TAK clients until ctx ends, and then prints the events
// that it dropped.
func atakServe(ctx context.Context, a *cli.App, listen string) error {
	l, err := stream.Listen(listen)
	if err != nil {
		return &cli.Failure{Exit: cli.ExitFailed, Code: "listen", Message: err.Error(), Hint: "choose another port with --listen"}
	}
	r := relay.Relay{Version: "dev"}
	if a.JSON {
		err = a.Emit(map[string]string{"listen": l.Addr().String()})
	} else {
		a.Printf("listening on %s, plain TCP\n", l.Addr())
	}
	err = errors.Join(err, r.Serve(ctx, l))
	for _, lost := range r.Losses.All() {
		if a.JSON {
			err = errors.Join(err, a.Emit(wire.HealthLoss{Kind: string(lost.Kind), Reason: string(lost.Reason), Count: lost.Count}))
		} else {
			a.Printf("lost: %d %s (%s)\n", lost.Count, lost.Kind, lost.Reason)
		}
	}
	return errors.Join(err, a.WriteErr)
}
