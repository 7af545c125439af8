package chatcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat/say"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/typed"
)

func InboxCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "inbox",
		Short:   "Read, search and watch messages",
		Long:    "Inbox lists conversations and messages, or prints what arrives as it arrives.",
		Example: "  outrider inbox list\n  outrider inbox list bravo\n  outrider inbox watch",
	}
	c.AddCommand(inboxListCmd(a), inboxWatchCmd(a), inboxDismissCmd(a), inboxReleaseCmd(a))
	c.AddCommand(historyCmds(a)...)
	c.AddCommand(markCmds(a)...)
	return c
}

func inboxListCmd(a *cli.App) *cobra.Command {
	var limit int
	var before string
	var read reading
	c := &cobra.Command{
		Use:   "list [USER]",
		Short: "List conversations, or the messages of one",
		Long: `List shows every conversation with its last message and unread count. With a
user, group:TITLE or room:TITLE it shows that conversation's messages, newest
last.

Messages shown in full on a terminal are marked as read, which sends read
receipts and starts burn timers. With --json or in a pipe, that needs --read.`,
		Example:     "  outrider inbox list\n  outrider inbox list bravo --limit 100\n  outrider inbox list bravo --keep-unread",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 1 || limit > 200 {
				return cli.UsageError("--limit: 1 to 200 messages")
			}
			if len(args) == 0 {
				return listConversations(cmd.Context(), a)
			}
			return listMessages(cmd.Context(), a, args[0], before, limit, read)
		},
	}
	c.Flags().IntVar(&limit, "limit", 50, "number of messages")
	c.Flags().StringVar(&before, "before", "", "only messages before this one")
	read.add(c)
	return c
}

func listConversations(ctx context.Context, a *cli.App) error {
	var out wire.Conversations
	c, err := a.Client()
	if err != nil {
		return err
	}
	raw, err := c.Call(ctx, http.MethodGet, "/v1/conversations", nil, &out)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		rows := [][]string{}
		for _, c := range out.Conversations {
			row := []string{labelIn(c.In, c.With), strconv.Itoa(c.Unread), "", ""}
			if marks := marksText(c.Marks); marks != "" {
				row[0] += " (" + marks + ")"
			}
			if c.Last != nil {
				row[2], row[3] = cli.When(c.Last.Sent.Time), gist(*c.Last)
			}
			rows = append(rows, row)
		}
		a.TableOr("no conversations yet", []string{"WITH", "UNREAD", "LAST", ""}, rows)
		a.KeyNotes(ctx, c, func(p wire.User) bool {
			return slices.ContainsFunc(out.Conversations, func(c wire.Conversation) bool { return c.With.ID == p.ID })
		})
		heldNotes(ctx, a, c, func(wire.Person) bool { return true })
		a.Announce(ctx, c)
	})
}

func listMessages(ctx context.Context, a *cli.App, who, before string, limit int, read reading) error {
	seen, err := read.seen(a)
	if err != nil {
		return err
	}
	c, err := a.Client()
	if err != nil {
		return err
	}
	with, err := findConversation(ctx, c, who)
	if err != nil {
		return err
	}
	q := url.Values{"limit": {strconv.Itoa(limit)}}
	if before != "" {
		q.Set("before", before)
	}
	var out wire.Messages
	raw, err := c.Call(ctx, http.MethodGet, "/v1/conversations/"+url.PathEscape(with.ID)+"/messages?"+q.Encode(), nil, &out)
	if err != nil {
		return err
	}
	err = a.Answer(raw, func() {
		for _, m := range out.Messages {
			showLine(a, m)
		}
		a.KeyNotes(ctx, c, func(p wire.User) bool { return p.ID == with.With.ID })
		heldNotes(ctx, a, c, func(p wire.Person) bool { return p.ID == with.With.ID })
	})
	if err != nil || !seen {
		return err
	}
	return read.tell(ctx, a, c, out.Messages, false)
}

// findConversation finds the conversation with a user by name or identifier.
func findConversation(ctx context.Context, c *cli.Client, who string) (wire.Conversation, error) {
	if _, titled := wire.RoomTitle(who); titled {
		var r wire.Room
		_, err := c.Call(ctx, http.MethodGet, roomPath(who, ""), nil, &r)
		return wire.Conversation{ID: r.Conversation, In: r.In, With: wire.Person{Name: r.Title}}, err
	}
	var out wire.Conversations
	if _, err := c.Call(ctx, http.MethodGet, "/v1/conversations", nil, &out); err != nil {
		return wire.Conversation{}, err
	}
	if at := slices.IndexFunc(out.Conversations, func(v wire.Conversation) bool { return who == v.ID || who == v.In || who == v.With.ID }); at >= 0 {
		return out.Conversations[at], nil
	}
	direct := slices.DeleteFunc(out.Conversations, func(v wire.Conversation) bool { return inRoom(v.In) }) // no group stands in for a person
	found := typed.Named(direct, func(v wire.Conversation) string { return v.With.Name }, who)
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return wire.Conversation{}, &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: fmt.Sprintf("no conversation with %q", cli.Shorten(who)), Next: "outrider inbox list"}
	}
	var people []wire.User
	for _, v := range found {
		people = append(people, wire.User{Person: v.With})
	}
	return wire.Conversation{}, cli.Namesakes(people, who)
}

// labelIn is the name of a person, or of a group or room as commands take it.
func labelIn(in string, p wire.Person) string {
	if inRoom(in) {
		return "room:" + p.Label()
	}
	return p.Label()
}

// ageNote says how old a delayed message is or may be. It is empty for any other.
func ageNote(a *cli.App, m wire.Message) string {
	return say.Age{Sent: m.Sent.Time, Dated: m.Dated.Time, Delayed: m.Delayed, MayBeOld: m.MayBeOld, Overdue: m.Overdue}.Note(a.NodeNow())
}

func showLine(a *cli.App, m wire.Message) {
	text := gist(m) + saidText(m)
	if note := ageNote(a, m); note != "" {
		text = "(" + note + ") " + text
	}
	a.Printf("%s  %s > %s  %s  [%s %s]\n", cli.When(m.Sent.Time), cli.Clean(m.From.Label()), cli.Clean(labelIn(m.In, m.To)), cli.Clean(text), cli.Clean(stateText(m)), cli.Clean(m.ID))
}

func inboxDismissCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "dismiss MESSAGE",
		Short: "Remove a message from the list of failures",
		Long: `Dismiss removes a message from the list of failures without changing it. If it
fails for another reason, it is listed again.`,
		Example:     "  outrider message failures\n  outrider inbox dismiss k3v7x2ma5qhd6yw2nfzj4tbe4u",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return postAction(cmd.Context(), a, args[0], "dismiss")
		},
	}
}

func inboxWatchCmd(a *cli.App) *cobra.Command {
	var count int
	c := &cobra.Command{
		Use:   "watch",
		Short: "Print messages and their states as they change",
		Long: `Watch prints events until interrupted: new messages, state changes, file
progress and contacts. After a lost connection it resumes where it stopped. With
--json each line is one event with its name and data.`,
		Example:     "  outrider inbox watch\n  outrider inbox watch --json --count 1",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if count < 0 {
				return cli.UsageError("--count: 0 or more events")
			}
			return watchInbox(cmd.Context(), a, count)
		},
	}
	c.Flags().IntVar(&count, "count", 0, "exit after this many events (default: never)")
	return c
}

func watchInbox(ctx context.Context, a *cli.App, count int) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	// Without a session the socket gives the node's own events, which are
	// not what was asked for.
	if _, err := c.Call(ctx, http.MethodGet, "/v1/session", nil, nil); err != nil {
		return err
	}
	seen := 0
	return c.Events(ctx, func(e wire.Event) (bool, error) {
		switch e.Name {
		case "hello":
			return true, nil
		case "reset":
			if !a.JSON {
				a.Printf("(some events were missed; see outrider inbox list)\n")
				return true, a.WriteErr
			}
		}
		var m wire.Said
		if !a.JSON && json.Unmarshal(e.Data, &m) == nil && m.Muted {
			return true, nil
		}
		if err := showEvent(a, e); err != nil {
			return false, err
		}
		seen++
		return count == 0 || seen < count, a.WriteErr
	})
}

func showEvent(a *cli.App, e wire.Event) error {
	if a.JSON {
		return a.Emit(map[string]any{"event": e.Name, "data": json.RawMessage(e.Data)})
	}
	switch e.Name {
	case "message", "state", "file":
		var m wire.Message
		if json.Unmarshal(e.Data, &m) == nil && m.ID != "" {
			showLine(a, m)
			return nil
		}
	case "banner":
		var b wire.Banner
		if json.Unmarshal(e.Data, &b) == nil && b.State != "" {
			a.Printf("%s\n", cli.Clean(cli.BannerText(b)))
			return nil
		}
	}
	a.Printf("%s %s\n", cli.Clean(e.Name), cli.Clean(string(e.Data)))
	return nil
}
