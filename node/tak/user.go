package tak

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"outrider/atak"
	"outrider/mesh/identity"
	"outrider/mesh/memory"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/folder"
	"outrider/node/internal/messaging/pictures"
)

// An account implements atak.User for one unlocked user.
type account struct {
	bridge    *Bridge
	id        identity.UserID
	session   *users.Session
	spoolKeys [][32]byte // keys of the bridge's encrypted file store; the current key is last
	once      sync.Once

	recentCopy pictures.Recent
}

var _ atak.User = (*account)(nil)

func (u *account) Self() atak.Person  { return personOf(u.session.Self()) }
func (u *account) SpoolKey() [32]byte { return u.spoolKeys[len(u.spoolKeys)-1] }

// EarlierSpoolKeys returns the previous keys, with which files of the last day may be encrypted.
func (u *account) EarlierSpoolKeys() [][32]byte { return u.spoolKeys[:len(u.spoolKeys)-1] }

func (u *account) Close() { u.once.Do(func() { u.bridge.node.Unlocks.release(u.id) }) }

// positionTTL is a position's lifetime in the mesh. An old position is better than none, and a
// newer one replaces it anyway.
const positionTTL = 24 * time.Hour

func personOf(p chat.Person) atak.Person {
	return atak.Person{
		ID: atak.PersonID(p.ID.String()), In: atak.ConversationID(identity.With(p.ID).String()), Name: p.Name, Keys: p.HasKeys, Archive: p.Archive,
	}
}

func (u *account) People(ctx context.Context) ([]atak.Person, error) {
	list, err := u.session.People(ctx)
	if err != nil {
		return nil, u.failed(err)
	}
	out := make([]atak.Person, len(list))
	for i, p := range list {
		out[i] = personOf(p)
	}
	return u.withRemote(ctx, out)
}

// failed converts a chat error for the bridge: a refusal by a policy or a room becomes
// atak.Forbidden. If the user's keys were locked meanwhile, it disconnects the clients, whose
// events could no longer be stored.
func (u *account) failed(err error) error {
	if errors.Is(err, chat.ErrLocked) {
		u.bridge.srv.Drop(atak.PersonID(u.id.String()))
	}
	var rule *chat.PolicyError
	if errors.As(err, &rule) {
		return &atak.Forbidden{Rule: rule.Error()}
	}
	if plain, ok := errors.AsType[*chat.Plain](err); ok {
		return &atak.Forbidden{Rule: plain.Text}
	}
	return err
}

// address checks that the bridge may still act for the user, and parses the recipient.
func (u *account) address(to atak.ConversationID) (identity.Conversation, error) {
	if err := u.bridge.permitted(u.id); err != nil {
		return identity.Conversation{}, err
	}
	if atak.IsRemote(to) {
		return identity.Conversation{}, errRemote
	}
	in, err := identity.ParseConversation(string(to))
	if err != nil {
		return in, atak.ErrNotFound
	}
	return in, nil
}

func (u *account) SendText(ctx context.Context, to atak.ConversationID, text, once string) (atak.MessageID, error) {
	return u.SendTextAs(ctx, to, text, once, "")
}

// SendTextAs is SendText with the id that the client gave the text.
func (u *account) SendTextAs(ctx context.Context, to atak.ConversationID, text, once, clientID string) (atak.MessageID, error) {
	id, err := u.route(ctx, to, &text)
	if err != nil {
		return "", err
	}
	m, err := u.session.Send(ctx, chat.Draft{To: id, Text: text, Once: once, ClientID: clientID})
	return atak.MessageID(m.ID.String()), u.failed(err)
}

func (u *account) SendFile(ctx context.Context, to atak.ConversationID, name, once string, r io.Reader) (atak.MessageID, error) {
	id, err := u.route(ctx, to, &name)
	if err != nil {
		return "", err
	}
	m, err := u.session.SendFile(ctx, chat.FileDraft{To: id, Name: name, MediaType: "application/x-zip-compressed", Once: once}, r)
	return atak.MessageID(m.ID.String()), u.failed(err)
}

func (u *account) SendPosition(ctx context.Context, to atak.ConversationID, p atak.Position) error {
	id, err := u.address(to)
	if err != nil {
		return err
	}
	_, err = u.session.SendLocation(ctx, chat.LocationDraft{To: id, Location: locationOf(p), TTL: positionTTL})
	return u.failed(err)
}

// SharePosition sends a position as one message for as many of the people as that can reach, and
// returns those.
func (u *account) SharePosition(ctx context.Context, people []atak.PersonID, p atak.Position) ([]atak.PersonID, error) {
	if err := u.bridge.permitted(u.id); err != nil {
		return nil, err
	}
	ids, err := userIDs(people)
	if err != nil {
		return nil, err
	}
	served, err := u.session.BroadcastPosition(ctx, locationOf(p), positionTTL, ids)
	out := make([]atak.PersonID, len(served))
	for i, id := range served {
		out[i] = atak.PersonID(id.String())
	}
	return out, u.failed(err)
}

// PositionInterval returns the minimum time between a client's positions, which grows if they
// enter a thin radio channel.
func (u *account) PositionInterval() time.Duration { return u.session.DeviceInterval() }

func (u *account) OpenFile(ctx context.Context, id atak.MessageID) (io.ReadCloser, error) {
	m, err := chat.ParseMessageID(string(id))
	if err != nil {
		return nil, atak.ErrNotFound
	}
	f, r, err := u.session.OpenFile(ctx, m)
	if errors.Is(err, chat.ErrGone) || errors.Is(err, chat.ErrNotFound) {
		return nil, atak.ErrNotFound
	}
	if err == nil && f.MediaType == folder.MediaType {
		r = packaged(m, f.Name, r)
	}
	return r, u.failed(err)
}

// Fetched tells the authors of messages and alerts that a TAK client has them.
func (u *account) Fetched(ctx context.Context, ids []string) error {
	rows := make([]chat.MessageID, len(ids))
	for i, id := range ids {
		if rows[i].UnmarshalText([]byte(id)) != nil {
			return atak.ErrNotFound
		}
	}
	for some := range slices.Chunk(rows, chat.MaxPage) {
		if err := u.session.Fetched(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

func (u *account) Read(ctx context.Context, id atak.MessageID) error {
	m, err := chat.ParseMessageID(string(id))
	if err != nil {
		return atak.ErrNotFound
	}
	_, err = u.session.Read(ctx, m)
	return u.failed(err)
}

// Message returns the current version of one message.
func (u *account) Message(ctx context.Context, id atak.MessageID) (atak.Message, error) {
	parsed, err := chat.ParseMessageID(string(id))
	if err != nil {
		return atak.Message{}, atak.ErrNotFound
	}
	m, err := u.session.Message(ctx, parsed)
	if errors.Is(err, chat.ErrNotFound) || errors.Is(err, chat.ErrGone) {
		return atak.Message{}, atak.ErrNotFound
	}
	return u.bridge.viewOf(u.id, m), u.failed(err)
}

// scanMax is how many messages of each conversation are searched for unread messages and positions.
const scanMax = 1000

// Unread returns at most n messages, oldest first: the unread ones, and the texts edited in the
// last day, because a client may have been disconnected during the edit.
func (u *account) Unread(ctx context.Context, n int) ([]atak.Message, error) {
	var out []atak.Message
	since, unread := u.bridge.node.Now().Add(-atak.EditTime), false
	err := u.each(ctx, scanMax, func(c chat.Conversation) bool {
		unread = c.Unread > 0
		return unread || c.Last != nil && c.Last.Sent.After(since)
	}, func(m chat.Message) bool {
		if m.Unread && m.Type != chat.TypeLocation || !m.Out && m.Edited.After(since) {
			out = append(out, agedMessageOf(m, u.bridge.node.Now()))
		}
		return unread || m.Sent.After(since)
	})
	slices.SortStableFunc(out, func(a, b atak.Message) int { return a.Sent.Compare(b.Sent) })
	return out[max(0, len(out)-n):], err
}

// History visits all messages except positions, newest first within each conversation.
func (u *account) History(ctx context.Context, visit func(atak.Message)) error {
	former := u.formerGateways(ctx)
	return u.each(ctx, math.MaxInt, func(chat.Conversation) bool { return true }, func(m chat.Message) bool {
		if m.Type != chat.TypeLocation {
			visit(u.bridge.viewOf(u.id, m, former...))
		}
		return true
	})
}

// Positions returns the newest live position of each device of other users, and at most
// maxMarks of the newest marks (their positions that were sent once, and reports).
func (u *account) Positions(ctx context.Context, maxMarks int) ([]atak.Message, error) {
	var p places
	recent, err := u.session.Places(ctx) // a share stays where it began, which may be beyond scanMax
	if err != nil {
		return nil, u.failed(err)
	}
	for _, m := range recent {
		if !m.Began.IsZero() && !u.bridge.hides(m) {
			p.add(m)
		}
	}
	err = u.each(ctx, scanMax, func(chat.Conversation) bool { return true }, func(m chat.Message) bool {
		if mark, ok := u.bridge.reportMark(u.id, m); ok {
			p.marks = append(p.marks, mark)
		}
		return u.bridge.hides(m) || p.add(m)
	})
	slices.SortStableFunc(p.marks, func(a, b atak.Message) int { return a.Sent.Compare(b.Sent) })
	return append(p.live, p.marks[max(0, len(p.marks)-maxMarks):]...), err
}

// A places collects other users' positions. Each conversation's messages must be added newest first.
type places struct {
	live, marks []atak.Message
	newest      map[deviceInConversation]int  // index in live, by device alone: the key's conversation is zero
	seen        map[deviceInConversation]bool // a position of this device in this conversation has been seen
}

// A deviceInConversation identifies one device of a person in one conversation.
type deviceInConversation struct {
	who    atak.PersonID
	device string
	in     identity.Conversation
}

// add collects a message, and always returns true. Within a conversation the first position added
// for a device wins, whatever its timestamp. Timestamps decide only between conversations.
func (p *places) add(m chat.Message) bool {
	if m.Out || m.Type != chat.TypeLocation {
		return true
	}
	t := agedMessageOf(m, m.Received)
	v := deviceInConversation{t.Peer.ID, t.Position.Device, m.In}
	switch {
	case t.Kind == atak.Mark:
		p.marks = append(p.marks, t)
		return true
	case m.Location == nil || p.seen[v]:
		return true
	case p.seen == nil:
		p.newest, p.seen = map[deviceInConversation]int{}, map[deviceInConversation]bool{}
	}
	p.seen[v] = true
	v.in = identity.Conversation{}
	if i, known := p.newest[v]; !known {
		p.newest[v] = len(p.live)
		p.live = append(p.live, t)
	} else if t.Position.Time.After(p.live[i].Position.Time) {
		p.live[i] = t
	}
	return true
}

// each passes up to limit messages of each wanted conversation to visit, newest first. It moves
// on to the next conversation when visit returns false.
func (u *account) each(ctx context.Context, limit int, want func(chat.Conversation) bool, visit func(chat.Message) bool) error {
	convs, err := u.session.Conversations(ctx)
	if err != nil {
		return u.failed(err)
	}
	for _, c := range convs {
		if !want(c) {
			continue
		}
		if err := u.scan(ctx, c.ID, limit, visit); err != nil {
			return err
		}
	}
	return nil
}

func (u *account) scan(ctx context.Context, conv chat.ConversationID, limit int, visit func(chat.Message) bool) error {
	var before chat.MessageID
	size := chat.MaxPage
	if memory.Small() {
		size = 20 // every device that connects holds a page, and a text may have 32 KiB
	}
	for range limit / size {
		page, err := u.session.Messages(ctx, conv, before, size)
		if err != nil {
			return u.failed(err)
		}
		for _, m := range slices.Backward(page) {
			if !visit(m) {
				return nil
			}
		}
		if len(page) < size {
			return nil
		}
		before = page[0].ID
	}
	return nil
}
