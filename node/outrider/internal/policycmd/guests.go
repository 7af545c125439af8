package policycmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/policy"
	"outrider/offline/typed"
)

// blockedGuests is the security group to which blocked guests are added.
const blockedGuests = "blocked-guests"

func policyGuestsCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "guests",
		Short: "List, block and unblock guests",
		Long: `Guests lists the guests known to this node and which are blocked. A blocked
guest cannot message or call anyone. Blocking uses the security group
` + blockedGuests + `,
whose policy has --guests off and is sent over the mesh like any other.`,
		Example:     "  outrider policy guests\n  outrider policy guests block visitor",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, _, err := provision.NetworkPeople(cmd.Context(), a)
			if err != nil {
				return err
			}
			all.People = slices.DeleteFunc(all.People, func(p wire.Listed) bool { return !p.Guest })
			if a.JSON {
				return a.Emit(all)
			}
			var rows [][]string
			for _, p := range all.People {
				rows = append(rows, []string{p.Name, cli.ShortID(p.UserID), p.State, map[bool]string{true: "blocked"}[slices.Contains(p.Groups, blockedGuests)]})
			}
			a.TableOr("no guests are known to this node", []string{"NAME", "ID", "STATE", ""}, rows)
			return a.WriteErr
		},
	}
	c.AddCommand(
		guestCommand(a, "block", "Block a guest's messages and calls",
			"Block sends a policy that stops the guest's messages and calls. What they send\nmeanwhile is withheld. To remove a guest permanently: outrider revoke user.",
			func(q *wire.NewConfig, id string) {
				q.Add, q.Settings = []string{id}, map[string]string{"guests": policy.Off}
			}),
		guestCommand(a, "unblock", "Unblock a guest",
			"Unblock sends a policy that lets the guest write again. Withheld messages appear.",
			func(q *wire.NewConfig, id string) { q.Remove = []string{id} }))
	return c
}

// guestCommand returns a command that issues a new policy for blockedGuests. The command calls
// editRequest with the request and the guest's user ID.
func guestCommand(a *cli.App, name, short, long string, editRequest func(q *wire.NewConfig, id string)) *cobra.Command {
	f := policyFlags{isNew: true}
	c := &cobra.Command{
		Use: name + " GUEST", Short: short, Long: long,
		Example:     "  outrider policy guests " + name + " visitor",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			all, _, err := provision.NetworkPeople(cmd.Context(), a)
			if err != nil {
				return err
			}
			found := slices.DeleteFunc(all.People, func(p wire.Listed) bool {
				return !p.Guest || p.UserID != args[0] && !typed.SameName(p.Name, args[0])
			})
			if len(found) != 1 {
				return &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: fmt.Sprintf("%d guests are called %q here; give the name or id of one", len(found), cli.Shorten(args[0])), Next: "outrider policy guests --json"}
			}
			q := wire.NewConfig{Group: blockedGuests, Push: true}
			editRequest(&q, found[0].UserID)
			return policyIssue(cmd.Context(), a, q, f)
		},
	}
	signFlags(c, &f)
	return c
}
