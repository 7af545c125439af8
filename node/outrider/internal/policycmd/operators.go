package policycmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

const operatorsPath = "/v1/network/operators"

// OperatorCmd returns "node operator" with its subcommands.
func OperatorCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "operator",
		Short: "Choose who may operate nodes from a phone",
		Long: `List the people who have the web app's screen "This node". Whoever sets up a node
with a full admin's invitation operates that node. A full admin can name others,
which changes none of their security groups or rules.`,
		Example:     "  outrider node operator list\n  outrider node operator add bravo",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return listOperators(cmd.Context(), a) },
	}
	give := func(operates string) func([]string) wire.OperatorChange {
		return func(names []string) wire.OperatorChange { return wire.OperatorChange{Names: names, Operates: operates} }
	}
	c.AddCommand(
		cli.DefaultAction(c, "list", "List the node operators"),
		operatorChangeCmd(a, give(wire.OperatesAny), &cobra.Command{
			Use: "add NAME...", Short: "Let people operate any node", Args: cobra.MinimumNArgs(1),
			Long:    "Add lets people operate every node on which they have an account.",
			Example: "  outrider node operator add bravo charlie",
		}),
		operatorChangeCmd(a, give(wire.OperatesNone), &cobra.Command{
			Use: "remove NAME...", Short: "Let people operate no node", Args: cobra.MinimumNArgs(1),
			Long:    "Remove takes the right from people, whatever their invitations or security\ngroups grant, now or later. It takes effect on each node when it arrives there.",
			Example: "  outrider node operator remove bravo",
		}),
		operatorChangeCmd(a, give(wire.OperatesInvited), &cobra.Command{
			Use: "reset NAME...", Short: "Let people operate only the node that they set up", Args: cobra.MinimumNArgs(1),
			Long:    "Reset undoes add or remove: people keep what their invitation granted.",
			Example: "  outrider node operator reset bravo",
		}),
		operatorChangeCmd(a, conversion, &cobra.Command{
			Use: "convert [GROUP]", Short: "Replace the security group of operators with the list", Args: cobra.MaximumNArgs(1),
			Long: `Convert adds the operators of a security group to the list, and withdraws the
group. They then follow their other groups, or "default". It first shows whose
rules will change. GROUP is node-operators unless you name another.

Update the nodes first: those of release 4 know only the group.`,
			Example: "  outrider node operator convert --dry-run\n  outrider node operator convert",
		}))
	return c
}

func conversion(args []string) wire.OperatorChange {
	return wire.OperatorChange{Convert: cmp.Or(strings.Join(args, ""), "node-operators")}
}

// operatorChangeCmd completes a command that previews and signs the change that its arguments describe.
func operatorChangeCmd(a *cli.App, request func(args []string) wire.OperatorChange, c *cobra.Command) *cobra.Command {
	var f policyFlags
	c.Annotations = cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return changeOperators(cmd.Context(), a, request(args), f)
	}
	signFlags(c, &f)
	return c
}

func changeOperators(ctx context.Context, a *cli.App, q wire.OperatorChange, f policyFlags) error {
	c, done, err := provision.PolicyClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	var out wire.ChangedOperators
	q.DryRun = true
	raw, err := c.Call(ctx, http.MethodPost, operatorsPath, q, &out)
	if err != nil {
		return err
	}
	var preview string
	for _, line := range out.Changes {
		preview += cli.Clean(line) + "\n"
	}
	if f.dryRun {
		return a.Answer(raw, func() { a.Printf("%snothing was changed\n", preview) })
	}
	if !a.JSON {
		fmt.Fprint(a.Err, preview)
	}
	password, err := a.Password(ctx, f.adminFile, "Admin password")
	if err != nil {
		return err
	}
	q.DryRun, q.AdminPassword = false, string(password)
	raw, err = c.Call(ctx, http.MethodPost, operatorsPath, q, &out)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() { a.Printf("the change is sent to every node over the mesh\n") })
}

func listOperators(ctx context.Context, a *cli.App) error {
	c, done, err := provision.PolicyClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	var all wire.Operators
	raw, err := c.Call(ctx, http.MethodGet, operatorsPath, nil, &all)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		var rows [][]string
		for _, o := range all.Operators {
			rows = append(rows, []string{o.Name, operatedText(o)})
		}
		a.TableOr("nobody operates a node from the web app", []string{"NAME", "OPERATES"}, rows)
		if all.Convertible != "" {
			a.Printf("note: members of the group %s miss the rules of the group default\n", cli.Clean(all.Convertible))
			a.Next("outrider node operator convert --dry-run")
		}
	})
}

func operatedText(o wire.Operator) string {
	switch {
	case o.Operates == wire.OperatesNone:
		return "no node"
	case len(o.Groups) > 0:
		return "any node, in group " + strings.Join(o.Groups, ", ")
	case o.Operates == wire.OperatesAny:
		return "any node"
	}
	var nodes []string
	for _, n := range o.Nodes {
		text := "node " + n.Name
		if !n.Reported {
			text += " (unconfirmed)"
		}
		nodes = append(nodes, text)
	}
	return strings.Join(nodes, ", ")
}
