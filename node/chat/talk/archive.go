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

// archivedMarks are the marks that the archive's format has records for.
var archivedMarks = map[content.MarkKind]chat.Type{content.MarkPin: chat.TypePin, content.MarkStar: chat.TypeStar, content.MarkDelete: chat.TypeDelete, content.MarkCompared: chat.TypeCompared}

// Archive makes a row of the archive's queue say what a mark says; false if the
// archive has no record of it.
func (mk *Marks) Archive(r *history.Record, from *envelope.Opened) (bool, error) {
	m, err := content.ParseMark(from.Inner.Body)
	if err != nil || archivedMarks[m.Kind] == "" {
		return false, err
	}
	r.Type, r.TTL, r.Talk = archivedMarks[m.Kind], 0, history.Talk{About: m.Of, On: m.Value > 0}
	if m.Kind == content.MarkCompared {
		r.Text = hex.EncodeToString(m.Key[:])
	}
	r.Arch.To, r.Arch.Kind, r.Arch.Conv = m.In.ID, m.In.Kind, mk.epochs.SealedAs(m.In)
	if m.In.Kind == identity.Direct {
		r.Arch.Conv = envelope.DirectConversation(mk.Cfg.Network, from.User, m.In.ID)
	}
	return true, nil
}

// patience is how long an entry waits for the message that it is about.
const patience = time.Hour

// original is the archived message that an entry is about, nil if none counts as that.
func (rm *Remarks) original(r *history.Record, of content.MessageName) *chat.Ref {
	o, _ := rm.hist.Named(nil, of) // one that cannot be read is missing
	switch {
	case o == nil || o.Arch == nil:
		return nil
	case r.Type == chat.TypeEdit && o.Arch.From != r.Arch.From:
		return nil
	case r.Type != chat.TypeAck && !r.Again() && o.Arch.Conv != r.Arch.Conv: // those two are direct, whatever the message was
		return nil
	}
	return &o.Arch.Ref
}

// Awaits tells whether an entry waits for the message that it is about.
func (rm *Remarks) Awaits(r *history.Record) bool {
	return r.Talk.About != nil && r.Type != chat.TypeText && rm.Cfg.Clock.Elapsed()-time.Duration(r.At)*time.Millisecond < patience &&
		rm.original(r, *r.Talk.About) == nil
}

// Describe adds to an entry what it says about other messages.
func (rm *Remarks) Describe(e *chat.ArchiveEntry, r *history.Record) {
	e.Talk.Ask, e.Talk.On, e.Audience = r.Talk.Ask, r.Talk.On, rm.audience(r)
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
		if e.About = rm.original(r, *of); e.About == nil {
			e.About, e.Talk.Missing = &chat.Ref{Device: of.Device, Index: uint32(of.Sent)}, true
		}
	}
}
