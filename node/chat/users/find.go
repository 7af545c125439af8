package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/node/chat/search"
	"outrider/node/chat/talk"
)

// Limits on the work done while the session's lock is held without a break. Each batch takes a
// few milliseconds on a small computer.
const (
	entriesAtOnce = 4096
	rowsAtOnce    = 64
)

// A finder implements chat.Finder (search, paging and bulk actions) on the in-memory search index.
type finder struct {
	base
	stamps    *history.Stamps
	marks     *talk.Marks
	receipts  *receipts.Receipts
	rules     *delivery.Rules
	screens   *delivery.Screens
	lifetimes *delivery.Lifetimes
	outbox    *delivery.Outbox
	views     *views
	index     *index
	indexer   *indexer
	messages  *messages
	sender    *sender
}

// step runs one step of a long job under the lock, unless the job was cancelled.
func (f *finder) step(ctx context.Context, do func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return f.locked(do)
}

// checkListed returns ErrNotFound for a conversation that is not in the user's list.
func (f *finder) checkListed(conv chat.ConversationID) error {
	if c := f.hist.Convs[conv]; c == nil || f.views.unlisted(c) {
		return chat.ErrNotFound
	}
	return nil
}

func (f *finder) convOf(ctx context.Context, c identity.Conversation) (conv chat.ConversationID, err error) {
	if err := f.indexer.needLastMessages(ctx); err != nil {
		return conv, err
	}
	err = f.step(ctx, func() error {
		conv = f.hist.ConvOf(c)
		return f.checkListed(conv)
	})
	return conv, err
}

// shown returns a message, or nil if it does not exist or is hidden from the user.
func (f *finder) shown(id chat.MessageID) (*history.Record, error) {
	r, err := f.lifetimes.Shown(id)
	if errors.Is(history.NotFound(err), chat.ErrNotFound) || err == nil && f.marks.Hides(r.To()) {
		return nil, nil
	}
	return r, err
}

// eachEntry calls the function for a conversation's index entries in order. It releases the
// lock between batches.
func (f *finder) eachEntry(ctx context.Context, conv chat.ConversationID, do func(*search.Entry)) (err error) {
	if err := f.indexer.needConversation(ctx, conv); err != nil {
		return err
	}
	var at search.Place
	for more := true; more && err == nil; {
		err = f.step(ctx, func() error {
			l := f.index.Of(conv).After(at)
			more = len(l) > entriesAtOnce
			for _, e := range l[:min(len(l), entriesAtOnce)] {
				at = e.Place
				do(e)
			}
			return nil
		})
	}
	return err
}

// idsOf returns the IDs of a conversation's messages for which keep returns true.
func (f *finder) idsOf(ctx context.Context, conv chat.ConversationID, keep func(*search.Entry) bool) (ids []chat.MessageID, err error) {
	err = f.eachEntry(ctx, conv, func(e *search.Entry) {
		if keep(e) {
			ids = append(ids, e.ID)
		}
	})
	return ids, err
}

func every(*search.Entry) bool { return true }

// eachRow calls the function under the lock for batches of the given messages. It skips missing
// and hidden ones.
func (f *finder) eachRow(ctx context.Context, ids []chat.MessageID, do func([]*history.Record) error) error {
	for some := range slices.Chunk(ids, rowsAtOnce) {
		err := f.step(ctx, func() error {
			var rows []*history.Record
			for _, id := range some {
				if r, err := f.shown(id); err != nil {
					return err
				} else if r != nil {
					rows = append(rows, r)
				}
			}
			return do(rows)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// redate recomputes the times of a conversation's index entries if the clock was set since they
// were computed.
func (f *finder) redate(ctx context.Context, conv chat.ConversationID) error {
	ix := f.index
	base := clockBase(f.Cfg.Clock)
	clockWasSet := false
	err := f.step(ctx, func() error {
		clockWasSet = base.Sub(cmp.Or(ix.dated[conv], ix.loadedBase)).Abs() > time.Minute
		return nil
	})
	if err != nil || !clockWasSet {
		return err
	}
	ids, err := f.idsOf(ctx, conv, every)
	if err != nil {
		return err
	}
	err = f.eachRow(ctx, ids, func(rows []*history.Record) error {
		for _, r := range rows {
			ix.Stored(r)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return f.step(ctx, func() error { ix.dated[conv] = base; return nil })
}

func checkLimit(limit int) error {
	if limit < 1 || limit > chat.MaxPage {
		return fmt.Errorf("chat: a page has 1 to %d messages: %w", chat.MaxPage, chat.ErrInvalid)
	}
	return nil
}

func (f *finder) Conversation(ctx context.Context, c identity.Conversation) (row chat.Conversation, err error) {
	if err := f.indexer.needLastMessages(ctx); err != nil {
		return row, err
	}
	err = f.step(ctx, func() error {
		conv := f.hist.ConvOf(c)
		if err := f.checkListed(conv); err != nil {
			return err
		}
		row, err = f.views.row(conv, nil)
		return err
	})
	return row, err
}

func (f *finder) Window(ctx context.Context, conv chat.ConversationID, w chat.Where) (out chat.Window, err error) {
	if err := checkLimit(w.Limit); err != nil {
		return out, err
	}
	if !w.At.IsZero() {
		if err := f.redate(ctx, conv); err != nil {
			return out, err
		}
	}
	if err := f.indexer.needTail(ctx, conv, func(tail search.List) bool { return f.covers(conv, tail, w) }); err != nil {
		return out, err
	}
	out, short, err := f.windowOfTail(ctx, conv, w)
	if err != nil || !short {
		return out, err
	}
	if err := f.indexer.needConversation(ctx, conv); err != nil {
		return out, err
	}
	out, _, err = f.windowOfTail(ctx, conv, w)
	return out, err
}

// covers reports whether a window lies within the newest entries of a conversation, provided that
// their messages can all be shown.
func (f *finder) covers(conv chat.ConversationID, tail search.List, w chat.Where) bool {
	c := f.hist.Convs[conv]
	if c == nil || !w.At.IsZero() || w.Unread && countUnread(tail) < c.Unread {
		return false
	}
	cut, err := f.splitIndex(conv, tail, w)
	return err != nil || cut > w.Limit // windowOfTail reports the error
}

func countUnread(l search.List) (n int) {
	for _, e := range l {
		if e.Unread {
			n++
		}
	}
	return n
}

// windowOfTail reads a window from the entries indexed so far. It is short if it has used them up.
func (f *finder) windowOfTail(ctx context.Context, conv chat.ConversationID, w chat.Where) (out chat.Window, short bool, err error) {
	err = f.step(ctx, func() error {
		if err := f.checkListed(conv); err != nil {
			return err
		}
		tail, more := f.indexer.tail(conv)
		out, err = f.window(conv, tail, w)
		short = more && !out.Older
		return err
	})
	return out, short, err
}

func (f *finder) window(conv chat.ConversationID, l search.List, w chat.Where) (out chat.Window, err error) {
	cut, err := f.splitIndex(conv, l, w)
	if err != nil {
		return out, err
	}
	ahead, behind := w.Limit-w.Limit/2, true // by default, centre the window
	switch {
	case !w.Before.IsZero():
		ahead = 0
	case !w.After.IsZero() || w.Start:
		ahead, behind = w.Limit, false
	}
	later, end, err := f.walk(l, cut, 1, ahead)
	if err != nil {
		return out, err
	}
	if len(later) > 0 && behind {
		out.At = later[0].ID
	}
	start := cut - 1
	if behind {
		if out.Messages, start, err = f.walk(l, start, -1, w.Limit-len(later)); err != nil {
			return out, err
		}
		slices.Reverse(out.Messages)
	}
	out.Messages = append(out.Messages, later...)
	out.Older = start >= 0
	out.Newer = end < len(l)
	return out, nil
}

// splitIndex returns the index in l at which the later half of window w begins.
func (f *finder) splitIndex(conv chat.ConversationID, l search.List, w chat.Where) (int, error) {
	i := -1
	switch id := cmp.Or(w.Before, w.After, w.Around); {
	case !id.IsZero():
		row, err := f.Cfg.Store.Row(f.User, id)
		if err != nil || row.Conv != conv {
			return 0, cmp.Or(history.NotFound(err), chat.ErrNotFound)
		}
		at := search.Place{Order: row.Order, ID: id}
		i, _ = l.Find(at)
		if id == w.After {
			i = len(l) - len(l.After(at))
		}
	case w.Start:
		i = 0
	case w.Unread:
		for j, left := len(l)-1, f.hist.Convs[conv].Unread; j >= 0 && left > 0; j-- {
			if l[j].Unread {
				i, left = j, left-1
			}
		}
	case !w.At.IsZero(): // times are not always in list order, so a binary search could miss entries
		ms := w.At.UnixMilli()
		i = slices.IndexFunc(l, func(e *search.Entry) bool { return e.Sent >= ms })
	}
	if i < 0 {
		return len(l), nil
	}
	return i, nil
}

// walk reads up to n messages from index i, moving by step, which is 1 or -1. It also returns
// the next index.
func (f *finder) walk(l search.List, i, step, n int) (out []chat.Message, next int, err error) {
	for ; i >= 0 && i < len(l) && len(out) < n; i += step {
		if r, err := f.shown(l[i].ID); err != nil {
			return nil, 0, err
		} else if r != nil {
			out = append(out, f.views.view(r))
		}
	}
	return out, i, nil
}

func (f *finder) Alerts(ctx context.Context) (out []chat.Message, err error) {
	if err := f.indexer.needUrgent(ctx); err != nil {
		return nil, err
	}
	var ids []chat.MessageID
	if err := f.step(ctx, func() error { ids = f.index.Alerts(); return nil }); err != nil {
		return nil, err
	}
	err = f.eachRow(ctx, ids, func(rows []*history.Record) error {
		for _, r := range rows {
			if f.unread(r) {
				out = append(out, f.views.view(r))
			}
		}
		slices.SortFunc(out, func(a, b chat.Message) int {
			return cmp.Or(cmp.Compare(b.Precedence, a.Precedence), b.Sent.Compare(a.Sent), cmp.Compare(b.Place, a.Place))
		})
		out = out[:min(len(out), chat.MaxPage)]
		return nil
	})
	return out, err
}

// contentVisible reports whether the user may see the content of a message now.
func (f *finder) contentVisible(r *history.Record) bool {
	return f.views.readable(r) && f.rules.Withheld(r) == ""
}

func (f *finder) Days(ctx context.Context, c identity.Conversation, zone *time.Location) ([]chat.Day, error) {
	conv, err := f.convOf(ctx, c)
	if err == nil {
		err = f.redate(ctx, conv)
	}
	if err != nil {
		return nil, err
	}
	const day = 24 * 60 * 60
	days, now := map[int64]*chat.Day{}, f.Elapsed()
	err = f.eachEntry(ctx, conv, func(e *search.Entry) {
		if e.Ends <= now && !e.Unread { // expired, but not yet swept
			return
		}
		at := time.UnixMilli(e.Sent).In(zone)
		_, east := at.Zone()
		n := (at.Unix() + int64(east)) / day
		if days[n] == nil {
			days[n] = &chat.Day{Date: at.Format(time.DateOnly), First: e.ID}
		}
		days[n].Count++
	})
	var out []chat.Day
	for _, n := range slices.Sorted(maps.Keys(days)) {
		out = append(out, *days[n])
	}
	return out, err
}

// A hit is a message that may match a search. Its string form is the paging cursor, which stays
// valid after the message is erased.
type hit struct {
	sent int64
	search.Place
}

func (h hit) compare(o hit) int {
	if h.sent != o.sent {
		return cmp.Compare(h.sent, o.sent)
	}
	return h.Compare(o.Place)
}

func (h hit) String() string { return fmt.Sprintf("%d.%d.%v", h.sent, h.Order, h.ID) }

func parseHit(s string) (h hit, err error) {
	if parts := strings.SplitN(s, ".", 3); len(parts) == 3 {
		var errs [3]error
		h.sent, errs[0] = strconv.ParseInt(parts[0], 10, 64)
		h.Order, errs[1] = strconv.ParseUint(parts[1], 10, 64)
		h.ID, errs[2] = chat.ParseMessageID(parts[2])
		if errors.Join(errs[:]...) == nil {
			return h, nil
		}
	}
	return h, &chat.Plain{Text: "before must be what a search gave as next", Is: chat.ErrInvalid}
}

var errEnough = errors.New("enough")

func (f *finder) Search(ctx context.Context, s chat.Search) (found []chat.Message, next string, err error) {
	q, err := search.Parse(s.Query)
	if err = cmp.Or(err, checkLimit(s.Limit)); err != nil {
		return nil, "", err
	}
	hits, err := f.hits(ctx, s, q)
	if err != nil {
		return nil, "", err
	}
	ids := make([]chat.MessageID, len(hits))
	for i, h := range hits {
		ids[i] = h.ID
	}
	err = f.eachRow(ctx, ids, func(rows []*history.Record) error {
		for _, r := range rows {
			unopened := r.Burn > 0 && !r.Out && !r.Read // finding it would reveal its content without starting the burn timer
			switch {
			case unopened || !f.contentVisible(r) || !q.Matches(f.readableText(r)):
			case len(found) == s.Limit:
				next = hits[slices.Index(ids, found[len(found)-1].ID)].String()
				return errEnough
			default:
				found = append(found, f.views.view(r))
			}
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, "", err
	}
	return found, next, nil
}

// readableText is searchText without a position that a policy hides, so that no query can probe it.
func (f *finder) readableText(r *history.Record) string {
	if words, _ := f.rules.Words(r); words != "" {
		return words
	}
	return searchText(r)
}

// hits are the messages that may match, the newest first.
func (f *finder) hits(ctx context.Context, s chat.Search, q search.Query) (hits []hit, err error) {
	if err := f.indexer.needAll(ctx); err != nil {
		return nil, err
	}
	var before hit
	if s.Before != "" {
		if before, err = parseHit(s.Before); err != nil {
			return nil, err
		}
	}
	var convs []chat.ConversationID
	err = f.step(ctx, func() error {
		for id, c := range f.hist.Convs {
			if (s.In == c.To() || s.In.IsZero() && (s.Except == nil || !s.Except(c.To()))) && f.checkListed(id) == nil {
				convs = append(convs, id)
			}
		}
		return nil
	})
	for _, conv := range convs {
		err = cmp.Or(err, f.redate(ctx, conv), f.eachEntry(ctx, conv, func(e *search.Entry) {
			if h := (hit{e.Sent, e.Place}); e.May(q) && (s.Before == "" || h.compare(before) < 0) {
				hits = append(hits, h)
			}
		}))
	}
	slices.SortFunc(hits, func(a, b hit) int { return b.compare(a) })
	return hits, err
}
