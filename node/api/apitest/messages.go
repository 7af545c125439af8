package apitest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"outrider/node/chat"
)

// Put adds a message, or replaces the one with its ID, and sends an event unless kind is
// empty. Without a Place it comes last; places are multiples of 16.
func (u *User) Put(m chat.Message, kind chat.UpdateKind) {
	u.writing.Lock()
	defer u.writing.Unlock()
	u.put(m, kind)
}

func (u *User) put(m chat.Message, kind chat.UpdateKind) chat.Message {
	u.Edit(func(s *UserState) {
		if i := indexOf(s.Messages, m.ID); i >= 0 {
			s.Messages = slices.Clone(s.Messages)
			s.Messages[i] = m
			return
		}
		m.Place = cmp.Or(m.Place, uint64(len(s.Messages)+1)*16)
		s.Messages = append(s.Messages, m)
	})
	if kind != "" {
		u.Publish(chat.Update{Kind: kind, Message: &m, Row: new(u.row(m.In))})
	}
	return m
}

func indexOf(list []chat.Message, id chat.MessageID) int {
	return slices.IndexFunc(list, func(m chat.Message) bool { return m.ID == id })
}

// Change changes a message and sends an event, unless change fails.
func (u *User) Change(id chat.MessageID, change func(*chat.Message) error) (chat.Message, error) {
	u.writing.Lock()
	defer u.writing.Unlock()
	m, err := u.Message(context.Background(), id)
	if err != nil {
		return m, err
	}
	kind := chat.UpdateState
	if m.File != nil && m.File.Have < m.File.Total {
		kind = chat.UpdateFile
	}
	if err := change(&m); err != nil {
		return m, err
	}
	return u.put(m, kind), nil
}

// SetContent gives a file message its bytes.
func (u *User) SetContent(id chat.MessageID, data []byte) {
	u.writing.Lock()
	defer u.writing.Unlock()
	u.content[id] = data
}

// Content returns the bytes of a file message.
func (u *User) Content(id chat.MessageID) []byte {
	u.writing.Lock()
	defer u.writing.Unlock()
	return u.content[id]
}

// send numbers messages, so that scripts can predict their IDs: ff01, ff02 and so on.
func (u *User) send(m chat.Message, once string, ttl time.Duration, data []byte) (_ chat.Message, err error) {
	u.writing.Lock()
	defer u.writing.Unlock()
	if id, ok := u.once[once]; ok && once != "" {
		return u.Message(context.Background(), id)
	}
	if m.To, err = u.Partner(m.In); err != nil {
		return m, err
	}
	u.sent++
	m.ID, m.Conversation = chat.MessageID{0xff, byte(u.sent), byte(u.sent >> 8)}, chat.ConversationID(m.In.ID)
	m.From = u.Self()
	m.Out = true
	m.State = chat.StateQueued
	m.Devices = 1
	m.Sent = time.Now()
	m.Expires = m.Sent.Add(cmp.Or(ttl, 30*24*time.Hour))
	if !m.To.ID.IsZero() && !m.To.HasKeys {
		m.State = chat.StateWaiting
	}
	if sending := u.State().Sending; sending != nil {
		if err := sending(&m); err != nil {
			return m, err
		}
	}
	u.once[once], u.content[m.ID] = m.ID, data
	return u.put(m, chat.UpdateMessage), nil
}

func (u *User) Send(_ context.Context, d chat.Draft) (chat.Message, error) {
	return u.send(chat.Message{In: d.To, Type: chat.TypeText, Text: d.Text, Precedence: d.Precedence, BurnAfter: d.Burn}, d.Once, d.TTL, nil)
}

func (u *User) SendLocation(_ context.Context, d chat.LocationDraft) (chat.Message, error) {
	return u.send(chat.Message{In: d.To, Type: chat.TypeLocation, Location: &d.Location, Precedence: d.Precedence}, d.Once, d.TTL, nil)
}

func (u *User) SendFile(_ context.Context, d chat.FileDraft, r io.Reader) (chat.Message, error) {
	data, err := io.ReadAll(r)
	if err != nil {
		return chat.Message{}, fmt.Errorf("chat: read file: %w", err)
	}
	n := uint64(len(data))
	file := &chat.File{Name: d.Name, Size: n, MediaType: d.MediaType, Preview: d.Preview, Have: n, Total: n, Complete: true}
	return u.send(chat.Message{In: d.To, Type: chat.TypeFile, File: file, Precedence: d.Precedence, BurnAfter: d.Burn}, d.Once, d.TTL, data)
}

func (u *User) OpenFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	m, err := u.Message(ctx, id)
	switch {
	case m.File == nil:
		return chat.File{}, nil, cmp.Or(err, chat.ErrNotFound)
	case !m.File.Complete:
		return *m.File, nil, chat.ErrNotComplete
	}
	file, data := *m.File, u.Content(id)
	file.Size = uint64(len(data))
	return file, io.NopCloser(bytes.NewReader(data)), nil
}

func (u *User) FollowFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	return u.OpenFile(ctx, id)
}

func (u *User) Message(_ context.Context, id chat.MessageID) (chat.Message, error) {
	all := u.State().Messages
	if i := indexOf(all, id); i >= 0 {
		return all[i], nil
	}
	return chat.Message{}, fmt.Errorf("%w: no such message", chat.ErrNotFound)
}

func (u *User) Why(ctx context.Context, id chat.MessageID) (why chat.Why, err error) {
	why = u.State().Why
	why.Message, err = u.Message(ctx, id)
	return why, err
}

// setState moves an outgoing message to a state, unless it has ended in another.
func (u *User) setState(id chat.MessageID, to chat.State) (chat.Message, error) {
	return u.Change(id, func(m *chat.Message) error {
		if !m.Out || m.State != to && (m.State == chat.StateRecalled || m.State == chat.StateExpired) {
			return fmt.Errorf("%w: it was %s", chat.ErrState, m.State)
		}
		m.State, m.Reason = to, chat.Reason{}
		return nil
	})
}

func (u *User) Retry(_ context.Context, id chat.MessageID) (chat.Message, error) {
	return u.setState(id, chat.StateQueued)
}

func (u *User) Recall(_ context.Context, id chat.MessageID) (chat.Message, error) {
	return u.setState(id, chat.StateRecalled)
}

func (u *User) Read(_ context.Context, id chat.MessageID) (chat.Message, error) {
	return u.Change(id, func(m *chat.Message) error { m.State, m.Unread = chat.StateRead, false; return nil })
}

func (u *User) Dismiss(_ context.Context, id chat.MessageID) (chat.Message, error) {
	return u.Change(id, func(m *chat.Message) error { m.Dismissed = true; return nil })
}
