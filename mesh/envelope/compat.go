package envelope

import (
	"encoding/binary"
	"io"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Deprecated: use package content.
type (
	CallKind       = content.CallKind
	CallRecord     = content.CallRecord
	CallSignal     = content.CallSignal
	CallStatus     = content.CallStatus
	File           = content.File
	Location       = content.Location
	LocationKind   = content.LocationKind
	LocationSource = content.LocationSource
	NeedRekey      = content.NeedRekey
	Profile        = content.Profile
	Recall         = content.Recall
	Receipt        = content.Receipt
	RekeyReason    = content.RekeyReason
)

// Deprecated: use package content.
const (
	AccuracyUnknown  = content.AccuracyUnknown
	AltitudeUnknown  = content.AltitudeUnknown
	CallAnswer       = content.CallAnswer
	CallCancelled    = content.CallCancelled
	CallCompleted    = content.CallCompleted
	CallDeclined     = content.CallDeclined
	CallEnd          = content.CallEnd
	CallInvite       = content.CallInvite
	CallMissed       = content.CallMissed
	CallReveal       = content.CallReveal
	CallRing         = content.CallRing
	CallStarting     = content.CallStarting
	CourseUnknown    = content.CourseUnknown
	LocationLive     = content.LocationLive
	LocationStatic   = content.LocationStatic
	MaxChains        = content.MaxChains
	MaxName          = content.MaxName
	MaxNote          = content.MaxNote
	MaxRanges        = content.MaxRanges
	MaxRecalls       = content.MaxRecalls
	MaxRekeys        = content.MaxRekeys
	MaxText          = content.MaxText
	RekeyCloned      = content.RekeyCloned
	RekeyKeyGone     = content.RekeyKeyGone
	RekeyPrekeyGone  = content.RekeyPrekeyGone
	RekeyTooFarAhead = content.RekeyTooFarAhead
	SourceEntered    = content.SourceEntered
	SourceGPS        = content.SourceGPS
	SourceMachine    = content.SourceMachine
	SourceUnknown    = content.SourceUnknown
	SpeedUnknown     = content.SpeedUnknown
	TypeCall         = content.TypeCall
	TypeCallRecord   = content.TypeCallRecord
	TypeComplete     = content.TypeComplete
	TypeFile         = content.TypeFile
	TypeLocation     = content.TypeLocation
	TypeNeedRekey    = content.TypeNeedRekey
	TypeProfile      = content.TypeProfile
	TypeRead         = content.TypeRead
	TypeRecall       = content.TypeRecall
	TypeReceipt      = content.TypeReceipt
	TypeText         = content.TypeText
)

// Deprecated: use [content.HoldSteps].
var HoldSteps = content.HoldSteps

// Deprecated: use package fileseal.
type (
	FileKey    = fileseal.Key
	FileSeal   = fileseal.Seal
	LeafReader = fileseal.LeafReader
	LeafWriter = fileseal.LeafWriter
)

// Deprecated: use package secret.
type (
	Records = secret.Records
	Vault   = secret.Vault
)

// Deprecated: use [secret.ErrNone].
var ErrNoSecret = secret.ErrNone

// Deprecated: use [identity.PrekeyBundle].
type Prekey = identity.PrekeyBundle

// Deprecated: use package prekey.
const (
	KEMID          = prekey.KEMID
	PrekeyLife     = prekey.Life
	WatchedPrekeys = prekey.Watched
)

// Deprecated: use [content.ParseCall].
func ParseCall(body []byte) (CallSignal, error) { return content.ParseCall(body) }

// Deprecated: use [content.ParseCallRecord].
func ParseCallRecord(body []byte) (CallRecord, error) { return content.ParseCallRecord(body) }

// Deprecated: use [content.ParseFile].
func ParseFile(body []byte) (File, error) { return content.ParseFile(body) }

// Deprecated: use [content.ParseLocation].
func ParseLocation(body []byte) (Location, error) { return content.ParseLocation(body) }

// Deprecated: use [content.ParseNeedRekey].
func ParseNeedRekey(body []byte) (NeedRekey, error) { return content.ParseNeedRekey(body) }

// Deprecated: use [content.ParseProfile].
func ParseProfile(body []byte) (Profile, error) { return content.ParseProfile(body) }

// Deprecated: use [content.ParseRecall].
func ParseRecall(body []byte) (Recall, error) { return content.ParseRecall(body) }

// Deprecated: use [content.ParseReceipt].
func ParseReceipt(body []byte) (Receipt, error) { return content.ParseReceipt(body) }

// Text is a plain text. Unlike content.Text it is comparable.
//
// Deprecated: use [content.Text].
type Text struct{ Text string }

// Encode returns the body of a message of TypeText.
func (t Text) Encode() ([]byte, error) { return content.Text{Text: t.Text}.Encode() }

// Deprecated: use [content.ParseText].
func ParseText(body []byte) (Text, error) {
	t, err := content.ParseText(body)
	return Text{Text: t.Text}, err
}

// Deprecated: use [content.HoldStep].
func HoldStep(seconds uint32) uint32 { return content.HoldStep(seconds) }

// Deprecated: use [content.SafeName].
func SafeName(name string) string { return content.SafeName(name) }

// Deprecated: use [fileseal.Encrypt].
func EncryptFile(r io.Reader, w LeafWriter, p Padding) (FileSeal, blob.Hashes, error) {
	return fileseal.Encrypt(r, w, p)
}

// Deprecated: use [fileseal.Decrypt].
func DecryptFile(s FileSeal, r LeafReader, w io.Writer) error { return fileseal.Decrypt(s, r, w) }

// Deprecated: use [prekey.Choose].
func ChoosePrekey(known []Prekey, now time.Time, maxDelay time.Duration, allowLastResort bool) *Prekey {
	return prekey.Choose(known, now, maxDelay, allowLastResort)
}

// attachReplyKeys implements EpochOptions.ReplyKeys. A wrap goes without a key if too many are outstanding.
func (k *Keyring) attachReplyKeys(wraps []*outgoing) error {
	for _, o := range wraps {
		keys, err := k.OfferReply(o.to.Device)
		if err != nil {
			return err
		}
		if len(keys) > 0 {
			o.reply = append(binary.BigEndian.AppendUint32(nil, keys[0].Number), keys[0].Public...)
		}
	}
	return nil
}
