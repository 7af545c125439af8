package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/typed"
)

func statusCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the node's status",
		Long: `Status shows this node's identity, current contacts, storage use, connection to
the core, warnings, and rejected connections per port. "outrider peers" lists
the rejected addresses.`,
		Example:     "  outrider status\n  outrider status --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.Status
			return a.do(cmd.Context(), http.MethodGet, "/v1/status", nil, &s, func() { showStatus(a, s) })
		},
	}
}

func showStatus(a *app, s wire.Status) {
	network := "none (outrider network create NAME, or outrider join)"
	if s.Network != nil {
		network = s.Network.Name + " " + short(s.Network.ID)
	}
	a.printf("node     %s\n", clean(strings.TrimSpace(s.Node+" "+s.Name)))
	a.printf("network  %s\n", clean(network))
	a.printf("contact  %s\n", clean(contactLine(s)))
	for _, c := range s.Channels {
		a.printf("channel  %s\n", strings.Join(radioLines(c), "\n         "))
	}
	a.printf("store    %s, %s of %s\n", plural(s.Store.Bundles, "bundle", "bundles"), bytesText(s.Store.Bytes), bytesText(s.Store.LimitBytes))
	a.printf("running  %s, version %s\n", time.Duration(s.UptimeS)*time.Second, clean(s.Version))
	if r := refusedText(s.Refused); r != "" {
		a.printf("refused  %s\n", clean(r))
	}
	for _, w := range s.Warnings {
		a.printf("warning  %s\n         %s\n", clean(w.Message), clean(w.Hint))
	}
	bearers := map[string]int{}
	for _, u := range s.Users {
		bearers[u.Name]++
	}
	for _, u := range s.Users {
		if bearers[u.Name] > 1 {
			u.Name += " " + u.ID // by which they log in
		}
		locked := "locked"
		if u.Unlocked {
			locked = "unlocked"
		}
		if u.Waiting > 0 {
			locked += ", " + plural(u.Waiting, "bundle waits", "bundles wait")
		}
		a.printf("user     %s, %s\n", clean(u.Name), locked)
	}
}

// refusedText says how many were turned away where, the most first.
func refusedText(at map[string]uint64) string {
	var out []string
	names := slices.Collect(maps.Keys(at))
	slices.SortFunc(names, func(x, y string) int { return cmp.Or(cmp.Compare(at[y], at[x]), cmp.Compare(x, y)) })
	for _, name := range names {
		if at[name] > 0 {
			out = append(out, fmt.Sprintf("%d at %s", at[name], name))
		}
	}
	return strings.Join(out, ", ")
}

// bannerText is the banner in words.
func bannerText(b wire.Banner) string {
	core := ""
	if !b.CoreLast.IsZero() {
		core = "; core last reached " + when(b.CoreLast.Time)
	}
	switch b.State {
	case "alone":
		return "alone, no node reachable" + core
	case "contact":
		return "in contact with " + plural(b.Contacts, "node", "nodes") + core
	case "core":
		return "core reachable, in contact with " + plural(b.Contacts, "node", "nodes")
	}
	return b.State
}

func peersCmd(a *app) *cobra.Command {
	var addresses bool
	c := &cobra.Command{
		Use:   "peers",
		Short: "List known peers and whether they are reachable",
		Long: `Peers lists every node known to this one, with its state and when it was last
heard:

  up          connected
  reachable   nearby; connects when there is something to send
  down        not reachable now
  blocked     blocked with "outrider node block"

It then lists the addresses rejected since the node started, for exceeding a
rate limit or failing authentication.`,
		Example:     "  outrider peers",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Peers
			return a.do(cmd.Context(), http.MethodGet, "/v1/peers", nil, &out, func() {
				rows := [][]string{}
				for _, p := range out.Peers {
					state := linkState(p.Up, p.Blocked)
					if state == "down" && p.InReach {
						state = "reachable"
					}
					row := []string{short(p.ID), p.Name, state, when(p.LastHeard.Time)}
					if addresses {
						row = append(row, strings.Join(p.Addrs, " "))
					}
					rows = append(rows, row)
				}
				head := []string{"NODE", "NAME", "STATE", "LAST HEARD"}
				if addresses {
					head = append(head, "ADDRESSES")
				}
				a.tableOr("no peers yet", head, rows)
				showOffenders(a, out.Refused)
			})
		},
	}
	c.Flags().BoolVar(&addresses, "addresses", false, "also show each peer's addresses")
	return c
}

// showOffenders lists who was turned away, if anybody was.
func showOffenders(a *app, os []wire.Offender) {
	if len(os) == 0 {
		return
	}
	rows := [][]string{}
	for _, o := range os {
		rows = append(rows, []string{o.Listener, o.Addr, fmt.Sprint(o.Refused), when(o.Last.Time)})
	}
	a.printf("\n")
	a.tableOr("", []string{"REJECTED AT", "ADDRESS", "TIMES", "LAST"}, rows)
}

func contactsCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "history",
		Short: "List this node's contacts of the last 24 hours",
		Long: `History lists this node's contacts with neighbours, newest first, with their
duration and the bytes sent and received. An interruption of under a minute does
not end a contact. The list covers 24 hours and survives restarts.`,
		Example:     "  outrider node history\n  outrider node history --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Contacts
			return a.do(cmd.Context(), http.MethodGet, "/v1/contacts", nil, &out, func() { showContacts(a, out.Contacts) })
		},
	}
}

func showContacts(a *app, cs []wire.Contact) {
	rows := [][]string{}
	for _, c := range cs {
		end, long := "now", time.Since(c.Start.Time)
		if !c.End.IsZero() {
			end, long = when(c.End.Time), c.End.Sub(c.Start.Time)
		}
		rows = append(rows, []string{short(c.Node), c.Name, when(c.Start.Time), end, long.Round(time.Second).String(), c.Class, bytesText(int64(c.TxBytes)), bytesText(int64(c.RxBytes))})
	}
	a.tableOr("no contact in the last 24 hours", []string{"NODE", "NAME", "FROM", "TO", "LASTED", "CLASS", "SENT", "RECEIVED"}, rows)
}

func linksCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "links",
		Short: "List this node's links and their traffic",
		Long: `Links lists the links to other nodes with their address, class and byte
counters.`,
		Example:     "  outrider node links",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Links
			return a.do(cmd.Context(), http.MethodGet, "/v1/links", nil, &out, func() {
				rows := [][]string{}
				for _, p := range out.Links {
					rows = append(rows, []string{short(p.Node), p.Name, linkState(p.Up, p.Blocked), p.Class, bytesText(int64(p.TxBytes)), bytesText(int64(p.RxBytes)), p.Addr})
				}
				a.tableOr("no link yet", []string{"NODE", "NAME", "STATE", "CLASS", "SENT", "RECEIVED", "ADDRESS"}, rows)
			})
		},
	}
}

func linkState(up, blocked bool) string {
	switch {
	case blocked:
		return "blocked"
	case up:
		return "up"
	}
	return "down"
}

// short is a node's identifier as logs have it.
func short(id string) string {
	if len(id) > 8 {
		return id[:8]
	}
	return id
}

// tableOr prints a table, or a sentence when it would be empty.
func (a *app) tableOr(none string, head []string, rows [][]string) {
	if len(rows) == 0 {
		a.printf("%s\n", none)
		return
	}
	a.table(head, rows)
}

func nodeBlockCmd(a *app) *cobra.Command {
	return linkStateCmd(a, "block", "down", "Block the link to a node", "Block stops this node from connecting to another node and from answering it.")
}

func nodeUnblockCmd(a *app) *cobra.Command {
	return linkStateCmd(a, "unblock", "up", "Allow the link to a node again", "Unblock lets this node connect to a blocked node again.")
}

func linkStateCmd(a *app, name, state, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:   name + " NODE",
		Short: short,
		Long: long + `
The change takes effect at once and survives restarts.

NODE is a name or id prefix from "outrider peers". While this node is stopped,
give the full id.`,
		Example:     "  outrider node " + name + " q5j2w6ay",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return setLink(cmd.Context(), a, args[0], state)
		},
	}
}

func setLink(ctx context.Context, a *app, word, up string) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	id, raw, err := changeLink(ctx, c, word, up)
	if err != nil {
		return err
	}
	return a.answer(raw, func() {
		a.printf("link to %s is %s\n", short(id), map[string]string{"up": "allowed", "down": "blocked"}[up])
	})
}

// changeLink asks the running node, or opens the folder when none runs: then
// there is nobody to ask for names.
func changeLink(ctx context.Context, c *client, word, up string) (id string, raw json.RawMessage, err error) {
	if word != "" && !running(ctx, c.dir) {
		node, perr := identity.ParseNodeID(word)
		if perr != nil {
			return "", nil, notRunning(c.dir, "while it is stopped, give the other node's full id")
		}
		return node.String(), nil, provision.SetLink(ctx, c.dir, node.String(), up == "up")
	}
	if id, err = findNode(ctx, c, word); err != nil {
		return "", nil, err
	}
	raw, err = c.call(ctx, http.MethodPost, "/v1/links/"+url.PathEscape(id)+"/"+up, nil, nil)
	return id, raw, err
}

// findNode turns an identifier, its beginning or a name into an identifier.
func findNode(ctx context.Context, c *client, word string) (string, error) {
	if id, err := identity.ParseNodeID(word); err == nil {
		return id.String(), nil
	}
	if word == "" {
		return "", usageError("give a node's name, id or id prefix")
	}
	var out wire.Peers
	if _, err := c.call(ctx, http.MethodGet, "/v1/peers", nil, &out); err != nil {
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
		return "", &failure{exit: exitMissing, code: "not_found", message: fmt.Sprintf("no node %q among the peers", shorten(word)),
			hint: "for a node that this one has never met, give the full id", next: "outrider peers"}
	}
	return "", &failure{exit: exitConflict, code: "ambiguous", message: fmt.Sprintf("%q matches %d nodes", shorten(word), len(hits)),
		hint: "give more characters of the id", next: "outrider peers"}
}

// decodeRaw decodes an answer that was kept as it came.
func decodeRaw(raw json.RawMessage, out any) error {
	if err := json.Unmarshal(raw, out); err != nil {
		return &failure{exit: exitFailed, code: "bad_answer", message: "the node's response is not the expected JSON"}
	}
	return nil
}
