package main

import (
	"net/http"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/offline/invite"
)

func userSuspendCmd(a *app) *cobra.Command {
	return suspensionCmd(a, "suspend", "suspended", "Suspend users until they are resumed",
		`Suspend sends a signed command over the mesh. Each node that receives it logs
the users out, and refuses their passwords, tokens and TAK clients. Their keys
and rooms stay, and messages wait for them until they expire. If a node is in
the wrong hands, revoke instead.`)
}

func userResumeCmd(a *app) *cobra.Command {
	return suspensionCmd(a, "resume", "resumed", "End a suspension or a lockout",
		`Resume lets suspended users in again with the credentials that they had. It also
ends a lockout after too many wrong passwords.`)
}

func suspensionCmd(a *app, verb, done, short, long string) *cobra.Command {
	var passwordFile, list string
	var dryRun bool
	c := &cobra.Command{
		Use:         verb + " [WHO...]",
		Short:       short,
		Long:        long + "\n\nIf any name is unknown, nothing is changed.",
		Example:     "  outrider user " + verb + " bravo\n  outrider user " + verb + " --list leave.csv --dry-run",
		Args:        cobra.ArbitraryArgs,
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, names []string) error {
			if list != "" {
				listed, err := namesInList(a, list)
				if err != nil {
					return err
				}
				names = append(names, listed...)
			}
			if len(names) == 0 {
				return usageError("name a user, or give --list FILE")
			}
			var out wire.Suspended
			if dryRun {
				return a.do(cmd.Context(), http.MethodPost, "/v1/admin/"+verb, wire.Suspension{Names: names, DryRun: true}, &out, func() {
					a.printf("would be %s: %s\nnothing was changed\n", done, clean(strings.Join(out.Names, ", ")))
				})
			}
			return adminAct(cmd.Context(), a, passwordFile, "/v1/admin/"+verb, wire.AdminAct{Names: names}, &out, func() {
				a.printf("%s: %s\nunreachable nodes learn of it at their next contact\n", done, clean(strings.Join(out.Names, ", ")))
			})
		},
	}
	c.Flags().StringVar(&list, "list", "", "a list of people, as for \"outrider user invite\"")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show who is meant, and change nothing")
	passwordFlag(c, &passwordFile, "admin-password-file", "the admin password")
	return c
}

// namesInList reads the names or ids in a list of people.
func namesInList(a *app, path string) (names []string, err error) {
	raw, err := readWhole(path, invite.MaxBytes)
	if err != nil {
		return nil, err
	}
	list, err := invite.Parse(raw, func(string) error { return nil })
	if err != nil {
		return nil, &failure{exit: exitUsage, code: "bad_list", message: shorten(filepath.Base(path)) + ": " + strings.ReplaceAll(err.Error(), "\n", "; "), hint: "nothing was changed"}
	}
	explainList(a, list)
	for _, p := range list.People {
		names = append(names, p.Name)
	}
	return names, nil
}
