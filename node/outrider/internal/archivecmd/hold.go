package archivecmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
	"outrider/offline/typed"
)

// archiveHold holds the options of "archive hold" and "archive release". A legal hold exempts
// records from pruning.
type archiveHold struct {
	compliance.Options
	// target names the user or conversation to hold. reason names the matter, such as an
	// inquiry, that the hold is for.
	target, reason string
}

func archiveHoldCmd(a *cli.App) *cobra.Command {
	return holdCmd(a, placeHold, &cobra.Command{
		Use:   "hold DIR [NAME]",
		Short: "Place a legal hold on a user or conversation",
		Long: `Hold exempts records from "prune" and --keep-days until "release". NAME is a
user (everything they sent or could see), a room title, two users as
"mora+haas", or a conversation id. Future records are held too. One NAME can be
held for several matters. Without NAME it lists the current holds.

The archive user must be logged in on this node. The archiver can keep running.`,
		Example: "  outrider archive hold /srv/archive mora --why \"inquiry 12\"\n  outrider archive hold /srv/archive",
		Args:    cobra.RangeArgs(1, 2),
	})
}

func archiveReleaseCmd(a *cli.App) *cobra.Command {
	return holdCmd(a, releaseHold, &cobra.Command{
		Use:   "release DIR NAME",
		Short: "Release a legal hold",
		Long: `Release ends the legal hold on NAME, so that retention applies to its records
again. If there are several holds, select one with --why. The archive user signs
the release and must be logged in on this node.`,
		Example: "  outrider archive release /srv/archive mora\n  outrider archive release /srv/archive mora --why \"inquiry 12\"",
		Args:    cobra.ExactArgs(2),
	})
}

// holdCmd completes c as a command that changes the legal holds and then lists them. The
// callback returns the action to record in the audit log, or nil if the holds stay as they are.
func holdCmd(a *cli.App, change func(context.Context, *auditLog, archiveHold, []inquiry.Hold) (*action, error), c *cobra.Command) *cobra.Command {
	var o archiveHold
	c.Annotations = cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup, cli.ExitFault)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		o.Dir = args[0]
		if len(args) == 2 {
			o.target = strings.TrimSpace(args[1])
			if typed.NameKey(o.target) == "" {
				return cli.UsageError("NAME is empty")
			}
		}
		if err := checkIsArchive(o.Options); err != nil {
			return err
		}
		holds, err := changeHolds(cmd.Context(), a, o, change)
		if err != nil {
			return archiveError(err)
		}
		if a.JSON {
			return a.Emit(map[string]any{"holds": holds})
		}
		var rows [][]string
		for _, h := range holds {
			rows = append(rows, []string{h.Of, h.Why, utc(h.Since), h.By})
		}
		a.TableOr("no legal holds", []string{"HELD", "WHY", "SINCE (UTC)", "BY"}, rows)
		return a.WriteErr
	}
	c.Flags().StringVar(&o.reason, "why", "", "the matter that the hold is for")
	archiveFlags(c, &o.Options)
	return c
}

// changeHolds returns the holds in force. If o names a user or conversation, it first calls the
// callback and records the action that the callback returns. Holds are stored only as signed
// actions in the archive's audit log.
func changeHolds(ctx context.Context, a *cli.App, o archiveHold, change func(context.Context, *auditLog, archiveHold, []inquiry.Hold) (*action, error)) ([]inquiry.Hold, error) {
	c, err := a.Client()
	if err != nil {
		return nil, err
	}
	if _, err := loggedInReader(ctx, c); err != nil { // check before an audit log is created
		return nil, err
	}
	actionLog, err := openAuditLog(ctx, c, o.Options)
	if err != nil {
		return nil, err
	}
	defer actionLog.close()
	proof, err := actionLog.writeSigned(ctx, action{kind: compliance.ActLook, words: "looked at the holds"})
	if err != nil {
		return nil, err
	}
	holds, err := inquiry.Holds(o.Options, proof.By)
	if err != nil || o.target == "" {
		return holds, err
	}
	act, err := change(ctx, actionLog, o, holds)
	if err != nil || act == nil {
		return holds, err
	}
	if _, err := actionLog.writeSigned(ctx, *act); err != nil {
		return nil, err
	}
	return inquiry.Holds(o.Options, proof.By)
}

// newAction returns the audit log entry for placing or releasing this hold.
func (o archiveHold) newAction(kind, verb string) *action {
	words := verb + " " + o.target
	if o.reason != "" {
		words += ": " + o.reason
	}
	return &action{kind: kind, subject: o.target, words: words, facts: map[string]string{"why": o.reason}}
}

// placeHold returns the action that places a hold, or nil if the hold exists already.
func placeHold(ctx context.Context, actionLog *auditLog, o archiveHold, holds []inquiry.Hold) (*action, error) {
	if slices.ContainsFunc(holds, func(h inquiry.Hold) bool { return h.EndsBy(o.target, o.reason) }) {
		return nil, nil
	}
	return o.newAction(compliance.ActHold, "held"), checkNamesKnown(ctx, actionLog.c, o.Options, []string{o.target}, "no hold was placed")
}

// releaseHold returns the action that releases the one hold that o identifies.
func releaseHold(_ context.Context, _ *auditLog, o archiveHold, holds []inquiry.Hold) (*action, error) {
	matching := slices.DeleteFunc(slices.Clone(holds), func(h inquiry.Hold) bool { return !typed.SameName(h.Of, o.target) })
	if i := slices.IndexFunc(matching, func(h inquiry.Hold) bool { return h.EndsBy(o.target, o.reason) }); i >= 0 {
		matching = matching[i : i+1]
	} else if o.reason != "" {
		matching = nil
	}
	list := "outrider archive hold " + cli.OneWord(o.Dir)
	switch len(matching) {
	case 0:
		return nil, &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "there is no such hold of " + cli.Shorten(o.target), Next: list}
	case 1:
		o.reason = matching[0].Why
		return o.newAction(compliance.ActRelease, "released"), nil
	}
	return nil, &cli.Failure{Exit: cli.ExitConflict, Code: "ambiguous", Message: cli.Shorten(o.target) + " is held for several matters; name one with --why", Next: list}
}
