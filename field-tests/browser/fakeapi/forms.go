package fakeapi

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// The types in which tests describe and inspect the node.
type (
	// Person is a user's ID and name, as messages refer to them.
	Person = wire.Person
	// User is a known user, with the state of their keys.
	User = chat.Person
	// File describes a message's file and how much of it the node has.
	File = wire.File
	// Location is a shared position.
	Location = wire.Location
	// Delivered says that N of M devices have a message.
	Delivered = wire.Delivered
	// Message is one entry of a conversation.
	Message = wire.Message
	// Why explains where a message is and what it waits for.
	Why = wire.Why
	// Sentence is a translatable sentence, as a code and arguments.
	Sentence = wire.Sentence
	// Contact is a period in which a link to another node was up.
	Contact = wire.Contact
	// Link is the state and the traffic counters of the link to one peer.
	Link = wire.Link
	// Banner summarises the node's connectivity for the web app's status line.
	Banner = wire.Banner
	// Warning is a condition of the node that an operator must know about.
	Warning = wire.Warning
)

// A Share is a live share of the account's position, with what was asked for.
type Share struct {
	wire.Share
	Lat, Lon float64 // of source entered
	ForS     int64
}

// A Place is where the account's device said it is.
type Place struct{ Lat, Lon, AccuracyM float64 }

// NewID makes an id as the API has them.
func NewID() string {
	var id chat.MessageID
	rand.Read(id[:])
	return id.String()
}

// id reads the id of a user or message. Any other text gets an id that is shown as that text.
func (f *faults) id(text string) [16]byte {
	id, err := chat.ParseMessageID(text)
	if err != nil && text != "" {
		sum := sha256.Sum256([]byte(text))
		id = chat.MessageID(sum[:16])
		f.Replace(id.String(), text)
	}
	return id
}

// nodeID returns a node id that is shown as text.
func (f *faults) nodeID(text string) identity.NodeID {
	id := identity.NodeID(sha256.Sum256([]byte("peer " + text)))
	f.Replace(id.String(), text)
	return id
}

func (s *Server) person(p Person) chat.Person { return chat.Person{ID: s.id(p.ID), Name: p.Name} }

// message returns what the API shows as v.
func (s *Server) message(v Message) chat.Message {
	in := must(identity.ParseConversation(v.In))
	m := chat.Message{
		ID: s.id(v.ID), Conversation: in.ID, In: in, From: s.person(v.From), To: s.person(v.To), Out: v.Outgoing, Type: chat.Type(v.Type),
		Text: orZero(v.Text), Precedence: must(bundle.ParsePrecedence(v.Precedence)), Sent: v.Sent.Time, Received: v.Received.Time, Expires: v.Expires.Time,
		BurnAfter: time.Duration(v.BurnS) * time.Second, State: chat.State(v.State), Delivered: orZero(v.Delivered).N, Devices: orZero(v.Delivered).M,
		Reason: chat.Reason{Code: v.ReasonCode, Text: v.Reason, Hint: v.Hint}, Hops: orZero(v.Hops), Unread: v.Unread,
		Place: must(strconv.ParseUint(cmp.Or(v.Place, "0"), 16, 64)), Dismissed: v.Dismissed, Withheld: v.Withheld, Said: s.said(v.Said),
	}
	for _, r := range v.Readers {
		m.Readers = append(m.Readers, chat.Reader{Person: s.person(r.Person), State: chat.State(r.State)})
	}
	if f := v.File; f != nil {
		m.File = &chat.File{
			Name: f.Name, Size: f.Size, MediaType: f.MediaType, Have: f.Have, Total: f.Total, Complete: f.Complete,
			Preview: string(must(base64.StdEncoding.DecodeString(f.Preview))), Changes: f.Changes, NoInline: f.NoInline, Screenshot: f.Screenshot,
		}
	}
	if v.Location != nil {
		m.Location = location(*v.Location)
	}
	return m
}

func (s *Server) said(v wire.Said) chat.Said {
	people := func(all []Person) (out []chat.Person) {
		for _, p := range all {
			out = append(out, s.person(p))
		}
		return out
	}
	out := chat.Said{Mentions: people(v.Mentions), Edited: v.Edited.Time, EditPending: v.EditPending, Ask: v.AskAck, Again: v.Again, Starred: v.Starred, Muted: v.Muted}
	if q := v.ReplyTo; q != nil {
		out.Quote = &chat.Quote{ID: s.id(q.ID), From: s.person(orZero(q.From)), Type: chat.Type(q.Type), Text: q.Text, Gone: q.Gone, Expires: q.Expires.Time}
	}
	for _, r := range v.Reactions {
		out.Reactions = append(out.Reactions, chat.Reaction{Sign: r.Reaction, By: people(r.By)})
	}
	for _, a := range v.Acks {
		out.Answers = append(out.Answers, chat.Answer{Person: s.person(a.Person), At: a.Time.Time, Old: a.Outdated})
	}
	return out
}

func location(v Location) *chat.Location {
	l := &chat.Location{
		Lat: v.Lat, Lon: v.Lon, AccuracyM: v.AccuracyM, Note: v.Note, Live: v.Live, Device: v.Device,
		Unit: content.Unit{Team: v.Team, Role: v.Role, Type: v.Type, Battery: v.Battery},
	}
	if !v.Time.IsZero() {
		l.Fix = &chat.Fix{
			At: v.Time.Time, Holds: max(0, v.StaleAt.Sub(v.Time.Time)), Until: v.LiveUntil.Time, Callsign: v.Callsign,
			CourseDeg: orZero(v.CourseDeg), SpeedMS: orZero(v.SpeedMS),
			Source: map[string]chat.Source{"gps": chat.SourceGPS, "entered": chat.SourceEntered, "machine": chat.SourceMachine}[v.Source],
		}
	}
	return l
}

func orZero[T any](p *T) T { return *cmp.Or(p, new(T)) }
