package reportstate

import (
	"slices"
	"strings"
	"time"

	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/node/api/objects"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/items"
	"outrider/node/internal/base/reportstep"
	"outrider/node/internal/messaging/emergency"
	"outrider/node/position"
)

const sosForm = "SOS"

// maxSOSAge is the most that an SOS is believed to have lasted. A greater distance between its
// versions means that its sender's clock was set.
const maxSOSAge = 7 * 24 * time.Hour

// emergencyEntries takes personal items by ascending version.
func emergencyEntries(personal []items.Personal) (out []*Entry) {
	byID := map[string]*Entry{}
	for _, p := range slices.Backward(personal) {
		o, _ := objects.Changed(chat.Update{Kind: chat.UpdateItem, Item: &chat.ItemChange{Item: p.Item}})
		if o.Kind != string(object.Emergency) && (p.Space != object.Space || !p.Deleted) {
			continue
		}
		id := emergency.ID(p.Item)
		if byID[id] == nil {
			byID[id] = emergencyEntry(p, o)
			out = append(out, byID[id])
		}
		byID[id].copies = append(byID[id].copies, p)
	}
	return out
}

func emergencyEntry(p items.Personal, o wire.Object) *Entry {
	raised := p.Changed
	if ms := p.Version - p.First; ms < uint64(maxSOSAge.Milliseconds()) { // versions are timestamps
		raised = raised.Add(-time.Duration(ms) * time.Millisecond)
	}
	e := &Entry{Ends: p.Expires, in: p.In, sender: p.Author.ID, urgent: true}
	if p.Deleted && !p.Lapsed {
		e.Ends = p.Came
	}
	e.ReportRow = wire.ReportRow{
		ID: emergency.ID(p.Item), Form: sosForm, From: person(p.Author), Mine: p.Author.Self, In: p.In.String(),
		Precedence: bundle.Flash.String(), Sent: wire.At(raised), Summary: o.Remarks,
	}
	if p.Deleted {
		return e
	}
	e.Object = p.Key
	e.unconfirmed = strings.HasPrefix(o.Label, object.UnconfirmedLabel)
	if len(o.Points) > 0 && !slices.Equal(o.Points[0], []float64{0, 0}) {
		e.Point = o.Points[0]
		e.Location, _ = position.MGRS(e.Point[0], e.Point[1]) // empty near the poles
	}
	return e
}

// active reports whether it is an SOS that is still on the map.
func (e *Entry) active() bool { return len(e.copies) > 0 && !e.copies[0].Deleted }

// isDoneAsItStands reports whether somebody has marked the current version of an SOS as done. That
// makes a gateway close an unconfirmed one.
func (e *Entry) isDoneAsItStands() bool {
	state, deciding := e.log.state()
	return state == Done && slices.ContainsFunc(deciding, func(s step) bool { return s.Version == e.copies[0].Version })
}

// withdrawn reports whether it is an SOS that its sender has ended.
func (e *Entry) withdrawn() bool {
	return len(e.copies) > 0 && e.copies[0].Deleted && !e.copies[0].Lapsed
}

// isNamedBy reports whether a step is about this SOS. TAK clients use one key for all their alerts,
// so the step must also name a version of this one. Earlier releases do not state which version
// was the first, so a step then counts only for the version that it names. A reopening
// also counts if it has overtaken its version.
func (e *Entry) isNamedBy(s step) bool {
	return strings.HasPrefix(e.ID, s.Emergency) && slices.ContainsFunc(e.copies, func(p items.Personal) bool {
		first := p.Version
		if p.Stated || emergency.IsSingleUse(p.Key) {
			first = p.First
		}
		arrived := s.Version <= p.Version
		return p.In == s.In && first <= s.Version && (arrived || s.Kind == reportstep.Reopened)
	})
}
