// Package archive connects chat to the compliance archive (package compliance). Named finds the
// archive users that policies name, Recorder turns the messages that they receive into records,
// and Notaries signs their archives. The archiver command fetches the records through
// QueueRoutes and LogbookRoutes and writes them to disk.
package archive

import (
	"encoding/hex"
	"net/netip"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/lazyregexp"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// A Recorder converts the messages that an archive user receives into archive records. The
// record number, hash chain and attachment path are added when a record is written.
type Recorder struct {
	Network identity.NetworkID
	Node    string // this node, as named in the records
	People  People // if nil, no sender is marked as a guest
}

// Records returns the records of an entry. That is usually one, but a finished call has a start
// and an end, and a room update has one for each kind of change. An audit log event that a
// record refers to precedes it.
func (s Recorder) Records(e chat.ArchiveEntry) []*compliance.Record {
	r, at := s.newRecord(e)
	switch e.Type {
	case chat.TypeCall:
		return s.callRecords(r, e, at)
	case chat.TypeRoom:
		return roomRecords(r, e)
	}
	s.fillContent(r, e, at)
	s.fillReferences(r, e)
	if len(e.Audience) == 0 {
		return []*compliance.Record{r}
	}
	audience := s.audienceEvent(e.Audience, at)
	r.Outrider.Audience = audience.Event().Subject
	return []*compliance.Record{audience, r}
}

// newRecord returns a record with the fields that all types share, and the message's time.
func (s Recorder) newRecord(e chat.ArchiveEntry) (*compliance.Record, time.Time) {
	r := &compliance.Record{MessageID: s.messageID(e.Ref), VGroupID: compliance.DirectGroup(s.Network, e.Conversation), Sender: e.From.Name, SenderType: s.senderType(e.From.ID)}
	at, clock := recordTime(e)
	age, hops := e.Age.Milliseconds(), e.Hops
	r.Outrider = &compliance.Extensions{
		Bundle: e.Bundle.String(), Node: s.Node, Received: e.Received.UTC().Format(time.RFC3339), Clock: clock,
		AgeMS: &age, Hops: &hops, Sent: formatSent(e.Sent, at), From: e.From.ID.String(),
	}
	if e.LateKey {
		r.Outrider.OldKey = "invalid_on_arrival"
	} else if e.OldKey {
		r.Outrider.OldKey = "valid_on_arrival"
	}
	if e.Group.Kind == identity.Direct {
		r.Receiver, r.Outrider.To = e.To.Name, e.To.ID.String()
	} else { // the format has a receiver only for direct conversations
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

// urlPattern matches a URL, without trailing punctuation.
var urlPattern = lazyregexp.New(`https?://[^\s<>"]*[^\s<>".,;:!?)]`)

// maxLinks keeps a record within the line limit. Further URLs are still in the record's text.
const maxLinks = 16

// maxClockSkew is how far a sender's timestamp may differ from the estimated time of sending
// and still be believed.
const maxClockSkew = time.Hour

// recordTime returns the time of a message for the archive, and the name of the clock that
// vouches for it. The estimated time of sending is the arrival time minus the age that
// accumulated in transit. The sender's timestamp is used instead if this node's clock is
// trusted and the two are within maxClockSkew. That timestamp is capped at the arrival. The
// result is never before 1970, which a forged age could otherwise cause.
func recordTime(e chat.ArchiveEntry) (at time.Time, clock string) {
	at, clock = e.Received.Add(-e.Age), clockName(e.Clock)
	switch {
	case e.Clock == chat.ClockUnsynced:
	case e.Sent.Sub(at).Abs() > maxClockSkew:
		clock = clockName(chat.ClockUnsynced)
	case e.Sent.After(e.Received):
		at = e.Received
	default:
		at = e.Sent
	}
	return notBefore1970(at), clock
}

// notBefore1970 clamps t to the range that msg_ts can express.
func notBefore1970(t time.Time) time.Time {
	if epoch := time.Unix(0, 0); t.Before(epoch) {
		return epoch
	}
	return t
}

// clockName returns the archive format's name for a clock source. The kernel does not
// distinguish NTP from a GPS daemon, so both are "ntp".
func clockName(c chat.ClockSource) string {
	switch c {
	case chat.ClockTime:
		return "ntp"
	case chat.ClockPeer:
		return "peer"
	}
	return "unsynced"
}

// formatSent formats the sender's timestamp. It returns "" if the timestamp equals recordTime,
// or if its year does not fit the format.
func formatSent(sent, recordTime time.Time) string {
	sent = sent.UTC()
	if sent.Equal(recordTime) || sent.Year() > 9999 {
		return ""
	}
	return sent.Format("2006-01-02T15:04:05.000Z07:00")
}

func (s Recorder) messageID(r chat.Ref) string {
	return compliance.MessageID(s.Network, r.Epoch, r.Device, r.Index)
}

// fillContent sets the type and content of the record of a text, key verification, file,
// location or recall.
func (s Recorder) fillContent(r *compliance.Record, e chat.ArchiveEntry, at time.Time) {
	switch e.Type {
	case chat.TypeText:
		r.MsgType, r.Message = compliance.TypeText, e.Text
		if v := e.Talk.Verify; v.Step != 0 { // keep the text, or a verification step could hide a message from the archive
			r.MsgType, r.KeyVerify = compliance.TypeVerify, &compliance.KeyVerify{MsgType: int(v.Step)}
			if v.Step == content.VerifyAccept {
				r.KeyVerify.VerifiedKey = hex.EncodeToString(v.Key[:])
			}
		}
		for _, url := range urlPattern().FindAllString(e.Text, maxLinks) {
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
		s.fillLocation(r, e)
	case chat.TypeRecall:
		recalled := true
		r.MsgType = compliance.TypeRecall
		r.Control = &compliance.Control{MsgType: compliance.TypeRecall, IsRecall: &recalled, MsgID: s.messageID(*e.About)}
	}
}

// fillLocation records a position. The first position of a live share is recorded like a static
// location, and later ones as edits of it.
func (s Recorder) fillLocation(r *compliance.Record, e chat.ArchiveEntry) {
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
	r.Outrider.Share = s.messageID(*e.About)
}

// callRecords returns the start and end records of a call. The caller reports both in one
// message when the call is over. A message about a call in progress gives only the start. A
// declined call is recorded as cancelled.
func (s Recorder) callRecords(r *compliance.Record, e chat.ArchiveEntry, at time.Time) []*compliance.Record {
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

// callBegan returns the start time of a call, given the time that the archive records for its
// end. It subtracts the ringing time and the duration, both measured by the caller's clock. A
// ringing time that is negative or over an hour is ignored.
func callBegan(e chat.ArchiveEntry, end time.Time) time.Time {
	took := e.Sent.Sub(e.Call.Began)
	if took < e.Call.Duration || took-e.Call.Duration > maxClockSkew {
		took = e.Call.Duration
	}
	return notBefore1970(end.Add(-took))
}
