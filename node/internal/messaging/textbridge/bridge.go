package textbridge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/messaging/fieldreport"
	"outrider/node/internal/transport/modem"
)

const (
	// Each direction has this rate. Incoming texts take airtime too, on their way to the members.
	textEvery = 2 * time.Minute
	textBurst = 10

	maxHeld = 50   // incoming texts that wait for a login
	window  = 1000 // the newest messages of a room, among which texts wait: more than a day of incoming ones
	page    = 50   // messages that are read at once, and sent ones that may overtake another
	maxName = 24   // bytes of a member's name on the air
)

// A bridge joins one channel to one room.
type bridge struct {
	stored
	inRate, outRate *rate.Limiter

	held   []modem.Text
	seen   [][2]uint32 // sender and id of the last texts
	behind bool        // the room may have unsent texts

	sent, received, dropped int
}

func newBridge(s stored) *bridge {
	return &bridge{stored: s, behind: true, inRate: rate.NewLimiter(rate.Every(textEvery), textBurst), outRate: rate.NewLimiter(rate.Every(textEvery), textBurst)}
}

func (b *bridge) in() identity.Conversation {
	return identity.Conversation{Kind: chat.KindRoom, ID: b.Room}
}

func (b *bridge) busy() bool { return b.behind || len(b.held) > 0 }

// hold queues a text for the room, within the limits.
func (b *bridge) hold(t modem.Text) {
	switch id := [2]uint32{t.From, t.ID}; {
	case slices.Contains(b.seen, id):
	case len(b.held) >= maxHeld || !b.inRate.Allow():
		b.dropped++
	default:
		b.held = append(b.held, t)
		b.seen = append(b.seen[max(0, len(b.seen)-maxHeld):], id)
	}
}

// post writes the held texts to the room. The warning is part of the text, so every client shows it.
func (b *bridge) post(ctx context.Context, user Session) {
	for ; len(b.held) > 0; b.held = b.held[1:] {
		t := b.held[0]
		_, err := user.Send(ctx, chat.Draft{
			To: b.in(), Relayed: true, Text: fmt.Sprintf("[unverified Meshtastic sender] %s: %s", t.Name, t.Body),
			Once: fmt.Sprintf("meshtastic/%x/%x", t.From, t.ID),
		})
		switch {
		case err == nil:
			b.received++
		case errors.Is(err, chat.ErrRepeat), errors.Is(err, chat.ErrInvalid):
			b.dropped++
		default:
			return
		}
	}
}

func newest(ctx context.Context, user Session, room chat.Room, before chat.MessageID, n int) ([]chat.Message, error) {
	all, err := user.Messages(ctx, room.Conversation, before, n)
	if errors.Is(err, chat.ErrNotFound) { // nothing was said yet
		return nil, nil
	}
	return all, err
}

func (b *bridge) skipHistory(ctx context.Context, user Session, room chat.Room) error {
	last, err := newest(ctx, user, room, chat.MessageID{}, 1)
	if len(last) > 0 {
		b.After = last[0].Place
	}
	return err
}

// unsent reads the room each time, so that what was recalled or has expired meanwhile stays inside.
func (b *bridge) unsent(ctx context.Context, user Session, room chat.Room) ([]chat.Message, error) {
	var all []chat.Message
	for before := (chat.MessageID{}); len(all) < window; before = all[0].ID {
		older, err := newest(ctx, user, room, before, page)
		if err != nil {
			return nil, err
		}
		all = append(older, all...)
		if len(older) < page || older[0].Place <= b.After {
			break
		}
	}
	return slices.DeleteFunc(all, func(m chat.Message) bool {
		doubtful := !m.Out && m.Reason.Code != ""        // outsiders would not see the warning
		private := !m.Public || fieldreport.Of(m) != nil // a report has a grid that nobody typed
		return private || m.Text == "" || m.BurnAfter > 0 || doubtful || m.Place <= b.After || slices.Contains(b.Sent, m.Place)
	}), nil
}

func (b *bridge) noteSent(m chat.Message) {
	b.outRate.Allow()
	b.sent++
	b.Sent = append(b.Sent, m.Place)
	slices.Sort(b.Sent)
	if len(b.Sent) > page {
		b.After, b.Sent = b.Sent[0], b.Sent[1:]
	}
}

// plainText is a message as one line of one packet.
func plainText(m chat.Message) string {
	return clip(clip(m.From.Name, maxName)+": "+strings.Join(strings.Fields(m.Text), " "), modem.MaxText)
}

func clip(s string, limit int) string {
	const more = "…"
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit-len(more)], "") + more
}
