package chatcmd

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

const medevacExample = `  outrider form send medevac location=48.137,11.575 "patients=1 urgent" "type=1 litter"`

// FormCmd returns "outrider form", which sends and lists reports.
func FormCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use: "form", Short: "Send, list and take reports: MEDEVAC, SALUTE, SITREP",
		Long: `A report is a filled-in form. It is a text message with a symbol on the map.
One that is urgent, or names who must act, is open until somebody takes it or
marks it as done. So is an SOS. "outrider message" shows and recalls a report.`,
		Example: "  outrider form fields\n" + medevacExample,
	}
	c.AddCommand(formFieldsCmd(a), formSendCmd(a), formListCmd(a), formTableCmd(a), formExportCmd(a))
	c.AddCommand(formStepCmds(a)...)
	return c
}

func formFieldsCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "fields", Short: "List the forms and their fields", Long: "Fields lists the built-in forms and those that a policy adds. N is a number.",
		Example: "  outrider form fields", Args: cobra.NoArgs, Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.ReportForms
			return a.Do(cmd.Context(), http.MethodGet, "/v1/reports/forms", nil, &out, func() {
				var rows [][]string
				for _, form := range out.Forms {
					for _, field := range form.Fields {
						rows = append(rows, []string{form.Name, field.Label, possibleAnswers(field)})
					}
				}
				a.Table([]string{"FORM", "FIELD", "ANSWER"}, rows)
			})
		},
	}
}

func possibleAnswers(field wire.ReportField) string {
	var names []string
	for _, o := range field.Options {
		names = append(names, o.Name)
	}
	switch field.Kind {
	case "choice":
		return strings.Join(names, " | ")
	case "choices":
		return strings.Join(names, ", ")
	case "counts":
		return "N " + strings.Join(names, ", N ")
	}
	return field.Kind
}

func formSendCmd(a *cli.App) *cobra.Command {
	var flags sendFlags
	var to, contact string
	var ask []string
	c := &cobra.Command{
		Use: "send FORM [FIELD=ANSWER]...", Short: "Send a report",
		Long: `Send fills in a form and sends it to everyone, unless --to names recipients.
Time and callsign are filled in, and so is the location if the node's GPS
receiver has a fix. "outrider form fields" lists the fields.`,
		Example: medevacExample + "\n  outrider form send sitrep --to group:Convoy status=green activity=holding",
		Args:    cobra.MinimumNArgs(1), Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			precedence, ttl, err := flags.parse()
			if err != nil {
				return err
			}
			in := wire.NewReport{Draft: draftTo(to, precedence, ttl), Form: args[0], Fields: map[string]string{}, Ask: ask, Contact: contact}
			if !cmd.Flags().Changed("to") {
				in.In = wire.Everybody
			}
			for _, arg := range args[1:] {
				label, answer, ok := strings.Cut(arg, "=")
				if !ok || in.Fields[label] != "" {
					return cli.UsageError(`give each field once, in quotes if it has spaces: "patients=1 urgent, 2 routine"`)
				}
				in.Fields[label] = answer
			}
			return postTo(cmd.Context(), a, "/v1/reports", flags, &in.Draft, &in)
		},
	}
	flags.add(c)
	c.Flags().Lookup("precedence").Usage = "routine, priority, immediate or flash (default: the form's)"
	c.Flags().StringVar(&to, "to", "", "who gets it: a person, group:TITLE or room:TITLE")
	c.Flags().StringVar(&contact, "contact", "", "the callsign of a person at a TAK server; --to names their gateway")
	c.Flags().StringArrayVar(&ask, "ask", nil, "a recipient who must act; repeatable (default: those of the policy)")
	return c
}

func formListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List sent and received reports", Long: "List shows up to 200 reports of all your conversations, the newest first.",
		Example: "  outrider form list", Args: cobra.NoArgs, Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Found
			return a.Do(cmd.Context(), http.MethodGet, "/v1/reports", nil, &out, func() {
				var rows [][]string
				for _, m := range out.Messages {
					rows = append(rows, []string{m.ID, cli.When(m.Sent.Time), m.Report.Form, m.From.Name, m.To.Name})
				}
				a.TableOr("no reports", []string{"ID", "SENT", "FORM", "FROM", "TO"}, rows)
			})
		},
	}
}
