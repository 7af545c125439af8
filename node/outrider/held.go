package main

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat"
)

func refusedMessages(ctx context.Context, c *client) ([]wire.Refused, error) {
	var v wire.Archive
	_, err := c.call(ctx, http.MethodGet, "/v1/archive", nil, &v)
	return v.Refused, err
}

// heldNotes says whose messages are held back because their key has ended, which removals,
// and what new keys or a restore have cost.
func heldNotes(ctx context.Context, a *app, c *client, matters func(wire.Person) bool) {
	list, _ := refusedMessages(ctx, c) // no reason to fail the command
	for _, r := range list {
		switch r.Code {
		case chat.RefusedUnsent:
			a.printf("%s %s; %s\n", plural(r.Count, "message", "messages"), clean(r.Text), clean(r.Hint))
		case chat.RefusedIncomplete:
			a.printf("%s; %s\n", clean(r.Text), clean(r.Hint))
		case chat.RefusedUnknownKey:
			a.printf("%s held back: no valid certificate of the sender is known here\n", plural(r.Count, "message", "messages"))
		}
		for _, p := range r.From {
			switch {
			case r.Code == chat.RefusedOldKey && matters(p):
				a.printf("%s from %s held back: the key was no longer valid on arrival\n", plural(r.Count, "message", "messages"), clean(p.Name))
				a.next("outrider inbox release %s", nameFor(wire.User{Person: p}))
			case r.Code == chat.RefusedRemoval:
				a.printf("%s still reads %s: the removal came with a key that is no longer valid; a moderator has to repeat it\n", clean(p.Name), clean(r.Title))
			}
		}
	}
}

func inboxReleaseCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "release USER",
		Short: "Open messages that are held back",
		Long: `Release opens what arrived after a user's key was revoked or had expired. A
thief may have sent it, so texts, files and positions are marked as unverified,
and changes stay held back.

If the key was only replaced, its changes to rooms, messages and saved files
take effect, for the other members too.`,
		Example:     "  outrider inbox list\n  outrider inbox release bravo",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitLogin, exitMissing),
		RunE:        func(cmd *cobra.Command, args []string) error { return releaseHeld(cmd.Context(), a, args[0]) },
	}
}

func releaseHeld(ctx context.Context, a *app, who string) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	list, err := refusedMessages(ctx, c)
	if err != nil {
		return err
	}
	var senders []wire.User // the revoked are in no other list
	for _, r := range list {
		if r.Code == chat.RefusedOldKey && len(r.From) == 1 {
			senders = append(senders, wire.User{Person: r.From[0]})
		}
	}
	p, err := pick(senders, who)
	if err != nil {
		return &failure{exit: exitMissing, code: "not_found", message: "that is not exactly one of the senders whose messages are held back", hint: "outrider inbox list shows them; give the id if two have one name"}
	}
	var out wire.Released
	raw, err := c.call(ctx, http.MethodPost, "/v1/users/"+p.ID+"/release", nil, &out)
	if err != nil {
		return err
	}
	return a.answer(raw, func() {
		a.printf("%s opened, %d still held back\n", plural(out.Opened, "message", "messages"), out.Left)
	})
}
