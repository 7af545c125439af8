package takcmd

import (
	"cmp"
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

const (
	serverPath = "/v1/atak/server"
	// serverFilesMax is the most bytes of files that fit in one request.
	serverFilesMax = 180_000
)

// serverFlags holds the flags of "atak connect".
type serverFlags struct {
	wire.NewTAKServer
	passwordFile, p12PasswordFile, loginPasswordFile string
}

func atakConnectCmd(a *cli.App) *cobra.Command {
	var f serverFlags
	c := &cobra.Command{
		Use:   "connect NAME FILE...",
		Short: "Connect this node to a TAK server",
		Long: `Connect makes NAME this node's gateway user, and connects the node to a TAK
server. Give the server's connection package, or its trust store with either a
client certificate or --login. Create a dedicated user: anyone who captures the
node can read that user's messages.

Nobody appears at the server until an admin allows it for a security group:

  outrider policy set GROUP --tak-gateway NAME

See "outrider help headquarters".`,
		Example:     "  outrider atak connect tower unit.zip\n  outrider atak connect tower truststore-root.p12 unit.p12 --address 10.0.0.5",
		Args:        cobra.MinimumNArgs(2),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.read(cmd.Context(), a, args[0], args[1:]); err != nil {
				return err
			}
			var s wire.TAKServer
			return a.Do(cmd.Context(), http.MethodPost, serverPath, f.NewTAKServer, &s, func() {
				a.Printf("This node now connects to %s. Check it with: outrider atak server\n", cli.Clean(s.Address))
				a.Printf("server key  %s\n", cmp.Or(cli.Clean(s.Pin), "unknown: the server is unreachable now"))
				a.Printf("An admin lets a group use it with: outrider policy set GROUP --tak-gateway %q\n", cli.Clean(f.Name))
			})
		},
	}
	c.Flags().StringVar(&f.Address, "address", "", "the server's HOST or HOST:PORT (default from the package; port 8089)")
	c.Flags().Uint16Var(&f.FilesPort, "files-port", 8443, "the server's HTTPS port")
	c.Flags().Uint16Var(&f.EnrollPort, "enroll-port", 8446, "the server's port for --login")
	c.Flags().StringVar(&f.Login, "login", "", "an account at the server, to enrol for a certificate")
	c.Flags().StringVar(&f.Pin, "pin", "", "SHA-256 of the server's public key (default the first one seen)")
	c.Flags().StringVar(&f.Room, "room", "", "the room that exchanges broadcasts with the server (default everybody receives them, and none leave)")
	cli.PasswordFlag(c, &f.passwordFile, "password-file", "the user's password")
	cli.PasswordFlag(c, &f.p12PasswordFile, "p12-password-file", "the password of the .p12 files")
	cli.PasswordFlag(c, &f.loginPasswordFile, "login-password-file", "the password for --login")
	return c
}

// read completes the request with the files and the passwords.
func (f *serverFlags) read(ctx context.Context, a *cli.App, name string, paths []string) (err error) {
	for _, path := range paths {
		b, err := cli.ReadWhole(path, serverFilesMax)
		if err != nil {
			return err
		}
		f.Files = append(f.Files, b)
	}
	f.Name = name
	f.Password, err = takPassword(ctx, a, name, f.passwordFile)
	if err == nil && f.p12PasswordFile != "" {
		f.FilePassword, err = takPassword(ctx, a, "the .p12 files", f.p12PasswordFile)
	}
	if err == nil && f.Login != "" {
		f.LoginPassword, err = takPassword(ctx, a, f.Login+" at the server", f.loginPasswordFile)
	}
	return err
}

func atakServerCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "server",
		Short:       "Show the connection to a TAK server",
		Long:        "Server shows whether the TAK server is reachable, who is connected, and how many\nmessages wait.",
		Example:     "  outrider atak server",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.TAKServer
			return a.Do(cmd.Context(), http.MethodGet, serverPath, nil, &s, func() { printServer(a, s) })
		},
	}
}

func printServer(a *cli.App, s wire.TAKServer) {
	if s.Address == "" {
		a.Printf("%s\n", cmp.Or(cli.Clean(s.Fault), "this node has no TAK server; see outrider atak connect --help"))
		return
	}
	state := "not connected"
	if s.Connected {
		state = "connected"
	} else if s.Answers {
		state = "answers, but forwards nothing"
	}
	a.Printf("server    %s, %s\nkey       %s\nroom      %s\n", cli.Clean(s.Address), state, cmp.Or(cli.Clean(s.Pin), "unknown"), cmp.Or(cli.Clean(s.Room), "everybody"))
	a.Printf("users     %d of %d connected by this node\ncontacts  %d\nwaiting   %d\n", s.Online, s.Members, s.Contacts, s.Waiting)
	if s.Fault != "" {
		a.Printf("fault     %s\n", cli.Clean(s.Fault))
	}
}

func atakDisconnectCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "disconnect",
		Short:       "Disconnect this node from its TAK server",
		Long:        "Disconnect erases the node's certificate for the TAK server. Messages for the\nserver's people wait until the node is connected again, or they expire.\nActive emergencies stay on both sides, and are labelled UNCONFIRMED.",
		Example:     "  outrider atak disconnect",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.TAKServer
			return a.Do(cmd.Context(), http.MethodDelete, serverPath, nil, &s, func() { printServer(a, s) })
		},
	}
}
