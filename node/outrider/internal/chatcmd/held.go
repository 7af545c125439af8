package chatcmd

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
)

func refusedMessages(ctx context.Context, c *cli.Client) ([]wire.Refused, error) {
	var v wire.Archive
	_, err := c.Call(ctx, http.MethodGet, "/v1/archive", nil, &v)
	return v.Refused, err
}

// heldNotes says whose messages are held back because their key has ended, which removals,
// and what new keys or a restore have cost.
func heldNotes(ctx context.Context, a *cli.App, c *cli.Client, matters func(wire.Person) bool) {
	list, _ := refusedMessages(ctx, c) // no reason to fail the command
	for _, r := range list {
		switch r.Code {
		case chat.RefusedUnsent:
			a.Printf("%s %s; %s\n", cli.Plural(r.Count, "message", "messages"), cli.Clean(r.Text), cli.Clean(r.Hint))
		case chat.RefusedIncomplete:
			a.Printf("%s; %s\n", cli.Clean(r.Text), cli.Clean(r.Hint))
		case chat.RefusedUnknownKey:
			a.Printf("%s held back: no valid certificate of the sender is known here\n", cli.Plural(r.Count, "message", "messages"))
		}
		for _, p := range r.From {
			switch {
			case r.Code == chat.RefusedOldKey && matters(p):
				a.Printf("%s from %s held back: the key was no longer valid on arrival\n", cli.Plural(r.Count, "message", "messages"), cli.Clean(p.Name))
				a.Next("outrider inbox release %s", cli.NameFor(wire.User{Person: p}))
			case r.Code == chat.RefusedRefetching:
				a.Printf("%s from %s: %s\n", cli.Plural(r.Count, "message", "messages"), cli.Clean(p.Name), cli.Clean(r.Text))
			case r.Code == chat.RefusedRemoval:
				a.Printf("%s still reads %s: the removal came with a key that is no longer valid; a moderator has to repeat it\n", cli.Clean(p.Name), cli.Clean(r.Title))
			}
		}
	}
}

func inboxReleaseCmd(a *cli.App) *cobra.Command {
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
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing),
		RunE:        func(cmd *cobra.Command, args []string) error { return releaseHeld(cmd.Context(), a, args[0]) },
	}
}

func releaseHeld(ctx context.Context, a *cli.App, who string) error {
	c, err := a.Client()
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
	p, err := cli.PickUser(senders, who)
	if err != nil {
		return &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "that is not exactly one of the senders whose messages are held back", Hint: "outrider inbox list shows them; give the id if two have one name"}
	}
	var out wire.Released
	raw, err := c.Call(ctx, http.MethodPost, "/v1/users/"+p.ID+"/release", nil, &out)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		a.Printf("%s opened, %d still held back\n", cli.Plural(out.Opened, "message", "messages"), out.Left)
	})
}
