package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// A Logbook supplies an archive user (a "reader") with the records for the archive's audit log:
// read receipts, and the state of users, policies and nodes. It implements LogbookService.
type Logbook struct {
	Recorder
	Rules    Rules
	Notaries *Notaries
	Of       func(reader identity.UserID) (chat.Logbook, error) // returns the user's queue of audit data
	// Proofs returns, for each node, the periods for which the archive has all of that node's
	// messages. It may be nil.
	Proofs func(ctx context.Context, reader identity.UserID) ([]compliance.NodeProof, error)
}

var errNoReader = &chat.Plain{Text: "only an archive user has an audit log", Is: chat.ErrState}

// forReader returns the audit data of a current or former archive user, and whether a policy
// still names that user.
func (l Logbook) forReader(ctx context.Context, reader identity.UserID) (chat.Logbook, bool, error) {
	book, err := l.Of(reader)
	if err != nil {
		return nil, false, err
	}
	current, ever, err := book.Reader(ctx)
	if err == nil && !ever {
		err = errNoReader
	}
	return book, current, err
}

// Next returns the pending read receipts and, if withNetwork is set, the current state of the
// network. A former archive user, whom no policy names any more, still gets the receipts that
// were encrypted for that user, but not the network's state.
func (l Logbook) Next(ctx context.Context, reader identity.UserID, withNetwork bool) (out wire.Logbook, err error) {
	book, current, err := l.forReader(ctx, reader)
	if err != nil {
		return out, err
	}
	entries, err := book.Reads(ctx)
	if err != nil {
		return out, err
	}
	out = wire.Logbook{Node: l.Node, IDs: []string{}}
	var reads, facts []*compliance.Record
	for _, e := range entries {
		reads = append(reads, l.readEvent(e))
		out.IDs = append(out.IDs, e.ID.String())
	}
	out.IDs = slices.Compact(out.IDs)
	if withNetwork && current {
		gaps, epochs, err := book.Gaps()
		if err != nil {
			return out, err
		}
		now, _ := l.Notaries.clock()
		nodes, err := l.nodeEvents(ctx, reader, now)
		if err != nil {
			return out, err
		}
		facts = slices.Concat(l.userEvents(now), l.policyEvents(l.Rules.State(), now), nodes)
		for _, g := range gaps {
			facts = append(facts, l.gapEvent(g, now))
		}
		// An epoch is a period in which a sender uses one key. The archiver closes the gaps of
		// the listed epochs that are no longer reported. The zero epoch stands for copies that
		// could not be decrypted.
		for _, e := range append(epochs, envelope.EpochID{}) {
			out.Epochs = append(out.Epochs, e.String())
		}
	}
	if out.Reads, err = encodeAll(reads); err == nil {
		out.Network, err = encodeAll(facts)
	}
	return out, err
}

// nodeEvents returns an event for each node that says up to when its messages are proven complete.
func (l Logbook) nodeEvents(ctx context.Context, reader identity.UserID, now time.Time) (out []*compliance.Record, err error) {
	if l.Proofs == nil {
		return nil, nil
	}
	proofs, err := l.Proofs(ctx, reader)
	for _, p := range proofs {
		words := "the messages of node " + p.Name + " are not proven complete"
		if until := p.Until(); !until.IsZero() {
			words = "the last proven period of node " + p.Name + " ends at " + until.Format(time.RFC3339)
		}
		out = append(out, compliance.NewEvent(now, words, p.Event(), now.String()))
	}
	return out, err
}

func encodeAll(records []*compliance.Record) ([]json.RawMessage, error) {
	out := []json.RawMessage{}
	for _, r := range records {
		raw, err := r.Encode()
		if err != nil {
			return nil, err
		}
		out = append(out, raw)
	}
	return out, nil
}

// Done removes the receipts that the archiver has written from the queue. If asked, it also
// signs a statement about one of the audit logs.
func (l Logbook) Done(ctx context.Context, reader identity.UserID, done wire.LogbookDone) (out wire.Signature, err error) {
	book, _, err := l.forReader(ctx, reader)
	if err != nil {
		return out, err
	}
	var ids []chat.MessageID
	for _, s := range done.IDs {
		id, err := chat.ParseMessageID(s)
		if err != nil {
			return out, err
		}
		ids = append(ids, id)
	}
	if len(ids) > 0 {
		err = book.Done(ctx, ids)
	}
	if err != nil || done.Sign == nil {
		return out, err
	}
	line, err := l.Notaries.Sign(reader, *done.Sign)
	if errors.Is(err, compliance.ErrMalformed) || !slices.Contains(compliance.Books, done.Sign.Book) {
		return out, &chat.Plain{Text: "sign is not a valid statement about an archive's audit log", Is: chat.ErrInvalid}
	}
	return wire.Signature{Signature: string(line)}, err
}

// inConversation copies the conversation, sender and receiver of entry e into event, and
// returns event.
func (s Recorder) inConversation(e chat.ArchiveEntry, event *compliance.Record) *compliance.Record {
	r, _ := s.newRecord(e)
	event.VGroupID = r.VGroupID
	event.Sender = r.Sender
	event.Receiver = r.Receiver
	event.Outrider.From, event.Outrider.To = r.Outrider.From, r.Outrider.To
	return event
}

// readEvent returns the record of a read receipt, dated by the receipt.
func (s Recorder) readEvent(e chat.ArchiveEntry) *compliance.Record {
	at, clock := recordTime(e)
	of := s.messageID(*e.About)
	r := s.inConversation(e, compliance.NewEvent(at, "has read "+of, compliance.Event{Kind: compliance.EventRead, Subject: of}, e.From.ID.String()))
	r.Outrider.Clock = clock
	if e.Talk.Missing {
		r.Outrider.Original = "missing"
	}
	return r
}

// gapEvent returns the record of messages that never arrived or cannot be decrypted.
func (s Recorder) gapEvent(g chat.ArchiveGap, now time.Time) *compliance.Record {
	e := compliance.Event{Kind: compliance.EventGap, Subject: fmt.Sprintf("%v/%v", g.Ref.Epoch, g.Ref.Device), Facts: map[string]string{"missing": fmt.Sprint(g.Missing)}}
	if g.Unopened {
		e.Facts["unopened"] = g.Ref.Device.String()
		return compliance.NewEvent(now, fmt.Sprintf("%d copies cannot be opened", g.Missing), e, now.String())
	}
	return s.inConversation(g.ArchiveEntry, compliance.NewEvent(now, fmt.Sprintf("%d numbers have not come", g.Missing), e, now.String()))
}
