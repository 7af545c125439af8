package chatcmd

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// reportFilter holds the flags that select rows of the table of reports.
type reportFilter struct {
	states, forms, words string
	hours                int
}

func (f *reportFilter) add(c *cobra.Command) {
	c.Flags().StringVar(&f.states, "state", "", "only these, with commas: open, taken, done, cancelled, expired, replaced, info")
	c.Flags().StringVar(&f.forms, "form", "", "only these forms, with commas, such as medevac,sos")
	c.Flags().StringVar(&f.words, "search", "", "only those with all these words in a name or an answer")
	c.Flags().IntVar(&f.hours, "hours", 0, "only those that arrived or changed in so many hours")
}

func (f *reportFilter) path(format string) string {
	q := url.Values{"state": {f.states}, "form": {f.forms}, "q": {f.words}, "format": {format}}
	if f.hours != 0 {
		q.Set("hours", strconv.Itoa(f.hours))
	}
	return "/v1/reports/table?" + q.Encode()
}

func formTableCmd(a *cli.App) *cobra.Command {
	var filter reportFilter
	c := &cobra.Command{
		Use: "table", Short: "Show which reports and emergencies are open, taken or done", Args: cobra.NoArgs,
		Long:    "Table lists up to 1000 reports and emergencies: first the open ones, then the\ntaken ones, and then the rest. It marks nothing as read.",
		Example: "  outrider form table --state open,taken --form medevac,sos", Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.ReportTable
			return a.Do(cmd.Context(), http.MethodGet, filter.path("json"), nil, &out, func() {
				var rows [][]string
				for _, r := range out.Reports {
					rows = append(rows, []string{r.ID, cli.When(r.Sent.Time), r.Form, r.From.Label(), reportState(r), cli.Shorten(r.Location), cli.Shorten(r.Summary)})
				}
				a.TableOr("no reports", []string{"ID", "SENT", "FORM", "FROM", "STATE", "LOCATION", "WHAT"}, rows)
				if out.More > 0 {
					a.Printf("and %d more\n", out.More)
				}
			})
		},
	}
	filter.add(c)
	return c
}

func formExportCmd(a *cli.App) *cobra.Command {
	var filter reportFilter
	var output string
	var force bool
	c := &cobra.Command{
		Use: "export", Short: "Write the table of reports as CSV", Args: cobra.NoArgs,
		Long:    "Export writes reports and emergencies with their answers and steps, for a\nspreadsheet. The export is unencrypted and does not expire.",
		Example: "  outrider form export --form medevac --output medevac.csv", Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.JSON && output == "-" {
				return cli.UsageError("CSV is not JSON: add --output, or use \"outrider form table --json\"")
			}
			return downloadExport(cmd.Context(), a, filter.path("csv"), output, force)
		},
	}
	filter.add(c)
	c.Flags().StringVarP(&output, "output", "o", "-", "the file to write; - is standard output")
	c.Flags().BoolVar(&force, "force", false, "replace an existing file")
	return c
}

func formStepCmds(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		formStepCmd(a, "take", "taken", "Take a report or an emergency", "Take tells all its recipients that you act on it, so that it asks nobody else."),
		formStepCmd(a, "done", "done", "Mark a report or an emergency as done", "Done tells all its recipients that nothing is left to do. Any of them can reopen it."),
		formStepCmd(a, "reopen", "reopened", "Reopen a report or an emergency", "Reopen takes it from those who have taken it, and alerts its recipients again."),
		formStepCmd(a, "cancel", "cancelled", "Cancel your own report or emergency", "Cancel tells all its recipients that you no longer need them to act."),
	}
}

func formStepCmd(a *cli.App, verb, step, short, long string) *cobra.Command {
	return &cobra.Command{
		Use: verb + " ID", Short: short, Long: long + "\n\"outrider form table\" shows the ID.", Args: cobra.ExactArgs(1),
		Example:     "  outrider form " + verb + " " + exampleMessageID,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			var row wire.ReportRow
			return a.Do(cmd.Context(), http.MethodPost, "/v1/reports/"+url.PathEscape(args[0])+"/steps", wire.NewReportStep{Step: step}, &row, func() {
				a.Printf("%s from %s: %s\n", row.Form, row.From.Label(), reportState(row))
			})
		},
	}
}

// reportState returns words such as "taken by Ann, Ben".
func reportState(r wire.ReportRow) string {
	names := func(before string, people []wire.Person) string {
		var labels []string
		for _, p := range people {
			labels = append(labels, p.Label())
		}
		if labels == nil {
			return ""
		}
		return before + strings.Join(labels, ", ")
	}
	state := r.State + names(" by ", r.Takers) + names(" by ", r.EndedBy)
	switch r.State {
	case "open":
		state = "OPEN" + names(" for ", r.Asked)
	case "expired":
		state = "EXPIRED unanswered"
	}
	if n := len(r.Steps); n > 0 && r.Steps[n-1].Pending {
		state += " (not delivered yet)"
	}
	return state
}
