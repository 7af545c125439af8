package tak

import (
	"cmp"
	"math"
	"strings"
	"time"

	"outrider/atak"
	"outrider/atak/cot"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/say"
	"outrider/node/internal/base/reportstep"
)

// messageOf converts a chat message to the bridge's type.
func messageOf(m chat.Message) atak.Message {
	peer := m.From
	if m.Out {
		peer = m.To
	}
	out := atak.Message{
		ID: atak.MessageID(m.ID.String()), Peer: personOf(peer), Out: m.Out, Text: m.Text, Sent: m.Sent, Edited: m.Edited, Expires: m.Expires, Unread: m.Unread && m.State != chat.StateRecalled,
		Delivered: m.State == chat.StateDelivered || m.State == chat.StateRead, Read: m.State == chat.StateRead,
	}
	out.ClientID, out.Urgency = m.ClientID, max(0, int(m.Precedence)-int(bundle.Routine))
	if m.In.Kind != identity.Direct {
		out.Group = atak.Person{In: atak.ConversationID(m.In.String()), Name: m.To.Name}
	}
	if m.State == chat.StateFailed || m.State == chat.StateExpired {
		out.Failed = m.Reason.Text
	}
	if m.Out && m.Type == chat.TypeFile && m.State == chat.StateRecalled && m.Delivered == 0 {
		out.Failed = "it was recalled"
	}
	if m.Reason.Code == "late_author" || m.Reason.Code == "old_key" || m.Reason.Code == "unverified" {
		out.Caveat = m.Reason.Text
	}
	if m.Withheld != "" && !m.Out {
		out.Withheld = m.Reason.Text
	}
	switch {
	case m.Type == chat.TypeFile && out.Withheld != "":
		out.Kind = atak.Package
	case m.Type == chat.TypeLocation && out.Withheld != "":
		out.Kind = atak.Place
	case m.Type != chat.TypeLocation && m.State == chat.StateRecalled && m.ChangeUnread: // a client cannot erase what it has
		out.Kind, out.Recalled, out.Edited = atak.Text, true, time.Time{}
		out.Unread = true
		out.Text = "[recalled] Disregard my urgent message of " + m.Sent.UTC().Format("15:04:05") + " UTC."
	case m.Type == chat.TypeText:
		out.Kind = atak.Text
		_, out.Step = reportstep.Parse(m.Text)
		out.Medevac = isMedevac(m)
	case m.Type == chat.TypeFile && m.File != nil:
		out.Kind = atak.Package
		out.File = fileOf(m)
	case m.Type == chat.TypeLocation && m.State == chat.StateRecalled: // the content is erased, so it is unknown whether it was live
		out.Kind, out.Gone = atak.Mark, true
	case m.Type == chat.TypeLocation && m.Location != nil && m.Location.Live:
		out.Kind, out.Position = atak.Place, positionOf(m)
	case m.Type == chat.TypeLocation && m.Location != nil:
		out.Kind, out.Position = atak.Mark, positionOf(m)
		if out.Caveat != "" { // a marker has no other text to carry the warning
			out.Position.Note = "[" + out.Caveat + "] " + out.Position.Note
		}
	}
	return out
}

// agedMessageOf is messageOf, with a warning if the message is late at now or may be old.
func agedMessageOf(m chat.Message, now time.Time) atak.Message {
	out := messageOf(m)
	age := say.Age{Sent: m.Sent, Dated: m.Dated, MayBeOld: m.MayBeOld, Overdue: m.Overdue}
	switch {
	case out.Kind == atak.Text && !out.Recalled:
		m.Sent = cmp.Or(m.Edited, m.Sent)
		age.Sent, age.Delayed = m.Sent, m.DelayedAt(now)
		out.AgeNote = age.Note(now)
	case m.Location != nil && m.MayBeOld: // clients show a position's known age themselves
		out.Position.Note = strings.TrimSpace("[" + age.Note(m.Received) + "] " + out.Position.Note)
	}
	return out
}

// hows maps a position's source to the "how" attribute of a CoT event.
var hows = map[chat.Source]string{chat.SourceGPS: "m-g", chat.SourcePhone: "m-g", chat.SourceEntered: "h-e", chat.SourceMachine: "m-p"}

// positionOf converts a received location to the bridge's type.
func positionOf(m chat.Message) atak.Position {
	l := m.Location
	p := atak.Position{
		Lat: l.Lat, Lon: l.Lon, HAE: cot.Unknown, CE: cot.Unknown, Course: -1, Speed: -1, Time: m.Sent, Note: l.Note,
		Team: l.Unit.Team, Role: l.Unit.Role, Type: l.Unit.Type, Battery: int(l.Unit.Battery), Device: l.Device, UID: l.Unit.UID,
	}
	if l.AccuracyM > 0 {
		p.CE = float64(l.AccuracyM)
	}
	f := l.Fix
	if f == nil {
		return p
	}
	p.How = hows[f.Source]
	p.Span = f.Holds
	p.Callsign = f.Callsign
	if !f.At.IsZero() && f.At.Before(m.Sent) {
		p.Time = f.At
	}
	if goes := f.Until.Sub(f.At); !f.Until.IsZero() && (p.Span == 0 || goes < p.Span) {
		p.Span = max(goes, time.Second) // the position is not valid after the sender has stopped sharing it
	}
	if !math.IsNaN(f.AltitudeM) {
		p.HAE = f.AltitudeM
	}
	if !math.IsNaN(f.CourseDeg) && !math.IsNaN(f.SpeedMS) {
		p.Course, p.Speed = f.CourseDeg, f.SpeedMS
	}
	return p
}

// locationOf converts a client's position to a live location for chat.
func locationOf(p atak.Position) chat.Location {
	l := chat.Location{Lat: p.Lat, Lon: p.Lon, Note: p.Note, Live: true}
	l.Unit = content.Unit{Track: uint8(p.Track), Battery: uint8(p.Battery), Team: p.Team, Role: p.Role, Type: p.Type, UID: p.UID}
	if !cot.IsUnknown(p.CE) {
		l.AccuracyM = uint32(min(math.Ceil(p.CE), math.MaxUint32))
	}
	f := &chat.Fix{At: p.Time, Holds: p.Span, AltitudeM: math.NaN(), CourseDeg: math.NaN(), SpeedMS: math.NaN(), Source: takSource(p.How), Callsign: oneLine(p.Callsign)}
	if !cot.IsUnknown(p.HAE) {
		f.AltitudeM = p.HAE
	}
	if p.Course >= 0 && p.Speed >= 0 {
		f.CourseDeg, f.SpeedMS = p.Course, p.Speed
	}
	l.Fix = f
	return l
}

func takSource(how string) chat.Source {
	switch {
	case how == "m-g":
		return chat.SourceGPS
	case strings.HasPrefix(how, "h-"):
		return chat.SourceEntered
	case strings.HasPrefix(how, "m-"):
		return chat.SourceMachine
	}
	return chat.SourceUnknown
}

// oneLine collapses a callsign's white space and truncates it to chat.MaxCallsign.
func oneLine(s string) string {
	s = strings.Join(strings.Fields(s), " ")
	return strings.ToValidUTF8(s[:min(len(s), chat.MaxCallsign)], "")
}
