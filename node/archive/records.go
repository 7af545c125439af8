// Package archive connects chat to the compliance archive (package compliance). It
// finds the archive users that policies name, turns what they receive into records,
// and handles the signatures of a copy.
package archive

import (
	"encoding/hex"
	"net/netip"
	"regexp"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// A Recorder makes the archive's records of what a compliance reader's device got.
// Number, chain and the copy's path come with writing.
type Recorder struct {
	Network identity.NetworkID
	Node    string // this one, as its records name it
	People  People // nil: nobody is known as a guest
}

// Records returns the records of an entry: one, but of a call that is over its
// start and its end, and of a room one for each thing that has changed. An event
// that they refer to stands before them.
func (s Recorder) Records(e chat.ArchiveEntry) []*compliance.Record {
	r, at := s.begin(e)
	switch e.Type {
	case chat.TypeCall:
		return s.call(r, e, at)
	case chat.TypeRoom:
		return roomRecords(r, e)
	}
	s.fill(r, e, at)
	s.talk(r, e)
	if len(e.Audience) == 0 {
		return []*compliance.Record{r}
	}
	audience := s.audience(e.Audience, at)
	r.Outrider.Audience = audience.Event().Subject
	return []*compliance.Record{audience, r}
}

// begin makes what all records have.
func (s Recorder) begin(e chat.ArchiveEntry) (*compliance.Record, time.Time) {
	r := &compliance.Record{MessageID: s.id(e.Ref), VGroupID: compliance.DirectGroup(s.Network, e.Conversation), Sender: e.From.Name, SenderType: s.senderType(e.From.ID)}
	at, clock := recordTime(e)
	age, hops := e.Age.Milliseconds(), e.Hops
	r.Outrider = &compliance.Extensions{
		Bundle: e.Bundle.String(), Node: s.Node, Received: e.Received.UTC().Format(time.RFC3339), Clock: clock,
		AgeMS: &age, Hops: &hops, Sent: sentWord(e.Sent, at), From: e.From.ID.String(),
	}
	if e.LateKey {
		r.Outrider.OldKey = "invalid_on_arrival"
	} else if e.OldKey {
		r.Outrider.OldKey = "valid_on_arrival"
	}
	if e.Group.Kind == identity.Direct {
		r.Receiver, r.Outrider.To = e.To.Name, e.To.ID.String()
	} else { // the format names a receiver only between two
		r.VGroupID = compliance.RoomGroup('G', s.Network, e.Conversation)
	}
	r.SetTime(at)
	if e.TTL > 0 {
		r.TTL = compliance.Moment(at.Add(e.TTL))
	}
	if e.Burn > 0 {
		r.BOR = compliance.Moment(at.Add(e.Burn))
	}
	return r, at
}

func (s Recorder) senderType(id identity.UserID) string {
	if s.People != nil {
		if u, ok := s.People.User(id); ok && u.Roles&identity.RoleGuest != 0 {
			return "guest"
		}
	}
	return "normal"
}

// A link ends before the signs that end a sentence.
var link = regexp.MustCompile(`https?://[^\s<>"]*[^\s<>".,;:!?)]`)

// maxLinks keeps a record within its line: all of them stand in its text anyway.
const maxLinks = 16

// sentWithin is how far an author's clock may be off what the message's way
// says, before the author is not believed.
const sentWithin = time.Hour

// recordTime is when a message was said, and by what clock. The author's word
// holds within an hour of when it came here by a trusted clock, less the age it
// was carried with: then that clock vouches for it. Else that moment is the
// time. Nothing was said after it came, or before 1970, which
// an age from outside could claim.
func recordTime(e chat.ArchiveEntry) (at time.Time, clock string) {
	at, clock = e.Received.Add(-e.Age), clockWord(e.Clock)
	switch {
	case e.Clock == chat.ClockUnsynced:
	case e.Sent.Sub(at).Abs() > sentWithin:
		clock = clockWord(chat.ClockUnsynced)
	case e.Sent.After(e.Received):
		at = e.Received
	default:
		at = e.Sent
	}
	return notBefore1970(at), clock
}

// notBefore1970 keeps a moment within what msg_ts can say.
func notBefore1970(t time.Time) time.Time {
	if epoch := time.Unix(0, 0); t.Before(epoch) {
		return epoch
	}
	return t
}

// clockWord is the format's word for a clock. The kernel does not tell NTP from
// a daemon that listens to GPS: both are ntp.
func clockWord(c chat.ClockSource) string {
	switch c {
	case chat.ClockTime:
		return "ntp"
	case chat.ClockPeer:
		return "peer"
	}
	return "unsynced"
}

// sentWord keeps what the author's clock said where the record has another
// time, and it can be written.
func sentWord(sent, at time.Time) string {
	sent = sent.UTC()
	if sent.Equal(at) || sent.Year() > 9999 {
		return ""
	}
	return sent.Format("2006-01-02T15:04:05.000Z07:00")
}

func (s Recorder) id(r chat.Ref) string {
	return compliance.MessageID(s.Network, r.Epoch, r.Device, r.Index)
}

// fill writes what was said.
func (s Recorder) fill(r *compliance.Record, e chat.ArchiveEntry, at time.Time) {
	switch e.Type {
	case chat.TypeText:
		r.MsgType, r.Message = compliance.TypeText, e.Text
		if v := e.Talk.Verify; v.Step != 0 { // the text stays, or a step could hide one from the archive
			r.MsgType, r.KeyVerify = compliance.TypeVerify, &compliance.KeyVerify{MsgType: int(v.Step)}
			if v.Step == content.VerifyAccept {
				r.KeyVerify.VerifiedKey = hex.EncodeToString(v.Key[:])
			}
		}
		for _, url := range link.FindAllString(e.Text, maxLinks) {
			r.Links = append(r.Links, compliance.Link{URL: url})
		}
	case chat.TypeCompared:
		r.MsgType, r.KeyVerify = compliance.TypeVerify, &compliance.KeyVerify{MsgType: compliance.KeyAccepted, VerifiedKey: e.Text}
	case chat.TypeFile:
		r.MsgType = compliance.TypeFile
		r.File = &compliance.File{
			Filename: e.File.Name, GUID: compliance.GUID(r.MessageID), UploadedByUser: e.From.Name, UploadedTimestamp: compliance.Moment(at),
		}
		if e.File.Screenshot {
			r.File.IsScreenshot = new(true)
		}
		if !e.File.Complete {
			r.Outrider.File = "missing"
		}
	case chat.TypeLocation:
		s.location(r, e)
	case chat.TypeRecall:
		recalled := true
		r.MsgType = compliance.TypeRecall
		r.Control = &compliance.Control{MsgType: compliance.TypeRecall, IsRecall: &recalled, MsgID: s.id(*e.About)}
	}
}

// location: the first position of a live share opens it as a static one does,
// the others are edits of it.
func (s Recorder) location(r *compliance.Record, e chat.ArchiveEntry) {
	lat, lon := compliance.Degrees(e.Location.Lat), compliance.Degrees(e.Location.Lon)
	if e.About == nil {
		r.MsgType, r.Location = compliance.TypeLocation, &compliance.Location{Latitude: lat, Longitude: lon}
		return
	}
	until := ""
	if f := e.Location.Fix; f != nil && !f.Until.IsZero() {
		until = compliance.Moment(f.Until)
	}
	r.MsgType = compliance.TypeEdit
	r.Edit = &compliance.Edit{Type: "location", Latitude: &lat, Longitude: &lon, ShareExpiration: &until}
	r.Outrider.Share = s.id(*e.About)
}

// call writes the start and the end of a call. Its author, the caller, tells
// both at once, when it is over; one that told of a call that still runs would
// tell a start. A declined call is a cancelled one here.
func (s Recorder) call(r *compliance.Record, e chat.ArchiveEntry, at time.Time) []*compliance.Record {
	r.MsgType = compliance.TypeCall
	if e.Call.Conference != nil {
		return []*compliance.Record{s.conference(r, e)}
	}
	start, x := *r, *r.Outrider
	start.Outrider = &x
	start.Call = &compliance.Call{
		Status: compliance.CallStarting, Version: 2, VersionCheck: true,
		Participants: []string{compliance.ParticipantHash(s.Network, e.From.Name), compliance.ParticipantHash(s.Network, e.To.Name)},
	}
	setAddress(start.Call, e.Call.Address)
	if e.Call.Status == content.CallStarting {
		return []*compliance.Record{&start}
	}
	start.MessageID = compliance.StartID(r.MessageID)
	start.SetTime(callBegan(e, at))
	seconds := int64(e.Call.Duration / time.Second)
	r.Call = &compliance.Call{
		Status: int(min(e.Call.Status, content.CallCancelled)), Version: 2, VersionCheck: true, StartMsgID: start.MessageID, Duration: &seconds,
	}
	return []*compliance.Record{&start, r}
}

func setAddress(c *compliance.Call, a netip.AddrPort) {
	if a.Addr().Is4() {
		c.CallURI = a.String()
	} else if a.IsValid() {
		c.CallURIIPv6 = a.String()
	}
}

// callBegan is when a call began whose end was told at a moment. Both are by
// the caller's clock, so what lies between them counts: the ringing and the
// duration. Ringing for more than an hour is not believed.
func callBegan(e chat.ArchiveEntry, end time.Time) time.Time {
	took := e.Sent.Sub(e.Call.Began)
	if took < e.Call.Duration || took-e.Call.Duration > sentWithin {
		took = e.Call.Duration
	}
	return notBefore1970(end.Add(-took))
}
