package apitest

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// newest returns the wanted messages, the last sent first.
func (u *User) newest(wanted func(chat.Message) bool) []chat.Message {
	list := filter(u.State().Messages, wanted)
	slices.Reverse(list)
	slices.SortStableFunc(list, func(a, b chat.Message) int { return b.Sent.Compare(a.Sent) })
	return list
}

// row sums up a conversation. Last is nil if it has no messages.
func (u *User) row(in identity.Conversation) chat.Conversation {
	row, all := chat.Conversation{To: in}, u.State().Messages
	row.With, _ = u.Partner(in)
	for i := range all {
		if m := &all[i]; m.In == in {
			if row.Last == nil || m.Place >= row.Last.Place {
				row.ID, row.Last = m.Conversation, m
			}
			if m.Unread {
				row.Unread++
			}
		}
	}
	return row
}

func (u *User) Conversations(context.Context) (rows []chat.Conversation, _ error) {
	seen := map[identity.Conversation]bool{}
	for _, m := range u.State().Messages {
		if !seen[m.In] {
			seen[m.In] = true
			rows = append(rows, u.row(m.In))
		}
	}
	slices.SortStableFunc(rows, func(a, b chat.Conversation) int { return b.Last.Sent.Compare(a.Last.Sent) })
	return rows, nil
}

func (u *User) Messages(ctx context.Context, conv chat.ConversationID, before chat.MessageID, limit int) ([]chat.Message, error) {
	w, err := finder{u: u}.Window(ctx, conv, chat.Where{Before: before, Limit: limit})
	return w.Messages, err
}

func (u *User) Files(_ context.Context, before chat.MessageID, limit int) ([]chat.Message, error) {
	all := u.newest(func(m chat.Message) bool { return m.File != nil })
	all = all[indexOf(all, before)+1:]
	return all[:min(limit, len(all))], nil
}

func (u *User) Places(context.Context) ([]chat.Message, error) {
	return u.newest(func(m chat.Message) bool { return m.Location != nil && !m.Out }), nil
}

func (u *User) Failures(context.Context) ([]chat.Message, error) {
	return filter(u.State().Messages, func(m chat.Message) bool {
		return m.Out && !m.Dismissed && (m.State == chat.StateFailed || m.State == chat.StateExpired || m.State == chat.StateWaiting)
	}), nil
}

// These types embed a nil interface for the methods that no test needs. Calling one
// panics, which the server logs and answers with status 500.
type (
	talk struct {
		chat.Talk
		u *User
	}
	finder struct {
		chat.Finder
		u *User
	}
	noItems          struct{ chat.Items }
	noSavedFiles     struct{ chat.Drawers }
	noSecurityGroups struct{ chat.RoomDesk }
)

func (u *User) Talk() chat.Talk         { return talk{u: u} }
func (u *User) RoomDesk() chat.RoomDesk { return noSecurityGroups{} }
func (t talk) Find() chat.Finder        { return finder{u: t.u} }
func (talk) Items() chat.Items          { return noItems{} }
func (talk) Drawers() chat.Drawers      { return noSavedFiles{} }

func (talk) Starred(context.Context) ([]chat.Message, error)                    { return nil, nil }
func (talk) Marked(context.Context) ([]chat.Marked, error)                      { return nil, nil }
func (talk) Tracks(context.Context, time.Time, time.Time) ([]chat.Track, error) { return nil, nil }
func (noItems) List(context.Context, string, string) ([]chat.Item, error)       { return nil, nil }
func (noSavedFiles) Search(context.Context, string) ([]chat.Entry, error)       { return nil, nil }
func (noSecurityGroups) SecurityGroups(context.Context) ([]chat.SecurityGroup, error) {
	return nil, nil
}

func (f finder) Window(_ context.Context, conv chat.ConversationID, at chat.Where) (w chat.Window, _ error) {
	all := filter(f.u.State().Messages, func(m chat.Message) bool { return m.Conversation == conv })
	slices.SortStableFunc(all, func(a, b chat.Message) int { return cmp.Compare(a.Place, b.Place) })
	named := cmp.Or(at.Before, at.After, at.Around)
	i := slices.IndexFunc(all, func(m chat.Message) bool { return m.ID == named || at.Unread && m.Unread })
	from, to := len(all)-at.Limit, len(all)
	switch {
	case len(all) == 0, i < 0 && !named.IsZero():
		return w, chat.ErrNotFound
	case at.Start, !at.After.IsZero():
		from, to = i+1, min(to, i+1+at.Limit)
	case !at.Before.IsZero():
		from, to = i-at.Limit, i
	case i >= 0:
		w.At, to = all[i].ID, min(to, i+(at.Limit+1)/2)
		from = to - at.Limit
	}
	w.Messages = all[max(0, from):to]
	w.Older = from > 0
	w.Newer = to < len(all)
	return w, nil
}

func (f finder) Conversation(_ context.Context, in identity.Conversation) (chat.Conversation, error) {
	row := f.u.row(in)
	if row.Last == nil {
		return row, chat.ErrNotFound
	}
	return row, nil
}

// Search finds texts that contain the query, all in one answer.
func (f finder) Search(_ context.Context, s chat.Search) ([]chat.Message, string, error) {
	return f.u.newest(func(m chat.Message) bool {
		return (s.In.IsZero() || s.In == m.In) && strings.Contains(strings.ToLower(m.Text), strings.ToLower(s.Query))
	}), "", nil
}

func (f finder) Alerts(context.Context) ([]chat.Message, error) {
	unread := func(p bundle.Precedence) []chat.Message {
		return f.u.newest(func(m chat.Message) bool { return m.Unread && m.Precedence == p })
	}
	return append(unread(bundle.Flash), unread(bundle.Immediate)...), nil
}

func (f finder) Read(ctx context.Context, in identity.Conversation, ids []chat.MessageID) (err error) {
	for _, m := range f.u.State().Messages {
		if err == nil && m.In == in && m.Unread && slices.Contains(ids, m.ID) {
			_, err = f.u.Read(ctx, m.ID)
		}
	}
	return err
}

func (f finder) Skip(ctx context.Context, in identity.Conversation, upTo chat.MessageID) error {
	f.u.writing.Lock()
	defer f.u.writing.Unlock()
	last, err := f.u.Message(ctx, upTo)
	if err != nil {
		return err
	}
	f.u.Edit(func(s *UserState) {
		s.Messages = changed(s.Messages, func(m *chat.Message) { m.Unread = m.Unread && (m.In != in || m.Place > last.Place) })
	})
	f.u.Publish(chat.Update{Kind: chat.UpdateRead, Room: in, UpTo: upTo, Row: new(f.u.row(in))})
	return nil
}
