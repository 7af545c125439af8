package nodecmd

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func StatusCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the node's status",
		Long: `Status shows this node's identity, current contacts, storage use, connection to
the core, warnings, and rejected connections per port. "outrider peers" lists
the rejected addresses.`,
		Example:     "  outrider status\n  outrider status --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s wire.Status
			return a.Do(cmd.Context(), http.MethodGet, "/v1/status", nil, &s, func() { showStatus(a, s) })
		},
	}
}

func showStatus(a *cli.App, s wire.Status) {
	network := "none (outrider network create NAME, or outrider join)"
	if s.Network != nil {
		network = s.Network.Name + " " + cli.ShortID(s.Network.ID)
	}
	a.Printf("node     %s\n", cli.Clean(strings.TrimSpace(s.Node+" "+s.Name)))
	a.Printf("network  %s\n", cli.Clean(network))
	a.Printf("contact  %s\n", cli.Clean(contactLine(s)))
	if s.Gateway != nil && s.Gateway.ServiceFails {
		a.Printf("core     answers, but its disk or its service fails; messages wait (outrider doctor)\n")
	}
	for _, c := range s.Channels {
		a.Printf("channel  %s\n", strings.Join(radioLines(c), "\n         "))
	}
	for _, r := range s.Radios {
		a.Printf("radio    %s: %s, %s, airtime %s an hour\n         waiting: %s\n", cli.Clean(r.Name), cli.Clean(r.State), cli.Plural(r.Neighbours, "node", "nodes"), r.AirtimeText(), cli.Clean(r.WaitingText()))
	}
	for _, one := range s.Silences {
		a.Printf("silent   %s\n", cli.SilenceText(one))
	}
	a.Printf("store    %s, %s of %s\n", cli.Plural(s.Store.Bundles, "bundle", "bundles"), cli.BytesText(s.Store.Bytes), cli.BytesText(s.Store.LimitBytes))
	a.Printf("running  %s, version %s\n", time.Duration(s.UptimeS)*time.Second, cli.Clean(s.Version))
	if r := refusedText(s.Refused); r != "" {
		a.Printf("refused  %s\n", cli.Clean(r))
	}
	for _, w := range s.Warnings {
		label := "warning"
		if w.Note {
			label = "note"
		}
		a.Printf("%-8s %s\n         %s\n", label, cli.Clean(w.Message), cli.Clean(w.Hint))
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
			locked += ", " + cli.Plural(u.Waiting, "bundle waits", "bundles wait")
		}
		a.Printf("user     %s, %s\n", cli.Clean(u.Name), locked)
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

func PeersCmd(a *cli.App) *cobra.Command {
	var addresses bool
	c := &cobra.Command{
		Use:   "peers",
		Short: "List known peers and whether they are reachable",
		Long: `Peers lists every node known to this one, with its state and when it was last
heard:

  up          connected; a packet radio that hears it is named
  reachable   nearby; connects when there is something to send
  down        not reachable now
  blocked     blocked with "outrider node block"

It then lists the addresses rejected since the node started, for exceeding a
rate limit or failing authentication.`,
		Example:     "  outrider peers",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Peers
			return a.Do(cmd.Context(), http.MethodGet, "/v1/peers", nil, &out, func() {
				rows := [][]string{}
				for _, p := range out.Peers {
					state := cli.LinkState(p.Up, p.Blocked)
					if state == "down" && p.InReach {
						state = "reachable"
					}
					if p.Radio != "" {
						state += " (" + p.Radio + ")"
					}
					row := []string{cli.ShortID(p.ID), p.Name, state, cli.When(p.LastHeard.Time)}
					if addresses {
						row = append(row, strings.Join(p.Addrs, " "))
					}
					rows = append(rows, row)
				}
				head := []string{"NODE", "NAME", "STATE", "LAST HEARD"}
				if addresses {
					head = append(head, "ADDRESSES")
				}
				a.TableOr("no peers yet", head, rows)
				showOffenders(a, out.Refused)
			})
		},
	}
	c.Flags().BoolVar(&addresses, "addresses", false, "also show each peer's addresses")
	return c
}

// showOffenders lists who was turned away, if anybody was.
func showOffenders(a *cli.App, os []wire.Offender) {
	if len(os) == 0 {
		return
	}
	rows := [][]string{}
	for _, o := range os {
		rows = append(rows, []string{o.Listener, o.Addr, fmt.Sprint(o.Refused), cli.When(o.Last.Time)})
	}
	a.Printf("\n")
	a.TableOr("", []string{"REJECTED AT", "ADDRESS", "TIMES", "LAST"}, rows)
}
