package talk

import (
	"encoding/hex"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// archivedMarks maps each kind of mark (a user's private flag) that is archived to its type of entry.
var archivedMarks = map[content.MarkKind]chat.Type{content.MarkPin: chat.TypePin, content.MarkStar: chat.TypeStar, content.MarkDelete: chat.TypeDelete, content.MarkCompared: chat.TypeCompared}

// Archive fills r, a row of the archive queue, from the mark in a decrypted message. It returns
// false if marks of that kind are not archived.
func (mk *Marks) Archive(r *history.Record, from *envelope.Opened) (bool, error) {
	m, err := content.ParseMark(from.Inner.Body)
	if err != nil || archivedMarks[m.Kind] == "" {
		return false, err
	}
	r.Type = archivedMarks[m.Kind]
	r.TTL = 0
	r.Talk = history.Talk{About: m.Of, On: m.Value > 0}
	if m.Kind == content.MarkCompared {
		r.Text = hex.EncodeToString(m.Key[:])
	}
	r.Arch.To = m.In.ID
	r.Arch.Kind = m.In.Kind
	r.Arch.Conv = mk.epochs.SealedAs(m.In)
	if m.In.Kind == identity.Direct {
		r.Arch.Conv = envelope.DirectConversation(mk.Cfg.Network, from.User, m.In.ID)
	}
	return true, nil
}

// originalWait is how long an archive entry waits for the message that it refers to.
const originalWait = time.Hour

// original returns the archive's reference to the message with the given name, which entry r
// refers to. It returns nil if that message is missing, or if r may not refer to it.
func (rm *Remarks) original(r *history.Record, of content.MessageName) *chat.Ref {
	o, _ := rm.hist.Named(nil, of) // an unreadable message counts as missing
	switch {
	case o == nil || o.Arch == nil:
		return nil
	case r.Type == chat.TypeEdit && o.Arch.From != r.Arch.From:
		return nil
	case r.Type != chat.TypeAck && !r.Again() && o.Arch.Conv != r.Arch.Conv: // acknowledgements and repetitions always travel in a direct chat
		return nil
	}
	return &o.Arch.Ref
}

// Awaits reports whether archive entry r still waits for the message that it refers to.
func (rm *Remarks) Awaits(r *history.Record) bool {
	return r.Talk.About != nil && r.Type != chat.TypeText && rm.Cfg.Clock.Elapsed()-time.Duration(r.At)*time.Millisecond < originalWait &&
		rm.original(r, *r.Talk.About) == nil
}

// Describe adds r's mentions, audience and references to other messages to archive entry e.
func (rm *Remarks) Describe(e *chat.ArchiveEntry, r *history.Record) {
	e.Talk.Ask = r.Talk.Ask
	e.Talk.On = r.Talk.On
	e.Audience = rm.audience(r)
	if r.Arch.Kind == identity.Direct {
		e.Talk.Verify = r.Talk.Verify
	}
	for _, u := range r.Talk.Mentions {
		e.Talk.Mentions = append(e.Talk.Mentions, rm.people.Person(u))
	}
	if r.Talk.Reply != nil {
		e.Talk.Reply = rm.original(r, *r.Talk.Reply)
	}
	if of := r.Talk.About; of != nil {
		e.About = rm.original(r, *of)
		if e.About == nil {
			e.About, e.Talk.Missing = &chat.Ref{Device: of.Device, Index: uint32(of.Sent)}, true
		}
	}
}
