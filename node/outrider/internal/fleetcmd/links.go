package fleetcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/typed"
)

func ContactsCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "history",
		Short: "List this node's contacts of the last 24 hours",
		Long: `History lists this node's contacts with neighbours, newest first, with their
duration and the bytes sent and received. An interruption of under a minute does
not end a contact. The list covers 24 hours and survives restarts.`,
		Example:     "  outrider node history\n  outrider node history --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Contacts
			return a.Do(cmd.Context(), http.MethodGet, "/v1/contacts", nil, &out, func() { showContacts(a, out.Contacts) })
		},
	}
}

func showContacts(a *cli.App, cs []wire.Contact) {
	rows := [][]string{}
	for _, c := range cs {
		end, long := "now", time.Since(c.Start.Time)
		if !c.End.IsZero() {
			end, long = cli.When(c.End.Time), c.End.Sub(c.Start.Time)
		}
		rows = append(rows, []string{cli.ShortID(c.Node), c.Name, cli.When(c.Start.Time), end, long.Round(time.Second).String(), c.Class, cli.BytesText(int64(c.TxBytes)), cli.BytesText(int64(c.RxBytes))})
	}
	a.TableOr("no contact in the last 24 hours", []string{"NODE", "NAME", "FROM", "TO", "LASTED", "CLASS", "SENT", "RECEIVED"}, rows)
}

func LinksCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "links",
		Short: "List this node's links and their traffic",
		Long: `Links lists the links to other nodes with their address, class and byte
counters. The class comes from probes or the profile. The rate is what
this node's traffic has achieved, once it has filled the link.`,
		Example:     "  outrider node links",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Links
			return a.Do(cmd.Context(), http.MethodGet, "/v1/links", nil, &out, func() {
				rows := [][]string{}
				for _, p := range out.Links {
					rows = append(rows, []string{cli.ShortID(p.Node), p.Name, cli.LinkState(p.Up, p.Blocked), p.Class, cli.BytesText(int64(p.TxBytes)), cli.BytesText(int64(p.RxBytes)), p.Addr, linkRate(p)})
				}
				a.TableOr("no link yet", []string{"NODE", "NAME", "STATE", "CLASS", "SENT", "RECEIVED", "ADDRESS", "RATE"}, rows)
			})
		},
	}
}

func linkRate(l wire.Link) string {
	if l.RateBps == 0 {
		return "-"
	}
	return wire.Channel{RateBps: l.RateBps}.RateText()
}

func NodeBlockCmd(a *cli.App) *cobra.Command {
	return linkStateCmd(a, "block", "down", "Block the link to a node", "Block stops this node from connecting to another node and from answering it.")
}

func NodeUnblockCmd(a *cli.App) *cobra.Command {
	return linkStateCmd(a, "unblock", "up", "Allow the link to a node again", "Unblock lets this node connect to a blocked node again.")
}

func linkStateCmd(a *cli.App, name, state, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:   name + " NODE",
		Short: short,
		Long: long + `
The change takes effect at once and survives restarts.

NODE is a name or id prefix from "outrider peers". While this node is stopped,
give the full id.`,
		Example:     "  outrider node " + name + " q5j2w6ay",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return setLink(cmd.Context(), a, args[0], state)
		},
	}
}

func setLink(ctx context.Context, a *cli.App, word, up string) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	id, raw, err := changeLink(ctx, c, word, up)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		a.Printf("link to %s is %s\n", cli.ShortID(id), map[string]string{"up": "allowed", "down": "blocked"}[up])
	})
}

// changeLink asks the running node, or opens the folder when none runs: then
// there is nobody to ask for names.
func changeLink(ctx context.Context, c *cli.Client, word, up string) (id string, raw json.RawMessage, err error) {
	if word != "" && !cli.Running(ctx, c.Dir) {
		node, perr := identity.ParseNodeID(word)
		if perr != nil {
			return "", nil, cli.NotRunning(c.Dir, "while it is stopped, give the other node's full id")
		}
		return node.String(), nil, provision.Node.SetLink(ctx, c.Dir, node.String(), up == "up")
	}
	if id, err = findNode(ctx, c, word); err != nil {
		return "", nil, err
	}
	raw, err = c.Call(ctx, http.MethodPost, "/v1/links/"+url.PathEscape(id)+"/"+up, nil, nil)
	return id, raw, err
}

// findNode turns an identifier, its beginning or a name into an identifier.
func findNode(ctx context.Context, c *cli.Client, word string) (string, error) {
	if id, err := identity.ParseNodeID(word); err == nil {
		return id.String(), nil
	}
	if word == "" {
		return "", cli.UsageError("give a node's name, id or id prefix")
	}
	var out wire.Peers
	if _, err := c.Call(ctx, http.MethodGet, "/v1/peers", nil, &out); err != nil {
		return "", err
	}
	var hits []string
	for _, p := range out.Peers {
		if strings.HasPrefix(p.ID, strings.ToLower(word)) || typed.SameName(p.Name, word) {
			hits = append(hits, p.ID)
		}
	}
	switch len(hits) {
	case 1:
		return hits[0], nil
	case 0:
		return "", &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: fmt.Sprintf("no node %q among the peers", cli.Shorten(word)),
			Hint: "for a node that this one has never met, give the full id", Next: "outrider peers"}
	}
	return "", &cli.Failure{Exit: cli.ExitConflict, Code: "ambiguous", Message: fmt.Sprintf("%q matches %d nodes", cli.Shorten(word), len(hits)),
		Hint: "give more characters of the id", Next: "outrider peers"}
}
