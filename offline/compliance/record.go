package compliance

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"time"

	"outrider/offline/typed"
)

// MsgType is the kind of a record. The numbers are those of the published format.
type MsgType int

// The kinds of records. 4013 is reserved and never written.
const (
	TypeText         MsgType = 1000
	TypeVerify       MsgType = 3000
	TypeCreateRoom   MsgType = 4001
	TypeMembers      MsgType = 4002
	TypeLeaveRoom    MsgType = 4003
	TypeRoomSettings MsgType = 4004
	TypeDeleteRoom   MsgType = 4005
	TypeRecall       MsgType = 4011
	TypeAttributes   MsgType = 4012
	TypeSync         MsgType = 4013
	TypePrivate      MsgType = 4014
	TypeFile         MsgType = 6000
	TypeCall         MsgType = 7000
	TypeLocation     MsgType = 8000
	TypeEdit         MsgType = 9000

	TypeEvent MsgType = 90000 // an Outrider extension, used only in the audit log
)

// Flags of Control.ChangeMask, which says which fields a record sets. ChangeSaved is missing
// from the format's published table, but appears in its example.
const (
	ChangeMasters     = 1
	ChangeTTL         = 2
	ChangeTitle       = 4
	ChangeDescription = 8
	ChangeMeetingKey  = 16
	ChangeBOR         = 32
	ChangeSaved       = 64
)

// A Record is one line of the journal. The fields are declared in the alphabetical order of
// their JSON keys, so that they are encoded in that order.
type Record struct {
	BOR        string      `json:"bor,omitempty"` // burn-after-reading time, formatted by Moment
	Call       *Call       `json:"call,omitempty"`
	Control    *Control    `json:"control,omitempty"`
	Edit       *Edit       `json:"edit,omitempty"`
	File       *File       `json:"file,omitempty"`
	ID         string      `json:"id,omitempty"` // older name of message_id
	KeyVerify  *KeyVerify  `json:"keyverify,omitempty"`
	Links      []Link      `json:"links,omitempty"`
	Location   *Location   `json:"location,omitempty"`
	Message    string      `json:"message,omitempty"`
	MessageID  string      `json:"message_id,omitempty"`
	MsgTS      string      `json:"msg_ts,omitempty"` // seconds and microseconds since 1970
	MsgType    MsgType     `json:"msgtype"`
	Receiver   string      `json:"receiver,omitempty"` // one-to-one only
	Sender     string      `json:"sender,omitempty"`
	SenderType string      `json:"sender_type,omitempty"` // normal or guest
	Time       string      `json:"time,omitempty"`
	TimeISO    string      `json:"time_iso,omitempty"`
	TTL        string      `json:"ttl,omitempty"`      // expiry time, formatted by Moment
	VGroupID   string      `json:"vgroupid,omitempty"` // conversation id
	Outrider   *Extensions `json:"x_outrider,omitempty"`
}

// A Link is a URL in a text message.
type Link struct {
	URL string `json:"url"`
}

// A File is a transfer or a voice memo.
type File struct {
	Filename          string `json:"filename"`
	GUID              string `json:"guid"`
	IsScreenshot      *bool  `json:"isscreenshot,omitempty"`
	LocalFilename     string `json:"localfilename,omitempty"` // full path of the archived copy; empty if the file never arrived
	UploadedByUser    string `json:"uploadedbyuser,omitempty"`
	UploadedTimestamp string `json:"uploadedtimestamp,omitempty"`
}

// A KeyVerify is a step of a verification: 1 request, 2 response and request,
// 3 acceptance, 4 rejection, 5 not now. VerifiedKey is hex.
type KeyVerify struct {
	MsgType     int    `json:"msgtype"`
	VerifiedKey string `json:"verifiedkey,omitempty"`
}

// KeyAccepted is the step that names a verified key.
const KeyAccepted = 3

// A Control describes a change to a room or a message. BOR (burn after reading) and TTL are in
// seconds.
type Control struct {
	AddedUsers    []string    `json:"addedusers,omitempty"`
	Attributes    []Attribute `json:"attributes,omitempty"`
	BOR           *int64      `json:"bor,omitempty"`
	ChangeMask    *int        `json:"changemask,omitempty"`
	DeletedUsers  []string    `json:"deletedusers,omitempty"`
	Description   *string     `json:"description,omitempty"`
	FileVaultInfo *SavedItem  `json:"filevaultinfo,omitempty"`
	IsRecall      *bool       `json:"isrecall,omitempty"` // false: deleted
	Masters       []string    `json:"masters,omitempty"`  // the room's moderators
	Members       []string    `json:"members,omitempty"`
	MsgID         string      `json:"msgid,omitempty"`
	MsgType       MsgType     `json:"msgtype"` // repeats the outer value
	Pinned        *bool       `json:"pinned,omitempty"`
	Title         *string     `json:"title,omitempty"`
	TTL           *int64      `json:"ttl,omitempty"`
}

// An Attribute stars a message.
type Attribute struct {
	IsStarred bool   `json:"isstarred"`
	MsgID     string `json:"msgid"`
}

// A SavedItem is a file saved in a room. Key decrypts it, so the archive must be kept secret.
type SavedItem struct {
	FileHash string `json:"filehash"`
	GUID     string `json:"guid,omitempty"`
	Key      string `json:"key"`
	QUID     string `json:"quid,omitempty"` // what the published example calls guid
}

// The status of a call in a record.
const (
	CallStarting  = 0
	CallCompleted = 1
	CallMissed    = 2
	CallCancelled = 3
)

// A Call describes the start or the end of a call.
type Call struct {
	CallURI      string   `json:"calluri,omitempty"`
	CallURIIPv6  string   `json:"calluriipv6,omitempty"`
	Duration     *int64   `json:"duration,omitempty"` // whole seconds
	InviteMsgID  string   `json:"invitemsgid,omitempty"`
	MeetingID    int64    `json:"meetingid"`
	Participants []string `json:"participants,omitempty"` // of a start: ParticipantHash of sender and receiver, in this order
	StartMsgID   string   `json:"startmsgid,omitempty"`
	Status       int      `json:"status"`
	Version      int      `json:"version"`
	VersionCheck bool     `json:"versioncheck"`
}

// Degrees is a latitude or longitude. It is encoded as a decimal, never with an exponent.
type Degrees float64

// MarshalJSON implements json.Marshaler. It rejects NaN and values beyond ±180.
func (d Degrees) MarshalJSON() ([]byte, error) {
	if math.IsNaN(float64(d)) || math.Abs(float64(d)) > 180 {
		return nil, fmt.Errorf("compliance: not a coordinate: %w", ErrMalformed)
	}
	return strconv.AppendFloat(nil, float64(d), 'f', -1, 64), nil
}

// A Location is a position that was shared once.
type Location struct {
	Latitude  Degrees `json:"latitude"`
	Longitude Degrees `json:"longitude"`
}

// An Edit changes a text, updates a live location share, or reacts to a message.
type Edit struct {
	Latitude          *Degrees `json:"latitude,omitempty"`
	Longitude         *Degrees `json:"longitude,omitempty"`
	OriginalMessageID string   `json:"originalmessageid,omitempty"`
	ShareExpiration   *string  `json:"shareexpiriation,omitempty"` // misspelled in the original; empty when no end is set
	Text              *string  `json:"text,omitempty"`
	Type              string   `json:"type"` // text or location; Outrider adds reaction and acknowledgement
}

// Extensions holds the fields that Outrider adds to the published format. They are under one
// JSON key, so that other tools can ignore them.
type Extensions struct {
	Bundle   string   `json:"bundle,omitempty"`   // id of the bundle (the mesh's encrypted unit) that carried the message
	Node     string   `json:"node,omitempty"`     // the node that archived it
	Received string   `json:"received,omitempty"` // RFC 3339, UTC
	Clock    string   `json:"clock,omitempty"`    // gnss, ntp, peer, rtc, unsynced
	AgeMS    *int64   `json:"age_ms,omitempty"`   // the bundle's age on arrival
	Hops     *int     `json:"hops,omitempty"`
	Path     []string `json:"path,omitempty"`
	Sig      string   `json:"sig,omitempty"`
	Sent     string   `json:"sent,omitempty"`     // RFC 3339, UTC: the sender's timestamp, if msg_ts differs
	Share    string   `json:"share,omitempty"`    // live update: the message that opened the share
	From     string   `json:"from,omitempty"`     // user id of the sender
	To       string   `json:"to,omitempty"`       // user id of the receiver
	File     string   `json:"file,omitempty"`     // "missing": the content never arrived, or did not match its announcement
	SHA256   string   `json:"sha256,omitempty"`   // of the attachment
	ReplyTo  string   `json:"reply_to,omitempty"` // text: the message that it answers, if that is in the archive
	Mentions []string `json:"mentions,omitempty"` // text: user ids
	AskAck   bool     `json:"ask_ack,omitempty"`  // text: it asks for acknowledgement
	About    string   `json:"about,omitempty"`    // text: the message that it repeats
	Original string   `json:"original,omitempty"` // "missing": the message that this record refers to is not in the archive
	Audience string   `json:"audience,omitempty"` // in a room: subject of the EventAudience (audit log) that lists the recipients
	OldKey   string   `json:"old_key,omitempty"`  // the sender's key was no longer valid: "valid_on_arrival" or "invalid_on_arrival"
	Event    *Event   `json:"event,omitempty"`    // of TypeEvent
	N        uint64   `json:"n,omitempty"`        // number of the record in the archive, from 1
	Prev     string   `json:"prev,omitempty"`     // SHA-256 of the line before; of Genesis in the first
}

// Encode returns the record's journal line, without the line feed.
func (r *Record) Encode() ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(r); err != nil {
		return nil, fmt.Errorf("compliance: encode record: %w", err)
	}
	line := bytes.TrimSuffix(b.Bytes(), []byte{'\n'})
	if len(line) > MaxRecord {
		return nil, fmt.Errorf("compliance: encode record: %d bytes, at most %d: %w", len(line), MaxRecord, ErrMalformed)
	}
	return line, nil
}

// Time layouts of the published format.
const (
	layoutTime = "1/2/06 3:04 PM"
	layoutISO  = "2006-01-02 15:04:05.000"
)

// Moment formats t for the time, ttl and bor fields.
func Moment(t time.Time) string { return t.UTC().Format(layoutTime) }

// SetTime fills msg_ts, time and time_iso.
func (r *Record) SetTime(t time.Time) {
	t = t.UTC().Truncate(time.Microsecond)
	r.MsgTS = fmt.Sprintf("%d.%06d", t.Unix(), t.Nanosecond()/1000)
	r.Time, r.TimeISO = Moment(t), t.Format(layoutISO)
}

// When reads msg_ts, whose fraction may have one to nine digits.
func (r *Record) When() (time.Time, error) { return parseTS(r.MsgTS) }

// Said returns the text that the record's author wrote: the file name, edited text, room title
// or message.
func (r *Record) Said() string {
	switch {
	case r.File != nil:
		return r.File.Filename
	case r.Edit != nil && r.Edit.Text != nil:
		return *r.Edit.Text
	case r.Control != nil && r.Control.Title != nil:
		return *r.Control.Title
	}
	return r.Message
}

// Words returns the record's searchable text, normalised with typed.Fold.
func (r *Record) Words() string {
	text := r.Said()
	for _, l := range r.Links {
		text += " " + l.URL
	}
	if r.Control != nil && r.Control.Description != nil {
		text += " " + *r.Control.Description
	}
	return string(typed.Fold(text))
}

// About returns the message_id of the message that the record changes, answers or refers to, or "".
func (r *Record) About() string {
	x := r.X()
	switch {
	case x.Event != nil && x.Event.Kind == EventRead:
		return x.Event.Subject
	case r.Edit != nil && r.Edit.OriginalMessageID != "":
		return r.Edit.OriginalMessageID
	case r.Control != nil && len(r.Control.Attributes) > 0:
		return r.Control.Attributes[0].MsgID
	case r.Control != nil:
		return r.Control.MsgID
	case r.Call != nil:
		return r.Call.StartMsgID
	}
	return cmp.Or(x.Share, x.ReplyTo, x.About)
}

// ChangesRoom reports whether the record creates, changes or deletes a room. A room's
// membership is reconstructed from such records.
func (r *Record) ChangesRoom() bool {
	return TypeCreateRoom <= r.MsgType && r.MsgType <= TypeDeleteRoom
}

// X returns the record's Extensions, or empty ones if it has none.
func (r *Record) X() *Extensions {
	if r.Outrider == nil {
		return new(Extensions)
	}
	return r.Outrider
}

func ptr[T any](v T) *T { return &v }
