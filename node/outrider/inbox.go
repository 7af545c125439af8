package main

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
	"outrider/offline/typed"
)

func inboxCmd(a *app) *cobra.Command {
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

func inboxListCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 1 || limit > 200 {
				return usageError("--limit: 1 to 200 messages")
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

func listConversations(ctx context.Context, a *app) error {
	var out wire.Conversations
	c, err := a.client()
	if err != nil {
		return err
	}
	raw, err := c.call(ctx, http.MethodGet, "/v1/conversations", nil, &out)
	if err != nil {
		return err
	}
	return a.answer(raw, func() {
		rows := [][]string{}
		for _, c := range out.Conversations {
			row := []string{labelIn(c.In, c.With), strconv.Itoa(c.Unread), "", ""}
			if marks := marksText(c.Marks); marks != "" {
				row[0] += " (" + marks + ")"
			}
			if c.Last != nil {
				row[2], row[3] = when(c.Last.Sent.Time), gist(*c.Last)
			}
			rows = append(rows, row)
		}
		a.tableOr("no conversations yet", []string{"WITH", "UNREAD", "LAST", ""}, rows)
		a.keyNotes(ctx, c, func(p wire.User) bool {
			return slices.ContainsFunc(out.Conversations, func(c wire.Conversation) bool { return c.With.ID == p.ID })
		})
		heldNotes(ctx, a, c, func(wire.Person) bool { return true })
	})
}

func listMessages(ctx context.Context, a *app, who, before string, limit int, read reading) error {
	seen, err := read.seen(a)
	if err != nil {
		return err
	}
	c, err := a.client()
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
	raw, err := c.call(ctx, http.MethodGet, "/v1/conversations/"+url.PathEscape(with.ID)+"/messages?"+q.Encode(), nil, &out)
	if err != nil {
		return err
	}
	err = a.answer(raw, func() {
		for _, m := range out.Messages {
			showLine(a, m)
		}
		a.keyNotes(ctx, c, func(p wire.User) bool { return p.ID == with.With.ID })
		heldNotes(ctx, a, c, func(p wire.Person) bool { return p.ID == with.With.ID })
	})
	if err != nil || !seen {
		return err
	}
	return read.tell(ctx, a, c, out.Messages, false)
}

// findConversation finds the conversation with a user by name or identifier.
func findConversation(ctx context.Context, c *client, who string) (wire.Conversation, error) {
	if _, titled := wire.RoomTitle(who); titled {
		var r wire.Room
		_, err := c.call(ctx, http.MethodGet, roomPath(who, ""), nil, &r)
		return wire.Conversation{ID: r.Conversation, In: r.In, With: wire.Person{Name: r.Title}}, err
	}
	var out wire.Conversations
	if _, err := c.call(ctx, http.MethodGet, "/v1/conversations", nil, &out); err != nil {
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
		return wire.Conversation{}, &failure{exit: exitMissing, code: "not_found", message: fmt.Sprintf("no conversation with %q", shorten(who)), next: "outrider inbox list"}
	}
	var people []wire.User
	for _, v := range found {
		people = append(people, wire.User{Person: v.With})
	}
	return wire.Conversation{}, namesakes(people, who)
}

// labelIn is the name of a person, or of a group or room as commands take it.
func labelIn(in string, p wire.Person) string {
	if inRoom(in) {
		return "room:" + p.Label()
	}
	return p.Label()
}

func showLine(a *app, m wire.Message) {
	a.printf("%s  %s > %s  %s  [%s %s]\n", when(m.Sent.Time), clean(m.From.Label()), clean(labelIn(m.In, m.To)), clean(gist(m)+saidText(m)), clean(stateText(m)), clean(m.ID))
}

func inboxDismissCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "dismiss MESSAGE",
		Short: "Remove a message from the list of failures",
		Long: `Dismiss removes a message from the list of failures without changing it. If it
fails for another reason, it is listed again.`,
		Example:     "  outrider message failures\n  outrider inbox dismiss k3v7x2ma5qhd6yw2nfzj4tbe4u",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return postAction(cmd.Context(), a, args[0], "dismiss")
		},
	}
}

func inboxWatchCmd(a *app) *cobra.Command {
	var count int
	c := &cobra.Command{
		Use:   "watch",
		Short: "Print messages and their states as they change",
		Long: `Watch prints events until interrupted: new messages, state changes, file
progress and contacts. After a lost connection it resumes where it stopped. With
--json each line is one event with its name and data.`,
		Example:     "  outrider inbox watch\n  outrider inbox watch --json --count 1",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if count < 0 {
				return usageError("--count: 0 or more events")
			}
			return watchInbox(cmd.Context(), a, count)
		},
	}
	c.Flags().IntVar(&count, "count", 0, "exit after this many events (default: never)")
	return c
}

func watchInbox(ctx context.Context, a *app, count int) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	// Without a session the socket gives the node's own events, which are
	// not what was asked for.
	if _, err := c.call(ctx, http.MethodGet, "/v1/session", nil, nil); err != nil {
		return err
	}
	seen := 0
	return c.events(ctx, func(e wire.Event) (bool, error) {
		switch e.Name {
		case "hello":
			return true, nil
		case "reset":
			if !a.json {
				a.printf("(some events were missed; see outrider inbox list)\n")
				return true, a.werr
			}
		}
		var m wire.Said
		if !a.json && json.Unmarshal(e.Data, &m) == nil && m.Muted {
			return true, nil
		}
		if err := showEvent(a, e); err != nil {
			return false, err
		}
		seen++
		return count == 0 || seen < count, a.werr
	})
}

func showEvent(a *app, e wire.Event) error {
	if a.json {
		return a.emit(map[string]any{"event": e.Name, "data": json.RawMessage(e.Data)})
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
			a.printf("%s\n", clean(bannerText(b)))
			return nil
		}
	}
	a.printf("%s %s\n", clean(e.Name), clean(string(e.Data)))
	return nil
}
