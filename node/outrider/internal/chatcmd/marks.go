package chatcmd

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// markCmds returns the inbox commands that set and list a conversation's flags, called marks in
// the API.
func markCmds(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		markCmd(a, "mute WHOM", "bravo", "Mute a conversation", `Mute hides a user, group:TITLE or room:TITLE from "outrider inbox watch" and the
web app's unread count. FLASH, IMMEDIATE and mentions are never muted.`, func(c *wire.MarkChange, on *bool) { c.Muted = on }),
		markCmd(a, "pin WHOM", "group:Convoy", "Keep a conversation at the top of the list", "Pin puts a person, group:TITLE or room:TITLE before the others, on all your devices.",
			func(c *wire.MarkChange, on *bool) { c.Pinned = on }),
		markCmd(a, "block USER", "bravo", "Block a user's direct messages, calls and new groups", `Block hides your conversation with a user, including FLASH, and declines groups
that they add you to. They are not notified. Their messages in your groups stay
visible. --undo restores all messages that have not expired.`, func(c *wire.MarkChange, on *bool) { c.Blocked = on }),
		markCmd(a, "decline GROUP", "group:Convoy", "Leave a group or room and hide it", `Decline leaves group:TITLE or room:TITLE and hides it until someone adds you
again. With --undo and its id it is listed again, but you do not rejoin.`, func(c *wire.MarkChange, on *bool) { c.Declined = on }),
		markListCmd(a),
	}
}

// markCmd returns a command that sets one flag of a conversation, or clears it with --undo. The
// function setField stores the new value in that flag's field of the request.
func markCmd(a *cli.App, use, example, short, long string, setField func(*wire.MarkChange, *bool)) *cobra.Command {
	var undo bool
	c := &cobra.Command{Use: use, Short: short, Long: long, Args: cobra.ExactArgs(1), Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy)}
	c.Example = "  outrider inbox " + c.Name() + " " + example
	c.RunE = func(cmd *cobra.Command, args []string) error {
		var in wire.MarkChange
		in.To, in.In = cli.Recipient(args[0])
		setField(&in, new(!undo))
		var m wire.Marked
		return a.Do(cmd.Context(), http.MethodPost, "/v1/marks", in, &m, func() {
			if marks := marksText(m.Marks); marks != "" {
				a.Printf("%s: %s\n", cli.Clean(labelIn(m.In, m.With)), marks)
			} else {
				a.Printf("%s has no flags\n", cli.Clean(labelIn(m.In, m.With)))
			}
		})
	}
	c.Flags().BoolVar(&undo, "undo", false, "undo this")
	return c
}

func markListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "marks", Short: "List muted, pinned, blocked and declined conversations", Long: "Marks lists the conversations that you have muted, pinned, blocked or declined.",
		Example: "  outrider inbox marks", Args: cobra.NoArgs, Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.AllMarked
			return a.Do(cmd.Context(), http.MethodGet, "/v1/marks", nil, &out, func() {
				var rows [][]string
				for _, m := range out.Marks {
					rows = append(rows, []string{labelIn(m.In, m.With), marksText(m.Marks), m.In})
				}
				a.TableOr("nothing is muted, pinned, blocked or declined", []string{"WITH", "FLAGS", "ID"}, rows)
			})
		},
	}
}

func marksText(m wire.Marks) string {
	var words []string
	for i, on := range []bool{m.Pinned, m.Muted, m.Blocked, m.Declined, m.MarkedUnread} {
		if on {
			words = append(words, []string{"pinned", "muted", "blocked", "declined", "marked unread"}[i])
		}
	}
	return strings.Join(words, ", ")
}
