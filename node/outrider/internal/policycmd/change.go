package policycmd

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// policyBackCmd returns "policy undo".
func policyBackCmd(a *cli.App) *cobra.Command {
	var f policyFlags
	c := &cobra.Command{
		Use:   "undo GROUP [VERSION]",
		Short: "Restore an earlier version of a policy",
		Long: `Undo sends a new version with the members, options, rooms and archive user of an
earlier one. The default is the previous version, so it reverts a set or
withdraw, and a second undo reverts the first. "outrider policy list" shows the
last 400 versions, whichever admin issued them.`,
		Example:     "  outrider policy undo convoy\n  outrider policy undo convoy 3 --dry-run",
		Args:        cobra.RangeArgs(1, 2),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var version uint64
			if len(args) == 2 {
				if version, err = strconv.ParseUint(args[1], 10, 64); err != nil || version == 0 {
					return cli.UsageError("VERSION %q: give a number from outrider policy list", cli.Shorten(args[1]))
				}
			}
			f.isNew = true // skip the new-group question: only an existing group can be undone
			return policyIssue(cmd.Context(), a, wire.NewConfig{Group: args[0], Back: &version, Push: true}, f)
		},
	}
	signFlags(c, &f)
	return c
}

// signFlags adds the flags of every command that signs a policy.
func signFlags(c *cobra.Command, f *policyFlags) {
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would change and for whom, and change nothing")
	cli.PasswordFlag(c, &f.adminFile, "admin-password-file", "the admin password")
}

// previewChanges prints what the new policy version would change, before the admin password is
// requested. In interactive use, it asks for confirmation before creating a group whose name
// resembles another's.
func previewChanges(ctx context.Context, a *cli.App, c *cli.Client, q wire.NewConfig, f policyFlags) error {
	q.DryRun = true
	var v wire.IssuedConfig
	raw, err := c.Call(ctx, http.MethodPost, "/v1/configs", q, &v)
	if err != nil {
		return err
	}
	changes := changesText(v)
	if f.dryRun {
		return a.Answer(raw, func() { a.Printf("%snothing was changed\n", changes) })
	}
	if !a.JSON {
		fmt.Fprint(a.Err, changes)
	}
	if v.Like == "" || f.isNew || f.adminFile != "" {
		return nil
	}
	answer, err := a.AskLine(ctx, fmt.Sprintf("Make the new group %s beside %s? Type yes", v.Group, v.Like))
	if err == nil && !strings.EqualFold(strings.TrimSpace(string(answer)), "yes") {
		err = &cli.Failure{Exit: cli.ExitRefused, Code: "not_confirmed", Message: "nothing was changed"}
	}
	return err
}

func changesText(v wire.IssuedConfig) string {
	text := fmt.Sprintf("version %d of group %s:\n", v.Sequence, cli.Clean(v.Group))
	if len(v.Groups) > 0 {
		text = fmt.Sprintf("new versions of %s:\n", cli.Clean(strings.Join(v.Groups, ", ")))
	}
	lines := v.Sentences
	if lines == nil { // the running node is of an earlier release
		lines = v.Changes
	}
	for _, line := range lines {
		text += "  " + cli.Clean(line) + "\n"
	}
	if len(v.Changes) == 0 {
		text += "  nobody's rights or rooms change\n"
	}
	if len(v.NotReached) > 0 {
		text += fmt.Sprintf("  This does not reach these groups: %s. To change them too: outrider policy set --all-groups\n", cli.Clean(strings.Join(v.NotReached, ", ")))
	}
	if v.Like != "" {
		text += fmt.Sprintf("  did you mean the group %s?\n", cli.Clean(v.Like))
	}
	return text
}
