package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// A timeline lists conversations and messages.
type timeline struct {
	base
	recs        *history.Records
	marks       *talk.Marks
	rules       *delivery.Rules
	undelivered *delivery.Undelivered
	lifetimes   *delivery.Lifetimes
	pins        *delivery.Pins
	views       *views
	finder      *finder
}

// Conversations lists all conversations: the pinned ones, then the others, each the newest first.
func (tl *timeline) Conversations(ctx context.Context) ([]chat.Conversation, error) {
	if err := tl.finder.indexer.needLastMessages(ctx); err != nil {
		return nil, err
	}
	if err := tl.lock(); err != nil {
		return nil, err
	}
	defer tl.mu.Unlock()
	var out []chat.Conversation
	for id, c := range tl.hist.Convs {
		if tl.views.unlisted(c) {
			continue
		}
		conv, err := tl.views.row(id, nil)
		if err != nil {
			return nil, err
		}
		out = append(out, conv)
	}
	slices.SortFunc(out, func(a, b chat.Conversation) int {
		ca, cb := tl.hist.Convs[a.ID], tl.hist.Convs[b.ID] // by lived time: a clock that stood ahead holds none on top
		return cmp.Or(cmp.Compare(markValue(b.Pinned), markValue(a.Pinned)), cmp.Compare(cb.At, ca.At), cmp.Compare(cb.AtMS, ca.AtMS), a.To.Compare(b.To))
	})
	return out, nil
}

// Messages returns the newest limit messages of a conversation, or those
// before a message; the newest is last.
func (tl *timeline) Messages(ctx context.Context, conv chat.ConversationID, before chat.MessageID, limit int) ([]chat.Message, error) {
	w, err := tl.finder.Window(context.WithoutCancel(ctx), conv, chat.Where{Before: before, Limit: limit})
	return w.Messages, err
}

// Failures lists what cannot go on without something happening: messages that
// have failed, have expired undelivered, or wait for keys; oldest first. What
// the user dismissed stays out while it is in the same state.
func (tl *timeline) Failures(context.Context) ([]chat.Message, error) {
	if err := tl.lock(); err != nil {
		return nil, err
	}
	defer tl.mu.Unlock()
	var out []chat.Message
	for id := range tl.undelivered.Ids {
		r, err := tl.hist.Get(id)
		if errors.Is(err, chat.ErrNotFound) || errors.Is(err, history.ErrUnreadable) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("chat: list failures: %w", err)
		}
		if st := tl.lifetimes.StateOf(r); stuck(st) && r.Aside != st && !r.Remark() && !r.Unlisted && !(st == chat.StateExpired && r.Unreceipted()) {
			out = append(out, tl.views.view(r))
		}
	}
	slices.SortFunc(out, func(a, b chat.Message) int { return a.Sent.Compare(b.Sent) })
	return out, nil
}

// Files lists the messages with files of all conversations, the newest first:
// at most limit of those older than before. A file whose content was shredded
// is not among them.
func (tl *timeline) Files(_ context.Context, before chat.MessageID, limit int) ([]chat.Message, error) {
	if err := checkLimit(limit); err != nil {
		return nil, err
	}
	if err := tl.lock(); err != nil {
		return nil, err
	}
	defer tl.mu.Unlock()
	var end *history.Record
	if !before.IsZero() {
		r, err := tl.hist.Get(before)
		if err != nil {
			return nil, history.NotFound(err)
		}
		end = r
	}
	var found []*history.Record
	for _, id := range tl.pins.All() {
		r, err := tl.hist.Get(id)
		switch {
		case errors.Is(err, chat.ErrNotFound), errors.Is(err, history.ErrUnreadable): // another user's
			continue
		case err != nil:
			return nil, fmt.Errorf("chat: list files: %w", err)
		}
		if r.File == nil || r.Arch != nil || r.Saved() || tl.marks.Hides(r.To()) || tl.rules.Withheld(r) != "" || tl.lifetimes.Ending(r) != delivery.EndsLater || end != nil && tl.views.compareByLocalTime(r, end) >= 0 {
			continue
		}
		found = append(found, r)
	}
	slices.SortFunc(found, func(a, b *history.Record) int { return tl.views.compareByLocalTime(b, a) })
	out := make([]chat.Message, 0, min(limit, len(found)))
	for _, r := range found[:min(limit, len(found))] {
		out = append(out, tl.views.view(r))
	}
	return out, nil
}
