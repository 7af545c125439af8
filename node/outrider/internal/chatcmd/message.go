package chatcmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
)

func MessageCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "message",
		Short:   "Show, reply to, edit, trace or recall a message",
		Long:    "These commands act on one message. MESSAGE is its id, or a unique prefix of at\nleast 4 characters.",
		Example: "  outrider message show k3v7x2ma5qhd6yw2nfzj4tbe4u",
	}
	var read reading
	show := &cobra.Command{
		Use:   "show MESSAGE",
		Short: "Show one message",
		Long: `Show prints a message with its sender, times and delivery state. On a terminal
this marks a received message as read; with --json or in a pipe, that needs
--read.`,
		Example:     "  outrider message show k3v7x2ma5qhd6yw2nfzj4tbe4u\n  outrider message show k3v7x2ma5qhd6yw2nfzj4tbe4u --keep-unread",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := messagePath(cmd.Context(), a, args[0], "")
			if err != nil {
				return err
			}
			seen, err := read.seen(a)
			if err != nil {
				return err
			}
			client, err := a.Client()
			if err != nil {
				return err
			}
			var m wire.Message
			raw, err := client.Call(cmd.Context(), http.MethodGet, path, nil, &m)
			if err != nil {
				return err
			}
			err = a.Answer(raw, func() {
				showMessage(a, m)
				if m.Location != nil {
					showPlace(a, *m.Location, a.WhereHere(cmd.Context()), a.NodeNow())
				}
			})
			if err != nil || !seen {
				return err
			}
			return read.tell(cmd.Context(), a, client, []wire.Message{m}, true)
		},
	}
	read.add(show)
	c.AddCommand(show, WhyCmd(a), FailuresCmd(a), RetryCmd(a), a.WithDryRun(dryMessage, RecallCmd(a)))
	c.AddCommand(messageActionCmds(a)...)
	return c
}

func showMessage(a *cli.App, m wire.Message) {
	row := func(name, value string) {
		if value != "" {
			a.Printf("%-11s %s\n", name, cli.Clean(value))
		}
	}
	row("message", m.ID)
	row("from", m.From.Label())
	row("to", labelIn(m.In, m.To))
	row("sent", cli.When(m.Sent.Time))
	row("received", cli.When(m.Received.Time))
	row("age", ageNote(a, m))
	row("expires", cli.When(m.Expires.Time))
	if m.BurnS > 0 {
		row("burns", cli.SpanText(time.Duration(m.BurnS)*time.Second)+" after it was read")
	}
	row("precedence", m.Precedence)
	row("state", stateText(m))
	for _, r := range m.Readers {
		row("  with", r.Label()+": "+r.State)
	}
	saidRows(m, row)
	row("reason", m.Reason)
	row("to do", m.Hint)
	if m.Hops != nil && *m.Hops > 0 {
		row("hops", strconv.Itoa(*m.Hops))
	}
	switch {
	case m.File != nil:
		row("file", fileText(*m.File))
	case m.Location != nil:
		row("position", placeText(*m.Location))
	}
	if m.Words() != "" {
		a.Printf("\n")
		for _, line := range strings.Split(m.Words(), "\n") {
			a.Printf("  %s\n", cli.Clean(line))
		}
	}
}

func fileText(f wire.File) string {
	s := shownName(f) + ", " + cli.BytesText(int64(f.Size))
	if isFolder(&f) {
		s += ", a folder"
	} else if f.MediaType != "" {
		s += ", " + f.MediaType
	}
	if f.Screenshot {
		s += ", screenshot"
	}
	if f.Reduced {
		s += ", a reduced copy"
	}
	if !f.Complete && f.Total > 0 {
		s += ", " + strconv.FormatUint(f.Have*100/f.Total, 10) + " % received"
	}
	return s
}

func placeText(l wire.Location) string {
	s := strconv.FormatFloat(l.Lat, 'f', -1, 64) + " " + strconv.FormatFloat(l.Lon, 'f', -1, 64)
	if l.AccuracyM > 0 {
		s += " (within " + strconv.FormatUint(uint64(l.AccuracyM), 10) + " m)"
	}
	if l.Note != "" {
		s += " " + l.Note
	}
	return s
}

// gist is a message's content in one line.
func gist(m wire.Message) string {
	switch {
	case m.Withheld != "":
		what := map[string]string{"file": "file", "location": "position"}[m.Type]
		if m.Withheld == chat.UnknownGroup {
			return "[" + cmp.Or(what, "message") + " withheld until this node's corrupt policies are received again]"
		}
		return "[" + cmp.Or(what, "message") + " withheld by the policy of group " + m.Withheld + "]"
	case m.ReasonCode == "expired_unread":
		return "[expired unread]"
	case m.ReasonCode == "burned":
		return "[burned]"
	case m.ReasonCode == "late_author":
		m.ReasonCode = ""
		return "[the sender may no longer write here] " + gist(m)
	case m.ReasonCode == "unverified":
		m.ReasonCode = ""
		return "[unverified: somebody else may have sent it] " + gist(m)
	case m.ReasonCode == "old_key":
		m.ReasonCode = ""
		return "[sent with a key that is no longer valid] " + gist(m)
	case m.File != nil && m.ReasonCode == "file_on_request":
		return "[file on request] " + fileText(*m.File)
	case m.File != nil:
		return "[file] " + fileText(*m.File)
	case m.Location != nil:
		return "[position] " + placeText(*m.Location)
	}
	return cli.Shorten(m.Words())
}

func WhyCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "why MESSAGE",
		Short: "Explain where a message is and what it waits for",
		Long: `Why explains where a message is, what happens next and what you can do. It uses
the language of LC_ALL, LC_MESSAGES or LANG if the web app supports it,
otherwise English.`,
		Example:     "  outrider message why k3v7x2ma5qhd6yw2nfzj4tbe4u",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := messagePath(cmd.Context(), a, args[0], "why")
			if err != nil {
				return err
			}
			var w wire.Why
			return a.Do(cmd.Context(), http.MethodGet, path, nil, &w, func() { showWhy(a, w) })
		},
	}
}

func RecallCmd(a *cli.App) *cobra.Command {
	return actOnMessage(a, "recall", "Delete a sent message for everyone",
		`Recall deletes a message for everyone: relays drop it and the recipients'
devices erase it. Recipients may already have read it.`)
}

func actOnMessage(a *cli.App, verb, shortText, long string) *cobra.Command {
	return &cobra.Command{
		Use:         verb + " MESSAGE",
		Short:       shortText,
		Long:        long,
		Example:     "  outrider message " + verb + " k3v7x2ma5qhd6yw2nfzj4tbe4u",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return postAction(cmd.Context(), a, args[0], verb)
		},
	}
}

// postAction does something to one message and prints what became of it.
func postAction(ctx context.Context, a *cli.App, word, verb string) error {
	path, err := messagePath(ctx, a, word, verb)
	if err != nil {
		return err
	}
	var m wire.Message
	return a.Do(ctx, http.MethodPost, path, nil, &m, func() { ShowSent(a, m) })
}

func FailuresCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "failures",
		Short:       "List failed messages and the reasons",
		Long:        `Failures lists the messages that are stuck, each with the reason and what to do.`,
		Example:     "  outrider message failures\n  outrider message retry k3v7x2ma5qhd6yw2nfzj4tbe4u",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Messages
			return a.Do(cmd.Context(), http.MethodGet, "/v1/failures", nil, &out, func() {
				if len(out.Messages) == 0 {
					a.Printf("nothing has failed\n")
				}
				for _, m := range out.Messages {
					a.Printf("%s to %s, %s: %s\n", cli.Clean(m.ID), cli.Clean(labelIn(m.In, m.To)), cli.Clean(stateText(m)), cli.Clean(gist(m)))
					if m.Reason != "" {
						a.Printf("  why: %s\n", cli.Clean(m.Reason))
					}
					if m.Hint != "" {
						a.Printf("  do:  %s\n", cli.Clean(m.Hint))
					}
				}
			})
		},
	}
}

func dryMessage(ctx context.Context, a *cli.App, args []string) ([]string, error) {
	path, err := messagePath(ctx, a, args[0], "")
	if err != nil {
		return nil, err
	}
	m, err := cli.LookUp[wire.Message](ctx, a, path)
	what := m.ID
	if m.File != nil {
		what = m.File.Name
	} else if m.Text != nil {
		what = *m.Text
	}
	return []string{fmt.Sprintf("the message %q from %s", cli.Shorten(what), m.From.Name)}, err
}
