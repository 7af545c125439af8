// Package chatcmd has the commands for conversations: send, inbox, message, group, room, file,
// photo, saved and location.
package chatcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/typed"
)

// textMax is the longest text taken, in bytes; the node's limit is lower or
// the same.
const textMax = 128 << 10

// onceMax is the longest name of an act, in bytes; the node's limit.
const onceMax = 128

// precedences in the order of urgency, as the API spells them.
var precedences = []string{"routine", "priority", "immediate", "flash"}

// sendFlags are common to everything that is sent.
type sendFlags struct {
	precedence string
	ttl        string
	once       string
	whole      bool // of a file: never only its changes
	screenshot bool
}

func (f *sendFlags) add(c *cobra.Command) {
	c.Flags().StringVarP(&f.precedence, "precedence", "p", "", "routine, priority, immediate or flash (default routine)")
	c.Flags().StringVar(&f.once, "once", "", "idempotency key: repeating the command with it sends nothing twice (default: random)")
	c.Flags().StringVar(&f.ttl, "ttl", "", "lifetime, 1m to 366d, such as 90m, 36h or 5d (default and maximum: the network's limit)")
}

// parse checks the flags; ttl is in whole seconds, 0 = not given.
func (f *sendFlags) parse() (precedence string, ttlS int64, err error) {
	p := strings.ToLower(f.precedence)
	if p != "" && !slices.Contains(precedences, p) {
		return "", 0, cli.UsageError("--precedence %q: use one of %s", cli.Shorten(f.precedence), strings.Join(precedences, ", "))
	}
	if len(f.once) > onceMax {
		return "", 0, cli.UsageError("--once: at most %d characters", onceMax)
	}
	if f.once == "" {
		f.once = cli.NewOnce()
	}
	if f.ttl == "" {
		return p, 0, nil
	}
	d, err := cli.ParseSpan(f.ttl, time.Minute, cli.SpanMax)
	if err != nil {
		return "", 0, cli.UsageError("--ttl %q: %v", cli.Shorten(f.ttl), err)
	}
	return p, int64(d / time.Second), nil
}

// burnFlag is common to what can be shredded after reading.
type burnFlag struct{ after string }

func (b *burnFlag) add(c *cobra.Command) {
	c.Flags().StringVar(&b.after, "burn", "", "erase it at the recipient this long after reading, 1s to 366d, such as 30s or 10m")
}

// seconds is 0 for a message that does not burn.
func (b burnFlag) seconds() (int64, error) {
	if b.after == "" {
		return 0, nil
	}
	d, err := cli.ParseDuration(b.after)
	if err != nil {
		return 0, cli.UsageError("--burn %q: %v", cli.Shorten(b.after), err)
	}
	return int64(d / time.Second), nil
}

// textFlags are those of a text.
type textFlags struct {
	sendFlags
	burn    burnFlag
	askAck  bool
	preview bool
	replyTo string
}

func (f *textFlags) add(c *cobra.Command) {
	f.sendFlags.add(c)
	f.burn.add(c)
	c.Flags().BoolVar(&f.askAck, "ask-ack", false, "ask each recipient to acknowledge it (see outrider message show)")
	c.Flags().BoolVar(&f.preview, "preview", false, "add the title of the first URL in the text, if a policy allows it")
}

func SendCmd(a *cli.App) *cobra.Command {
	var f textFlags
	c := &cobra.Command{
		Use:   "send TO TEXT...",
		Short: "Send a text message",
		Long: `Send writes a text message. TO is a user's name or id, the title of a group or
room, or the field "in" from "outrider inbox list --json". If a user has the
same name as a room, write room:TITLE. With - for TEXT it reads standard input.

It returns once the message is on this node's disk. Delivery then continues
automatically, even after a power cut. If the recipient's keys have not arrived
yet, the message waits for them.`,
		Example:     "  outrider send bravo \"bridge is down, use the ford\"\n  outrider send bravo --precedence flash --ttl 30m contact north\n  outrider send bravo --burn 30s \"the code is 4711\"\n  date | outrider send bravo -",
		Args:        cobra.MinimumNArgs(2),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return sendText(cmd.Context(), a, args[0], args[1:], f)
		},
	}
	f.add(c)
	return c
}

func sendText(ctx context.Context, a *cli.App, to string, words []string, f textFlags) error {
	precedence, ttl, err := f.parse()
	if err != nil {
		return err
	}
	burnS, err := f.burn.seconds()
	if err != nil {
		return err
	}
	text, err := textOf(a, words)
	if err != nil {
		return err
	}
	if f.preview {
		text = withPreview(ctx, a, text)
	}
	in := wire.NewText{Draft: draftTo(to, precedence, ttl), Text: text, BurnS: burnS, ReplyTo: f.replyTo, AskAck: f.askAck}
	return postTo(ctx, a, "/v1/messages", f.sendFlags, &in.Draft, &in)
}

// withPreview adds a preview to a text. For want of one no message stays unsent.
func withPreview(ctx context.Context, a *cli.App, text string) string {
	var p wire.LinkPreview
	c, err := a.Client()
	if err == nil {
		_, err = c.Call(ctx, http.MethodPost, "/v1/link-preview", wire.LinkPreview{Text: text}, &p)
	}
	if err == nil && len(text)+len(p.Text) >= textMax {
		err = errors.New("it would be too long")
	}
	if err != nil {
		fmt.Fprintf(a.Err, "outrider: the text has no preview: %s\n", cli.Clean(err.Error()))
		return text
	}
	return text + "\n" + p.Text
}

// textOf joins words, or reads standard input for a dash.
func textOf(a *cli.App, words []string) (string, error) {
	text := strings.Join(words, " ")
	if text == "-" {
		const most = 2*textMax + 4 // UTF-16 needs up to twice the bytes
		b, err := io.ReadAll(io.LimitReader(a.In, most+1))
		if err != nil {
			return "", fmt.Errorf("read standard input: %w", err)
		}
		if len(b) > most {
			return "", cli.UsageError("the text is longer than %d KiB; send it as a file", textMax>>10)
		}
		if text, err = typed.Text(b); err != nil {
			return "", cli.UsageError("the text: %v; or send it as a file", err)
		}
		text = strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r")
	}
	switch {
	case text == "":
		return "", cli.UsageError("the text is empty")
	case len(text) > textMax:
		return "", cli.UsageError("the text is longer than %d KiB; send it as a file", textMax>>10)
	case !utf8.ValidString(text):
		return "", cli.UsageError("the text is not UTF-8; send it as a file")
	}
	return text, nil
}

// draftTo is what everything that is sent has in common; 0 seconds mean the
// network's own time.
func draftTo(to, precedence string, ttlS int64) wire.Draft {
	d := wire.Draft{Precedence: precedence}
	d.To, d.In = cli.Recipient(to)
	if ttlS > 0 {
		d.TTLS = &ttlS
	}
	return d
}

// post sends something and prints what became of it; f names the act and the
// time that was asked for.
func post(ctx context.Context, a *cli.App, path string, f sendFlags, in any) error {
	return postTo(ctx, a, path, f, new(wire.Draft), in)
}

// sendOrTryTitle calls send. If no person has the name in the draft, it changes the draft to the
// group or room with that title, and calls send again. It reports whether it has tried that.
func sendOrTryTitle(draft *wire.Draft, send func() error) (byTitle bool, err error) {
	err = send()
	if draft.To == "" || !cli.HasCode(err, "not_found") {
		return false, err
	}
	draft.To, draft.In = "", "room:"+draft.To
	if roomErr := send(); !cli.HasCode(roomErr, "not_found") {
		err = roomErr
	}
	return true, err
}

// withRecipient returns an upload's query, with the recipient of the draft.
func withRecipient(q url.Values, draft wire.Draft) string {
	if draft.In != "" {
		return q.Encode() + "&in=" + url.QueryEscape(draft.In)
	}
	return q.Encode() + "&to=" + url.QueryEscape(draft.To)
}

// showSentTo is ShowSent, and points out if the recipient's name was taken as a title.
func showSentTo(a *cli.App, m wire.Message, byTitle bool) {
	ShowSent(a, m)
	if byTitle {
		a.Printf("  to everybody in %s\n", cli.Clean(m.To.Name))
	}
}

// postTo is post for a request that contains the draft, whose recipient may be a title.
func postTo(ctx context.Context, a *cli.App, path string, f sendFlags, draft *wire.Draft, in any) error {
	var m wire.Message
	c, err := a.Client()
	if err != nil {
		return err
	}
	archiveNotice(ctx, a, c)
	var raw json.RawMessage
	send := func() (err error) {
		raw, err = c.Call(ctx, http.MethodPost, path, in, &m)
		return err
	}
	byTitle, err := sendOrTryTitle(draft, func() error { return c.SendOnce(ctx, f.once, send) })
	if err != nil {
		return err
	}
	return a.Answer(raw, func() {
		showSentTo(a, m, byTitle)
		cutText(a, m, f)
		a.KeyNotes(ctx, c, func(p wire.User) bool { return p.ID == m.To.ID })
	})
}

// cutText says that the network keeps a message for less long than was asked for.
func cutText(a *cli.App, m wire.Message, f sendFlags) {
	asked, err := cli.ParseSpan(f.ttl, time.Minute, cli.SpanMax)
	if err != nil || m.Sent.IsZero() || m.Expires.IsZero() {
		return
	}
	who := "this network"
	if inRoom(m.In) {
		who = "the room or the network"
	}
	if given := m.Expires.Sub(m.Sent.Time).Round(time.Minute); given < asked-time.Minute {
		a.Printf("  it is kept for %s, the most %s allows, not for %s\n", cli.SpanText(given), who, cli.SpanText(asked))
	}
}

func ShowSent(a *cli.App, m wire.Message) {
	a.Printf("%s %s\n", cli.Clean(m.ID), cli.Clean(stateText(m)))
	switch m.ReasonCode {
	case "underway": // the usual case, whose hint is "nothing to do"
		a.Printf("  stored on this node; it is delivered automatically\n")
		return
	case "unknown_id", "no_keys", "no_archive_keys", "archive_revoked", "archive_key_changed", "partner_archive_absent",
		"archive_absent", "reader_needs_archive", "recipient_frozen", "no_contact": // their hints refer to the reason
		a.Printf("  %s\n", cli.Clean(m.Reason))
	}
	if m.Hint != "" {
		a.Printf("  %s\n", cli.Clean(m.Hint))
	}
}

// stateText is a message's state in the words of the state table.
func stateText(m wire.Message) string {
	s := m.State
	if got, read := readersWith(m); got > 0 && inRoom(m.In) && s != "recalled" {
		return fmt.Sprintf("delivered to %d of %d, read by %d", got, len(m.Readers), read) + unfetchedText(m)
	}
	if m.Delivered != nil && (s == "delivered" || m.Delivered.N > 0) {
		s = fmt.Sprintf("%s %d/%d", s, m.Delivered.N, m.Delivered.M)
	}
	switch {
	case !m.Outgoing || m.State != "delivered":
		return s
	case m.ReasonCode == "at_gateway":
		return "at the gateway, not confirmed"
	case m.Fetched:
		return s + ", on their phone"
	}
	return s + ", at their node"
}

// unfetchedText counts the people whose node has a message that their phone has not confirmed.
func unfetchedText(m wire.Message) string {
	n := 0
	for _, r := range m.Readers {
		if r.State == "delivered" && !r.Fetched {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", %d only at their node", n)
}

// inRoom tells whether a conversation is a group or a room.
func inRoom(in string) bool { return strings.HasPrefix(in, string(chat.KindRoom)+":") }

// readersWith counts the people who have a message, and those of them who have read it.
func readersWith(m wire.Message) (got, read int) {
	for _, r := range m.Readers {
		switch r.State {
		case "read":
			got, read = got+1, read+1
		case "delivered":
			got++
		}
	}
	return got, read
}

// archiveNotice says who archives, before something is sent. It says nothing
// when the node cannot tell: sending then tells why.
func archiveNotice(ctx context.Context, a *cli.App, c *cli.Client) {
	var v wire.Archive
	if _, err := c.Call(ctx, http.MethodGet, "/v1/archive", nil, &v); err != nil {
		return
	}
	for _, r := range v.Readers {
		if r.Network != "" {
			_, _ = fmt.Fprintf(a.Err, "messages with users of %s are ", cli.Clean(r.Network))
		}
		_, _ = fmt.Fprintf(a.Err, "archived by %s\n", cli.Clean(r.User.Name))
		if !r.Stops.IsZero() {
			_, _ = fmt.Fprintf(a.Err, "without contact with the archive, only emergencies are sent from %s\n", r.Stops.UTC().Format("2006-01-02 15:04 UTC"))
		}
	}
}
