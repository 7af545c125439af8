package usercmd

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func userSuspendCmd(a *cli.App) *cobra.Command {
	return suspensionCmd(a, "suspend", "suspended", "Suspend users until they are resumed",
		`Suspend sends a signed command over the mesh. Each node that receives it logs
the users out, and refuses their passwords, tokens and TAK clients. Their keys
and rooms stay, and messages wait for them until they expire. If a node is in
the wrong hands, revoke instead.`)
}

func userResumeCmd(a *cli.App) *cobra.Command {
	return suspensionCmd(a, "resume", "resumed", "End a suspension or a lockout",
		`Resume lets suspended users in again with the credentials that they had. It also
ends a lockout after too many wrong passwords.`)
}

func suspensionCmd(a *cli.App, verb, done, short, long string) *cobra.Command {
	var passwordFile, list string
	var dryRun bool
	c := &cobra.Command{
		Use:         verb + " [WHO...]",
		Short:       short,
		Long:        long + "\n\nIf any name is unknown, nothing is changed.",
		Example:     "  outrider user " + verb + " bravo\n  outrider user " + verb + " --list leave.csv --dry-run",
		Args:        cobra.ArbitraryArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, names []string) error {
			if list != "" {
				listed, err := cli.NamesInList(a, list)
				if err != nil {
					return err
				}
				names = append(names, listed...)
			}
			if len(names) == 0 {
				return cli.UsageError("name a user, or give --list FILE")
			}
			if verb == "suspend" {
				cli.WarnOfArchiveUser(a, cli.ConsequencesForUsers(cmd.Context(), a, names...),
					"This suspends the archive user. The archive records nothing meanwhile, and misses the messages that expire.")
			}
			var out wire.Suspended
			if dryRun {
				return a.Do(cmd.Context(), http.MethodPost, "/v1/admin/"+verb, wire.Suspension{Names: names, DryRun: true}, &out, func() {
					a.Printf("would be %s: %s\nnothing was changed\n", done, cli.Clean(strings.Join(out.Names, ", ")))
				})
			}
			return cli.AdminAct(cmd.Context(), a, passwordFile, "/v1/admin/"+verb, wire.AdminAct{Names: names}, &out, func() {
				a.Printf("%s: %s\nunreachable nodes learn of it at their next contact\n", done, cli.Clean(strings.Join(out.Names, ", ")))
			})
		},
	}
	c.Flags().StringVar(&list, "list", "", "a list of people, as for \"outrider user invite\"")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show who is meant, and change nothing")
	cli.PasswordFlag(c, &passwordFile, "admin-password-file", "the admin password")
	return c
}
