package fakeapi

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/api/apitest"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// Me is the account's person.
func (s *Server) Me() Person {
	me := s.user().Self()
	return Person{ID: me.ID.String(), Name: me.Name}
}

func (s *Server) editUser(event chat.UpdateKind, change func(*apitest.UserState)) {
	s.user().Edit(change)
	s.user().Publish(chat.Update{Kind: event})
}

// AddUser makes a person known and returns them.
func (s *Server) AddUser(name string, hasKeys bool, devices int) Person {
	id := NewID()
	s.editUser(chat.UpdateContact, func(u *apitest.UserState) {
		u.People = append(u.People, chat.Person{ID: s.id(id), Name: name, HasKeys: hasKeys, Devices: devices, Fingerprint: fingerprint(len(u.People) + 1)})
	})
	return Person{ID: id, Name: name}
}

// fingerprint is that of the nth person's key.
func fingerprint(n int) string {
	return fmt.Sprintf("%05d 00917 55120 39044 71286 %05d", 48213+7*n, 62035+n)
}

// SetUser changes what is known of a person.
func (s *Server) SetUser(id string, change func(*User)) { s.user().EditPerson(s.id(id), change) }

// AddGroup makes a conversation with several people and returns its ID.
func (s *Server) AddGroup(name string) (in string) {
	id := s.id(NewID())
	r := chat.Room{
		In: identity.Conversation{Kind: chat.KindRoom, ID: id}, Conversation: id, Group: true,
		Settings: room.Settings{Title: name}, Role: room.Member, MayWrite: true, Members: []chat.RoomMember{{Person: s.user().Self(), Role: room.Member}},
	}
	s.user().Edit(func(u *apitest.UserState) { u.Rooms = append(u.Rooms, r) })
	return r.In.String()
}

// InGroup makes a message one of a group, for Receive and Sent.
func InGroup(in, name string) func(*Message) {
	return func(m *Message) { m.In, m.To = in, Person{Name: name} }
}

// Receive lets a message from a person arrive. change may alter it first.
func (s *Server) Receive(from Person, text string, change func(*Message)) *Message {
	return s.put(from, false, text, change, chat.UpdateMessage)
}

// Sent adds a message to the history, as one that the account sent earlier.
func (s *Server) Sent(to Person, text string, change func(*Message)) *Message {
	return s.put(to, true, text, change, chat.UpdateMessage)
}

// PutSilently lets a message arrive without an event.
func (s *Server) PutSilently(from Person, text string) { s.put(from, false, text, nil, "") }

func (s *Server) put(with Person, outgoing bool, text string, change func(*Message), event chat.UpdateKind) *Message {
	now := time.Now().UTC().Truncate(time.Millisecond)
	v := Message{
		ID: NewID(), In: "dm:" + with.ID, Outgoing: outgoing, Type: "text", Text: &text, Precedence: "routine",
		Sent: wire.At(now), Expires: wire.At(now.Add(30 * 24 * time.Hour)),
	}
	if outgoing {
		v.From = s.Me()
		v.To = with
		v.State = "queued"
		v.Delivered = &Delivered{M: 1}
	} else {
		v.From = with
		v.To = s.Me()
		v.State = "delivered"
		v.Received = wire.At(now)
		v.Unread = true
		v.Hops = new(2)
	}
	if change != nil {
		change(&v)
	}
	m := s.message(v)
	s.user().Put(m, event)
	return new(s.view(m.ID))
}

func (s *Server) view(id chat.MessageID) Message { return get[Message](s, "/v1/messages/"+id.String()) }

// Update changes a message and tells the page.
func (s *Server) Update(id string, change func(*Message)) {
	must(s.user().Change(s.id(id), func(m *chat.Message) error {
		v := s.view(m.ID)
		change(&v)
		*m = s.message(v)
		return nil
	}))
}

// Messages returns all messages, oldest first.
func (s *Server) Messages() (all []Message) {
	for _, m := range s.user().State().Messages {
		all = append(all, s.view(m.ID))
	}
	return all
}

// SetContent gives a file message its bytes.
func (s *Server) SetContent(id string, data []byte) { s.user().SetContent(s.id(id), data) }

// Content returns the bytes of a file that was sent.
func (s *Server) Content(id string) []byte { return s.user().Content(s.id(id)) }

// SetWhy replaces the explanation of a message's state. It may use codes that the node does not know.
func (s *Server) SetWhy(id string, why Why) {
	editAnswer(&s.faults, "/v1/messages/"+id+"/why", func(w *Why) {
		m := w.Message
		*w = why
		w.Message, w.State = m, m.State
	})
}

// Archive sets the names of the archive users. Without names, nothing is archived.
func (s *Server) Archive(names ...string) {
	var all []chat.Archived
	for _, name := range names {
		all = append(all, chat.Archived{By: s.person(Person{ID: "archive-" + name, Name: name}), Since: since, Keys: true})
	}
	s.editUser(chat.UpdateArchive, func(u *apitest.UserState) { u.Archived = all })
}

// HoldBack reports one message of a person as held back, because the person signed it with an old key.
func (s *Server) HoldBack(from Person) {
	s.editUser(chat.UpdateArchive, func(u *apitest.UserState) {
		u.Refused = []chat.Refused{{Code: "old_key", Count: 1, From: []chat.Person{s.person(from)}}}
	})
}

// since is when archives and policies began.
var since = time.Date(2026, 3, 4, 5, 6, 7, 8e6, time.UTC)

// Forbid makes the policy of a group forbid files and positions; an empty
// group allows everything again.
func (s *Server) Forbid(group string) {
	s.policy.forbids.Store(&group)
	s.user().Publish(chat.Update{Kind: chat.UpdatePolicy})
}

// policy has the one method of api.Configs that users can reach.
type policy struct {
	api.Configs
	forbids atomic.Pointer[string]
}

func (p *policy) Policy(context.Context, identity.UserID) (api.Policy, error) {
	group := orZero(p.forbids.Load())
	one := api.Switch{Allowed: group == "", Group: group}
	out := api.Policy{Files: one, Location: one}
	if group != "" {
		out.Configs = []api.ConfigState{{Group: group, Sequence: 3, Source: "mesh", Issued: since, Expires: since.AddDate(0, 0, 1), PastDays: 12, Seen: 4, Conflict: true}}
	}
	return out, nil
}

// Refetching reports that a message of a person could not be opened, and was requested again.
// Without a person, it reports that the message has arrived.
func (s *Server) Refetching(from ...Person) {
	s.editUser(chat.UpdateArchive, func(u *apitest.UserState) {
		u.Refused = nil
		for _, p := range from {
			u.Refused = append(u.Refused, chat.Refused{Code: chat.RefusedRefetching, Count: 1, From: []chat.Person{s.person(p)}})
		}
	})
}
