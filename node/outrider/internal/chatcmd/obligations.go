package chatcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// ObligationCmd returns "outrider obligation".
func ObligationCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use: "obligation", Short: "List and settle emergencies, orders and urgent messages",
		Long: `An obligation is an active emergency, an open report that asks you, an order
that you have not acknowledged, or your own FLASH or IMMEDIATE message that a
recipient has not confirmed. Settle a report with "outrider form take", and an
order with "outrider message acknowledge".`,
		Example: "  outrider obligation list",
	}
	c.AddCommand(obligationListCmd(a), obligationAnswerCmd(a), obligationDismissCmd(a))
	return c
}

func obligationListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List open obligations", Args: cobra.NoArgs,
		Long:    "List shows the most pressing first, and then the emergencies that ended in the\nlast 10 minutes. It marks nothing as read.",
		Example: "  outrider obligation list --json", Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error { return printObligations(cmd.Context(), a) },
	}
}

func obligationAnswerCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "answer ID [TEXT]...", Short: "Answer an emergency", Args: cobra.MinimumNArgs(1),
		Long:        "Answer tells the sender of an emergency that you are on your way. With TEXT, it\nsends that message instead. It then lists the open obligations.",
		Example:     "  outrider obligation answer " + exampleMessageID,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			answer := wire.NewEmergencyAnswer{Answer: "coming"}
			if len(args) > 1 {
				answer = wire.NewEmergencyAnswer{Answer: "message", Text: strings.Join(args[1:], " ")}
			}
			return actOnObligation(cmd.Context(), a, args[0], "answer", answer)
		},
	}
}

func obligationDismissCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "dismiss ID", Short: "Stop waiting for a confirmation", Args: cobra.ExactArgs(1),
		Long:        "Dismiss takes your own urgent message off the list, and lists the rest. The\nmessage is still delivered.",
		Example:     "  outrider obligation dismiss " + exampleMessageID,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return actOnObligation(cmd.Context(), a, args[0], "dismiss", nil)
		},
	}
}

func actOnObligation(ctx context.Context, a *cli.App, id, action string, body any) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	if _, err := c.Call(ctx, http.MethodPost, "/v1/obligations/"+url.PathEscape(id)+"/"+action, body, nil); err != nil {
		return err
	}
	return printObligations(ctx, a)
}

func printObligations(ctx context.Context, a *cli.App) error {
	var out wire.Obligations
	return a.Do(ctx, http.MethodGet, "/v1/obligations", nil, &out, func() {
		var rows [][]string
		for _, o := range slices.Concat(out.Obligations, out.Expired, out.Ended) {
			rows = append(rows, []string{o.ID, o.Kind, o.From.Label(), obligationSubject(o), obligationState(o)})
		}
		a.TableOr("no open obligations", []string{"ID", "KIND", "FROM", "WHAT", "STATE"}, rows)
		if out.More > 0 {
			a.Printf("and %d more\n", out.More)
		}
	})
}

func obligationSubject(o wire.Obligation) string {
	switch {
	case o.Emergency != nil:
		return o.Emergency.Label
	case o.Report != nil:
		return cli.Shorten(strings.TrimSuffix(o.Report.Form+", "+o.Report.Summary, ", "))
	case o.Message == nil:
		return "emergency"
	case o.Message.BurnS > 0:
		return "(erased after reading)"
	}
	return gist(*o.Message)
}

func obligationState(o wire.Obligation) string {
	var parts []string
	if o.Overdue {
		parts = append(parts, "OVERDUE")
	}
	if o.Report != nil {
		parts = append(parts, reportState(*o.Report))
	}
	for _, m := range o.Missing {
		parts = append(parts, fmt.Sprintf("%s: %s", m.Label(), strings.ReplaceAll(m.Reason, "_", " ")))
	}
	for _, answer := range o.Answers {
		part := answer.Label() + ": " + answer.Answer
		if answer.Pending {
			part += " (not delivered yet)"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}
