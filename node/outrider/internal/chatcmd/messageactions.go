package chatcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// exampleMessageID is the message ID shown in help examples.
const exampleMessageID = "k3v7x2ma5qhd6yw2nfzj4tbe4u"

// messageActionCmds returns the subcommands of "outrider message" that act on an existing message.
func messageActionCmds(a *cli.App) []*cobra.Command {
	return []*cobra.Command{messageReplyCmd(a), messageForwardCmd(a), messageEditCmd(a), messageReactCmd(a), messageAcknowledgeCmd(a), messageAgainCmd(a), messageStarCmd(a), messageStarredCmd(a), a.WithDryRun(dryMessage, messageRemoveCmd(a))}
}

// messageAction completes c as a command whose first argument is a message. The command calls
// the function run with the message's API path and the remaining arguments. Each example is the
// text that follows the message ID in the help.
func messageAction(a *cli.App, c *cobra.Command, run func(ctx context.Context, path string, args []string) error, examples ...string) *cobra.Command {
	for i, e := range examples {
		examples[i] = strings.TrimRight("  outrider message "+c.Name()+" "+exampleMessageID+" "+e, " ")
	}
	c.Example, c.Annotations = strings.Join(examples, "\n"), cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		path, err := messagePath(cmd.Context(), a, args[0], "")
		if err != nil {
			return err
		}
		return run(cmd.Context(), path, args[1:])
	}
	return c
}

// changeMessage posts body to path and prints the updated message.
func changeMessage(ctx context.Context, a *cli.App, path string, body any) error {
	var m wire.Message
	return a.Do(ctx, http.MethodPost, path, body, &m, func() { showLine(a, m) })
}

func messageReplyCmd(a *cli.App) *cobra.Command {
	var f textFlags
	c := messageAction(a, &cobra.Command{
		Use: "reply MESSAGE TEXT...", Short: "Reply to a message", Args: cobra.MinimumNArgs(2),
		Long: `Reply sends a text that quotes a message. Recipients see the start of the
original for as long as they have it. @NAME in any text mentions a member.`,
	}, func(ctx context.Context, path string, words []string) error {
		c, err := a.Client()
		if err != nil {
			return err
		}
		var m wire.Message
		if _, err := c.Call(ctx, http.MethodGet, path, nil, &m); err != nil {
			return err
		}
		f.replyTo = m.ID
		return sendText(ctx, a, m.In, words, f)
	}, `"@bravo takes the north road"`)
	f.add(c)
	return c
}

func messageEditCmd(a *cli.App) *cobra.Command {
	return messageAction(a, &cobra.Command{
		Use: "edit MESSAGE TEXT...", Short: "Edit a text that you sent", Args: cobra.MinimumNArgs(2),
		Long: `Edit changes a text for all recipients and marks it as edited. Its expiry is
unchanged. An archive keeps every version. With - for TEXT it reads standard
input.`,
	}, func(ctx context.Context, path string, words []string) error {
		text, err := textOf(a, words)
		if err != nil {
			return err
		}
		return changeMessage(ctx, a, path+"/edit", wire.NewWords{Text: text})
	}, `"we leave at seven"`)
}

func messageReactCmd(a *cli.App) *cobra.Command {
	var undo bool
	c := messageAction(a, &cobra.Command{
		Use: "react MESSAGE [SIGN]", Short: "React with an emoji or a short word", Args: cobra.RangeArgs(1, 2),
		Long: "React sets your reaction to a message, in place of your earlier one.",
	}, func(ctx context.Context, path string, args []string) error {
		if undo == (len(args) > 0) {
			return cli.UsageError("give a reaction, or --undo")
		}
		return changeMessage(ctx, a, path+"/react", wire.NewReaction{Reaction: new(strings.Join(args, ""))})
	}, "+1", "--undo")
	c.Flags().BoolVar(&undo, "undo", false, "remove your reaction")
	return c
}

func messageAcknowledgeCmd(a *cli.App) *cobra.Command {
	return messageAction(a, &cobra.Command{
		Use: "acknowledge MESSAGE", Short: "Acknowledge a message", Args: cobra.ExactArgs(1), Aliases: []string{"ack"},
		Long: "Acknowledge answers a message that was sent with --ask-ack. Only its sender is told.\nIt cannot be undone.",
	}, func(ctx context.Context, path string, _ []string) error {
		return changeMessage(ctx, a, path+"/acknowledge", nil)
	}, "")
}

func messageAgainCmd(a *cli.App) *cobra.Command {
	var f sendFlags
	c := messageAction(a, &cobra.Command{
		Use: "again MESSAGE", Short: "Resend to recipients who have not acknowledged", Args: cobra.ExactArgs(1),
		Long: `Again resends a message, as a direct message, to each recipient who has not
acknowledged it. Acknowledging either copy counts. "outrider message show" lists
those recipients.`,
	}, func(ctx context.Context, path string, _ []string) error {
		precedence, _, err := f.parse()
		if err != nil {
			return err
		}
		c, err := a.Client()
		if err != nil {
			return err
		}
		var out wire.Messages
		var raw json.RawMessage
		err = c.SendOnce(ctx, f.once, func() (err error) {
			raw, err = c.Call(ctx, http.MethodPost, path+"/again", wire.AskAgain{Precedence: precedence}, &out)
			return err
		})
		if err != nil {
			return err
		}
		return a.Answer(raw, func() { showMessageLines(a, out, "nobody is left to ask") })
	}, "", "--precedence flash")
	c.Flags().StringVarP(&f.precedence, "precedence", "p", "", "priority, immediate or flash, if that is higher than the message's")
	c.Flags().StringVar(&f.once, "once", "", "idempotency key: repeating the command with it sends nothing twice")
	return c
}

// showMessageLines prints one line for each message, or emptyText if there are no messages.
func showMessageLines(a *cli.App, list wire.Messages, emptyText string) {
	if len(list.Messages) == 0 {
		a.Printf("%s\n", emptyText)
	}
	for _, m := range list.Messages {
		showLine(a, m)
	}
}

func messageStarCmd(a *cli.App) *cobra.Command {
	var undo bool
	c := messageAction(a, &cobra.Command{
		Use: "star MESSAGE", Short: "Star a message", Args: cobra.ExactArgs(1),
		Long: "Star marks a message on all your devices. Its expiry is unchanged.",
	}, func(ctx context.Context, path string, _ []string) error {
		return changeMessage(ctx, a, path+"/star", wire.NewStar{Starred: new(!undo)})
	}, "", "--undo")
	c.Flags().BoolVar(&undo, "undo", false, "remove the star")
	return c
}

func messageStarredCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "starred", Short: "List starred messages", Long: "Starred lists your newest 200 starred messages.",
		Example: "  outrider message starred", Args: cobra.NoArgs, Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Messages
			return a.Do(cmd.Context(), http.MethodGet, "/v1/starred", nil, &out, func() { showMessageLines(a, out, "no starred messages") })
		},
	}
}

func messageRemoveCmd(a *cli.App) *cobra.Command {
	return messageAction(a, &cobra.Command{
		Use: "delete MESSAGE", Short: "Erase a message on your own devices", Args: cobra.ExactArgs(1),
		Long: `Delete erases a message on all your devices. Other users keep it; to delete your
own message for everyone, use "outrider message recall".`,
	}, func(ctx context.Context, path string, _ []string) error {
		return a.Do(ctx, http.MethodDelete, path, nil, nil, func() { a.Printf("deleted on your devices\n") })
	}, "")
}

// quoteText summarises, in one line, the message that a reply quotes.
func quoteText(q wire.Quote) string {
	switch {
	case q.Gone || q.From == nil:
		return "a message that is not here"
	case q.Text == "":
		return q.From.Label() + ": [" + q.Type + "]"
	}
	return q.From.Label() + ": " + cli.Shorten(q.Text)
}

// joinLabels returns the users' display names, separated by commas.
func joinLabels(all []wire.Person) string {
	var names []string
	for _, p := range all {
		names = append(names, p.Label())
	}
	return strings.Join(names, ", ")
}

// saidText returns the notes that follow a message's text in a list: the quoted message,
// edits, reactions, acknowledgements and the star.
func saidText(m wire.Message) (s string) {
	add := func(when bool, text string) {
		if when {
			s += " (" + text + ")"
		}
	}
	if m.ReplyTo != nil {
		add(true, "reply to "+quoteText(*m.ReplyTo))
	}
	add(!m.Edited.IsZero(), "edited")
	for _, r := range m.Reactions {
		add(true, fmt.Sprintf("%s ×%d", r.Reaction, len(r.By)))
	}
	answered := 0
	for _, a := range m.Acks {
		if !a.Time.IsZero() {
			answered++
		}
	}
	add(len(m.Acks) > 0 && m.Outgoing, fmt.Sprintf("acknowledged by %d of %d", answered, len(m.Acks)))
	add(len(m.Acks) > 0 && !m.Outgoing && answered == 0, "please acknowledge")
	add(!m.Outgoing && answered > 0, "acknowledged")
	add(m.Starred, "starred")
	return s
}

// saidRows passes a message's quote, mentions, edit time, reactions, acknowledgements and star
// to addRow, as rows for "outrider message show".
func saidRows(m wire.Message, addRow func(name, value string)) {
	if m.ReplyTo != nil {
		addRow("reply to", quoteText(*m.ReplyTo))
	}
	addRow("mentions", joinLabels(m.Mentions))
	edited := cli.When(m.Edited.Time)
	if m.EditPending {
		edited += "; not all recipients have the edit yet"
	}
	addRow("edited", edited)
	for _, r := range m.Reactions {
		addRow("reaction", r.Reaction+" "+joinLabels(r.By))
	}
	for _, a := range m.Acks {
		switch {
		case !a.Time.IsZero():
			addRow("answered", a.Label()+", "+cli.When(a.Time.Time))
		case !m.Outgoing:
			addRow("to do", "outrider message acknowledge "+m.ID)
		case a.Outdated:
			addRow("no answer", a.Label()+", whose node needs an update for it")
		default:
			addRow("no answer", a.Label())
		}
	}
	if m.Starred {
		addRow("starred", "yes")
	}
}
