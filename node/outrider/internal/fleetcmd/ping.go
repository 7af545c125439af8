package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func PingCmd(a *cli.App) *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "ping NODE",
		Short: "Test the connection to a neighbour",
		Long: `Ping opens a new encrypted connection to a neighbour, verifies its key and sends
one request. The time includes the handshake, so it covers several round trips.
Without a reply the exit code is 1.

A ping is not relayed: a node that does not reply may still receive messages
through other nodes. NODE is a name or id prefix from "outrider peers".`,
		Example:     "  outrider ping bravo\n  outrider ping q5j2 --timeout 2m",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout <= 0 {
				return cli.UsageError("--timeout must be positive")
			}
			return ping(cmd.Context(), a, args[0], timeout)
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait for the reply")
	return c
}

func ping(ctx context.Context, a *cli.App, word string, timeout time.Duration) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	id, unknown := findNode(ctx, c, word)
	if f, ok := errors.AsType[*cli.Failure](unknown); unknown != nil && (!ok || f.Exit != cli.ExitMissing) {
		return unknown
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var p wire.Ping
	raw, err := c.Call(ctx, http.MethodPost, "/v1/peers/"+cmp.Or(id, url.PathEscape(word))+"/ping", nil, &p)
	id = cmp.Or(id, p.Node)
	if unknown != nil && err == nil && !a.JSON {
		_, _ = fmt.Fprintf(a.Err, "note: no peer is called %s; this is the node that the user joined with, or else that of the admin who added the user\n", cli.Clean(word))
	}
	label := cmp.Or(cli.ShortID(id), word)
	if p.Name != label {
		label = strings.TrimSpace(p.Name + " " + label)
	}
	switch {
	case unknown != nil && err != nil && ctx.Err() == nil: // it names no user either
		return unknown
	case err != nil && !errors.Is(ctx.Err(), context.DeadlineExceeded):
		return err
	case p.Blocked:
		return &cli.Failure{Exit: cli.ExitRefused, Code: "blocked", Message: "the link to " + label + " is blocked", Next: "outrider node unblock " + id}
	case !p.Reached:
		return &cli.Failure{Exit: cli.ExitFailed, Code: "unreachable", Message: "no reply from " + label,
			Hint: "it may be stopped, out of range or behind a firewall; messages for it are stored and forwarded", Next: "outrider peers --addresses"}
	}
	return a.Answer(raw, func() { a.Printf("reply from %s in %.1f ms\n", cli.Clean(label), float64(p.TimeUS)/1000) })
}
