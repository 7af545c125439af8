package fleetcmd

import (
	"encoding/csv"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

var usageTables = []string{"users", "active", "days", "versions"}

func nodeUsageCmd(a *cli.App) *cobra.Command {
	var table string
	c := &cobra.Command{
		Use: "usage", Short: "Show usage statistics",
		Long: `Usage shows registered and active users, versions, and the messages, files and
calls of each UTC day. It counts this node, and the nodes that have reported
with the setting log.usage=report. It sends nothing.`,
		Example: "  outrider node usage\n  outrider node usage --csv days", Args: cobra.NoArgs, Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if table != "" && (a.JSON || !slices.Contains(usageTables, table)) {
				return cli.UsageError("--csv takes users, active, days or versions, and no --json")
			}
			var u wire.Usage
			return a.Do(cmd.Context(), http.MethodGet, "/v1/usage", nil, &u, func() {
				if table != "" {
					a.WriteErr = csv.NewWriter(a.Out).WriteAll(usageTable(u, table))
					return
				}
				for _, name := range usageTables {
					rows := usageTable(u, name)
					a.Table(rows[0], rows[1:])
					a.Printf("\n")
				}
				a.Printf("activity is counted on %d of %d nodes\n", u.Counted, u.Nodes)
			})
		},
	}
	c.Flags().StringVar(&table, "csv", "", "print one table as CSV: users, active, days or versions")
	return c
}

func usageTable(u wire.Usage, name string) (rows [][]string) {
	add := func(cells ...any) {
		var row []string
		for _, cell := range cells { // other nodes wrote some of them, and a spreadsheet would run a formula
			row = append(row, strings.TrimLeft(cli.Clean(fmt.Sprint(cell)), "=+-@ "))
		}
		rows = append(rows, row)
	}
	switch name {
	case "users":
		add("REGISTERED", "PENDING", "DEVICES")
		add(u.Registered, u.Pending, u.Devices)
	case "active":
		add("ACTIVE BY", "NAME", "TODAY", "7 DAYS", "30 DAYS")
		for _, r := range u.Active {
			add(r.By, r.Name, r.Day, r.Week, r.Month)
		}
	case "days":
		add("DATE", "REGISTERED", "ACTIVE", "MESSAGES", "FILES", "CALLS")
		for _, d := range u.Days {
			add(d.Date, d.Registered, d.Active, d.Messages, d.Files, d.Calls)
		}
	case "versions":
		add("VERSION", "NODES")
		for _, v := range slices.Sorted(maps.Keys(u.Versions)) {
			add(v, u.Versions[v])
		}
	}
	return rows
}

func nodeActivityCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "activity", Short: "Show this node's event log",
		Long: `Activity prints this node's event log. The settings log.events and log.user_ids
choose what it holds. It is off by default and never holds contents.`,
		Example: "  outrider node activity", Args: cobra.NoArgs, Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var log wire.EventLog
			return a.Do(cmd.Context(), http.MethodGet, "/v1/event-log", nil, &log, func() {
				a.Printf("log.events is %s\n", cli.Clean(log.Level))
				for _, e := range log.Events {
					line := cli.When(e.At.Time) + "  " + e.Action
					for _, f := range [][2]string{{"error", e.Error}, {"user", e.User}, {"address", e.Address}, {"client", e.Client}, {"platform", e.Platform}, {"to", strings.Join(e.Recipients, ",")}} {
						if f[1] != "" {
							line += " " + f[0] + "=" + f[1]
						}
					}
					a.Printf("%s\n", cli.Clean(line))
				}
			})
		},
	}
}
