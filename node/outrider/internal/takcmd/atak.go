// Package takcmd implements "outrider atak" ([ATAKCmd]), which turns the node's TAK bridge on
// and off and enrols ATAK, WinTAK and iTAK clients.
package takcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// packageBytesMax is the largest accepted connection package, in bytes. A typical one has 8 kB.
const packageBytesMax = 1 << 20

// ATAKCmd returns "outrider atak" with all its subcommands.
func ATAKCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "atak",
		Short: "Connect ATAK, WinTAK and iTAK to this node",
		Long: `Atak enrols, lists and withdraws the TAK clients of this node's users. First
turn the TAK bridge on, in the web app or with:

  outrider atak on

A client's positions, chats, groups and data packages are then sent as its
user's end-to-end encrypted messages, and the client shows what the user
receives.`,
		Example: "  outrider atak enroll alice --to alice.zip\n  outrider atak list",
	}
	c.AddCommand(atakOnCmd(a), atakOffCmd(a), atakEnrollCmd(a), atakInviteCmd(a), atakGatewayCmd(a), atakListCmd(a), a.WithDryRun(dryWithdraw, atakWithdrawCmd(a)), atakServeCmd(a))
	c.AddCommand(atakConnectCmd(a), atakServerCmd(a), atakDisconnectCmd(a))
	return c
}

// atakEnrolment holds the flags of "atak enroll" and "atak invite". outFile is the value of
// --to or --trust, and layout is the kind of client (--for).
type atakEnrolment struct{ outFile, address, layout, passwordFile string }

func (e *atakEnrolment) flags(c *cobra.Command) {
	c.Flags().StringVar(&e.address, "address", "", "IPv4 address or host name at which the client reaches this node (default its Wi-Fi, or a network without other nodes)")
	c.Flags().StringVar(&e.layout, "for", "", "atak (also WinTAK; the default), itak, or pem for programs")
	cli.PasswordFlag(c, &e.passwordFile, "password-file", "the user's password")
}

func atakEnrollCmd(a *cli.App) *cobra.Command {
	var e atakEnrolment
	c := &cobra.Command{
		Use:   "enroll NAME",
		Short: "Create a connection package for a user's TAK client",
		Long: `Enroll creates a connection package: a zip file that a TAK client imports
offline. It contains a certificate and key, the bridge's CA and the address to
connect to. NAME is a user of this node, whose password is needed once.

Anyone with the package can connect as that user, and the user's keys are
unlocked while they are connected. Treat it like a password: delete it after the
import, and withdraw it if the device is lost.`,
		Example:     "  outrider atak enroll alice --to alice.zip\n  outrider atak enroll alice --address 192.168.7.1 --to /media/usb/alice.zip",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return atakEnroll(cmd.Context(), a, args[0], e)
		},
	}
	c.Flags().StringVar(&e.outFile, "to", "", "write the package to this file (default outrider-NAME.zip here)")
	e.flags(c)
	return c
}

// atakEnroll writes a connection package for the named user to a new file, which it removes on
// failure.
func atakEnroll(ctx context.Context, a *cli.App, name string, e atakEnrolment) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	if !cli.Running(ctx, c.Dir) { // before asking for a password
		return c.TransportError(ctx, fs.ErrNotExist)
	}
	if e.outFile == "" {
		e.outFile = "outrider-" + filepath.Base(filepath.Clean("/"+name)) + ".zip"
	}
	f, err := os.OpenFile(e.outFile, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) // fail before a certificate is issued
	if errors.Is(err, fs.ErrExist) {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "exists", Message: e.outFile + " already exists and was not touched", Hint: "choose another file with --to"}
	}
	if err != nil {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "no_file", Message: "write package: " + err.Error()}
	}
	header, err := writeATAKPackage(ctx, a, c, f, name, e)
	if err = errors.Join(err, f.Close()); err != nil {
		if rerr := os.Remove(e.outFile); rerr != nil {
			err = errors.Join(err, rerr)
		}
		var known *cli.Failure
		if errors.As(err, &known) {
			return known
		}
		return err
	}
	id := header.Get("X-Outrider-Client")
	host := header.Get("X-Outrider-Host")
	others := strings.Fields(header.Get("X-Outrider-Other-Hosts"))
	if a.JSON {
		return a.Emit(map[string]string{"id": id, "file": e.outFile, "address": host, "other_addresses": strings.Join(others, " ")})
	}
	how := cmp.Or(map[string]string{"itak": "Import it in iTAK as a server package", "pem": "Unpack it for the program"}[e.layout], "Import it in ATAK (Import Manager, Local SD)")
	a.Printf("%s is %s's client %s. %s, then delete it.\n", cli.Clean(e.outFile), cli.Clean(name), cli.Clean(id[:min(8, len(id))]), how)
	if host != "" { // older nodes do not send it
		a.Printf("The client connects to %s.\n", cli.Clean(host))
	}
	printOtherHosts(a, others)
	return a.WriteErr
}

func printOtherHosts(a *cli.App, others []string) {
	if len(others) > 0 {
		a.Printf("This node also has %s; choose one with --address.\n", cli.Clean(strings.Join(others, ", ")))
	}
}

// writeATAKPackage asks the node for a connection package, writes it to f and syncs it. It
// returns the response's header.
func writeATAKPackage(ctx context.Context, a *cli.App, c *cli.Client, f *os.File, name string, e atakEnrolment) (http.Header, error) {
	password, err := a.Password(ctx, e.passwordFile, "Password of "+name)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(wire.NewTAKClient{Name: name, Password: string(password), Host: e.address, Layout: e.layout})
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	resp, err := c.Request(ctx, http.MethodPost, "/v1/atak/clients", "application/json", bytes.NewReader(body), int64(len(body)))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	pkg, err := io.ReadAll(io.LimitReader(resp.Body, packageBytesMax+1))
	if err != nil || len(pkg) > packageBytesMax {
		return nil, &cli.Failure{Exit: cli.ExitFailed, Code: "bad_answer", Message: "the node's response was cut off or is too long"}
	}
	_, err = f.Write(pkg)
	return resp.Header, errors.Join(err, f.Sync())
}

func atakListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "List the certificates of TAK clients",
		Long:        "List shows every certificate that was issued and not withdrawn, with its user.",
		Example:     "  outrider atak list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.TAKClients
			return a.Do(cmd.Context(), http.MethodGet, "/v1/atak/clients", nil, &out, func() {
				rows := [][]string{}
				for _, c := range out.Clients {
					name := c.Name
					if name == "" {
						name = c.User
					}
					if c.Gateway {
						name += " (gateway)"
					}
					rows = append(rows, []string{c.ID, name, cli.When(c.Since.Time)})
				}
				a.TableOr("no TAK client was enrolled", []string{"ID", "USER", "SINCE"}, rows)
			})
		},
	}
}

func atakWithdrawCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "withdraw ID",
		Short: "Revoke a TAK client's certificate",
		Long: `Withdraw invalidates a certificate and closes its user's TAK connections. The
user's other clients reconnect automatically.`,
		Example:     "  outrider atak withdraw 4f0c3a5be2d19477a0c86e1f52b3d990",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			if id, err := hex.DecodeString(args[0]); err != nil || len(id) == 0 {
				return cli.UsageError("%q is not a TAK client id; see outrider atak list", cli.Shorten(args[0]))
			}
			return a.Do(cmd.Context(), http.MethodDelete, "/v1/atak/clients/"+args[0], nil, nil, func() {
				a.Printf("withdrawn\n")
			})
		},
	}
}

// dryWithdraw describes, for --dry-run, the certificate that would be withdrawn.
func dryWithdraw(ctx context.Context, a *cli.App, args []string) (items []string, err error) {
	all, err := cli.LookUp[wire.TAKClients](ctx, a, "/v1/atak/clients")
	for _, c := range all.Clients {
		if strings.EqualFold(c.ID, args[0]) {
			items = append(items, fmt.Sprintf("the TAK certificate of %s from %s", c.Name, c.Since.Format(time.DateOnly)))
		}
	}
	return items, err
}
