package history

import (
	"bytes"
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

// FillContent parses a received message into r: its body, its clock offset (Ahead) and its
// position in the conversation (Moment).
func (r *Record) FillContent(in envelope.Inner) error {
	r.Ahead, r.Moment = int64(min(in.Ahead, in.Sent, math.MaxInt64)), in.Moment
	switch in.Type {
	case content.TypeText:
		t, err := content.ParseText(in.Body)
		if err != nil {
			return err
		}
		if len(t.Text) > chat.MaxText || !utf8.ValidString(t.Text) {
			return fmt.Errorf("chat: text: %w", envelope.ErrMalformed)
		}
		r.fillText(t)
	case content.TypeEdit, content.TypeReaction, content.TypeAck:
		return r.fillRemark(in)
	case content.TypeItem:
		return r.fillItem(in.Body)
	case content.TypeSaved:
		return r.fillSaved(in.Body)
	case content.TypeFile:
		f, err := content.ParseFile(in.Body)
		if err != nil {
			return err
		}
		r.Type, r.File = chat.TypeFile, &FileRecord{Body: in.Body, Root: f.Seal.Blob.Root}
		if f.Changes != nil {
			r.File.Of = f.Changes.Whole
		}
	case content.TypeLocation:
		if _, err := content.ParseLocation(in.Body); err != nil {
			return err
		}
		r.Type = chat.TypeLocation
		r.Loc = in.Body
		r.Unit = content.ParseUnit(in.Beside).Encode()
	case content.TypeCallRecord:
		return r.fillCall(in.Body)
	}
	return nil
}

// Inner returns the plaintext of an outgoing message, ready to be encrypted. Send time and TTL
// stay the same when a message is encrypted again.
func (r *Record) Inner() (envelope.Inner, error) {
	in := envelope.Inner{
		Sent: uint64(r.SentMS), Ahead: uint64(r.Ahead), Moment: r.Moment, Unsure: r.Unsure, TTL: time.Duration(r.TTL) * time.Second, Burn: time.Duration(r.Burn) * time.Second,
	}
	var err error
	switch r.Type {
	case chat.TypeText:
		in.Type = content.TypeText
		in.Body, err = r.textBody()
	case chat.TypeEdit, chat.TypeReaction, chat.TypeAck:
		in.Type = RemarkKinds[r.Type]
		in.Body, err = r.remarkBody()
	case chat.TypeItem:
		in.Type = content.TypeItem
		in.Body, err = r.Item.Encode()
	case chat.TypeSaved:
		in.Type = content.TypeSaved
		in.Body, err = r.savedBody()
	case chat.TypeFile:
		in.Type, in.Body = content.TypeFile, r.File.Body
	case chat.TypeLocation:
		in.Type = content.TypeLocation
		in.Body = r.Loc
		in.Beside = r.Unit
	case chat.TypeCall:
		in.Type, in.Body = content.TypeCallRecord, r.Call
	default:
		err = ErrShape
	}
	return in, err
}

// Same reports whether two records have the same content.
func (r *Record) Same(o *Record) bool {
	return r.Type == o.Type && r.Text == o.Text && bytes.Equal(r.Loc, o.Loc) && bytes.Equal(r.Call, o.Call) && (r.File == nil) == (o.File == nil) &&
		(r.File == nil || r.File.SameAs(o.File)) && r.Item.same(o.Item)
}

// Repeats reports whether r duplicates o, which has the same sender and send time. That is so
// if their conversations match, and either their contents match or o's content was erased.
// Archived messages keep a hash of their content, which is compared too, so that a sender
// cannot evade the archive by reusing a timestamp.
func (r *Record) Repeats(o *Record) bool {
	if r.Arch != nil && o.Arch != nil && o.Arch.Sum != [16]byte{} && r.Arch.Sum != o.Arch.Sum {
		return false
	}
	return r.To() == o.To() && (r.Arch == nil || o.Arch == nil || r.Arch.Conv == o.Arch.Conv) && (o.Gone || r.Same(o))
}

// Live tells whether the message is a live position.
func (r *Record) Live() bool {
	if r.Type != chat.TypeLocation || r.Loc == nil {
		return false
	}
	l, err := content.ParseLocation(r.Loc)
	return err == nil && l.Kind == content.LocationLive
}

// Unreceipted reports whether r is a live position sent to several devices. Those get no receipts.
func (r *Record) Unreceipted() bool { return r.Out && r.Taken() && !r.Sole && r.Live() }

// fillCall parses a call record. It counts as unread only for a call that the recipient missed.
func (r *Record) fillCall(body []byte) error {
	c, err := content.ParseCallRecord(body)
	if err != nil {
		return err
	}
	r.Type, r.Call = chat.TypeCall, body
	r.Read = !r.Out && (c.Status == content.CallCompleted || c.Status == content.CallDeclined)
	return nil
}
