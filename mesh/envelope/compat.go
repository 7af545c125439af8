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
	CallKind       = content.CallKind       // the kind of a CallSignal
	CallRecord     = content.CallRecord     // a call's entry in the history
	CallSignal     = content.CallSignal     // one step in setting up or ending a call
	CallStatus     = content.CallStatus     // the outcome of a call
	File           = content.File           // the name, key and address of an encrypted attachment
	Location       = content.Location       // a position at a time
	LocationKind   = content.LocationKind   // distinguishes a single position from a live one
	LocationSource = content.LocationSource // the origin of a position
	NeedRekey      = content.NeedRekey      // a request to start a new epoch and send messages again
	Profile        = content.Profile        // a user's display name
	Recall         = content.Recall         // a request to delete earlier messages of the same sender
	Receipt        = content.Receipt        // ranges of messages that were delivered or read
	RekeyReason    = content.RekeyReason    // the reason why a device cannot decrypt messages
)

// Deprecated: use package content.
const (
	AccuracyUnknown  = content.AccuracyUnknown  // Location.Accuracy is unknown
	AltitudeUnknown  = content.AltitudeUnknown  // Location.Altitude is unknown
	CallAnswer       = content.CallAnswer       // signal: the callee answers, with its key
	CallCancelled    = content.CallCancelled    // status: the caller cancelled the call
	CallCompleted    = content.CallCompleted    // status: the call took place
	CallDeclined     = content.CallDeclined     // status: the callee declined the call
	CallEnd          = content.CallEnd          // signal: either side ends the call
	CallInvite       = content.CallInvite       // signal: the caller asks the callee's device to ring
	CallMissed       = content.CallMissed       // status: nobody answered
	CallReveal       = content.CallReveal       // signal: the caller sends the key to which it committed
	CallRing         = content.CallRing         // signal: the callee's device is ringing
	CallStarting     = content.CallStarting     // status: the call is still running
	CourseUnknown    = content.CourseUnknown    // Location.Course is unknown
	LocationLive     = content.LocationLive     // a position that the next one replaces
	LocationStatic   = content.LocationStatic   // a single position
	MaxChains        = content.MaxChains        // most senders' chains in one receipt or request
	MaxName          = content.MaxName          // longest display name, in bytes
	MaxNote          = content.MaxNote          // longest note of a Location, in bytes
	MaxRanges        = content.MaxRanges        // most ranges for one chain
	MaxRecalls       = content.MaxRecalls       // most messages in one Recall
	MaxRekeys        = content.MaxRekeys        // most epochs in one NeedRekey
	MaxText          = content.MaxText          // longest text, in bytes
	RekeyCloned      = content.RekeyCloned      // two different messages had the same position in a chain
	RekeyKeyGone     = content.RekeyKeyGone     // messages arrived after their keys were erased
	RekeyPrekeyGone  = content.RekeyPrekeyGone  // the epoch's secret was encrypted to a destroyed prekey
	RekeyTooFarAhead = content.RekeyTooFarAhead // more than MaxJump messages are missing
	SourceEntered    = content.SourceEntered    // a person entered the position
	SourceGPS        = content.SourceGPS        // the position is a GPS fix
	SourceMachine    = content.SourceMachine    // a machine determined the position by other means
	SourceUnknown    = content.SourceUnknown    // the position's origin is unknown
	SpeedUnknown     = content.SpeedUnknown     // Location.Speed is unknown
	TypeCall         = content.TypeCall         // message with a CallSignal
	TypeCallRecord   = content.TypeCallRecord   // message with a CallRecord
	TypeComplete     = content.TypeComplete     // message with a Receipt for completely received files
	TypeFile         = content.TypeFile         // message with a File
	TypeLocation     = content.TypeLocation     // message with a Location
	TypeNeedRekey    = content.TypeNeedRekey    // message with a NeedRekey
	TypeProfile      = content.TypeProfile      // message with a Profile
	TypeRead         = content.TypeRead         // message with a Receipt for displayed messages
	TypeRecall       = content.TypeRecall       // message with a Recall
	TypeReceipt      = content.TypeReceipt      // message with a Receipt for decrypted and stored messages
	TypeText         = content.TypeText         // message with a Text
)

// HoldSteps lists the validity periods, in seconds, that a Location can state.
//
// Deprecated: use [content.HoldSteps].
var HoldSteps = content.HoldSteps

// Deprecated: use package fileseal.
type (
	FileKey    = fileseal.Key        // the key that decrypts one file
	FileSeal   = fileseal.Seal       // the key, sizes and address of an encrypted file
	LeafReader = fileseal.LeafReader // reads the encrypted chunks of a file, in any order
	LeafWriter = fileseal.LeafWriter // receives the encrypted chunks of a file, in order
)

// Deprecated: use package secret.
type (
	Records = secret.Records // a key-value store for private data that needs no secure deletion
	Vault   = secret.Vault   // a store for small secrets, with secure deletion
)

// ErrNoSecret is the error of a Vault's Get for an unknown ID.
//
// Deprecated: use [secret.ErrNone].
var ErrNoSecret = secret.ErrNone

// Prekey is a signed public key that lets others encrypt to a device that is offline.
//
// Deprecated: use [identity.PrekeyBundle].
type Prekey = identity.PrekeyBundle

// Deprecated: use package prekey.
const (
	KEMID          = prekey.KEMID   // the HPKE KEM identifier of prekeys
	PrekeyLife     = prekey.Life    // how long a prekey is current
	WatchedPrekeys = prekey.Watched // the number of newest prekeys whose tags a device watches
)

// ParseCall reads the body of TypeCall.
//
// Deprecated: use [content.ParseCall].
func ParseCall(body []byte) (CallSignal, error) { return content.ParseCall(body) }

// ParseCallRecord reads the body of TypeCallRecord.
//
// Deprecated: use [content.ParseCallRecord].
func ParseCallRecord(body []byte) (CallRecord, error) { return content.ParseCallRecord(body) }

// ParseFile reads the body of TypeFile.
//
// Deprecated: use [content.ParseFile].
func ParseFile(body []byte) (File, error) { return content.ParseFile(body) }

// ParseLocation reads the body of TypeLocation.
//
// Deprecated: use [content.ParseLocation].
func ParseLocation(body []byte) (Location, error) { return content.ParseLocation(body) }

// ParseNeedRekey reads the body of TypeNeedRekey.
//
// Deprecated: use [content.ParseNeedRekey].
func ParseNeedRekey(body []byte) (NeedRekey, error) { return content.ParseNeedRekey(body) }

// ParseProfile reads the body of TypeProfile.
//
// Deprecated: use [content.ParseProfile].
func ParseProfile(body []byte) (Profile, error) { return content.ParseProfile(body) }

// ParseRecall reads the body of TypeRecall.
//
// Deprecated: use [content.ParseRecall].
func ParseRecall(body []byte) (Recall, error) { return content.ParseRecall(body) }

// ParseReceipt reads the body of TypeReceipt or TypeRead.
//
// Deprecated: use [content.ParseReceipt].
func ParseReceipt(body []byte) (Receipt, error) { return content.ParseReceipt(body) }

// Text is a plain text. Unlike content.Text it is comparable.
//
// Deprecated: use [content.Text].
type Text struct{ Text string }

// Encode returns the body of a message of TypeText.
func (t Text) Encode() ([]byte, error) { return content.Text{Text: t.Text}.Encode() }

// ParseText reads the body of TypeText.
//
// Deprecated: use [content.ParseText].
func ParseText(body []byte) (Text, error) {
	t, err := content.ParseText(body)
	return Text{Text: t.Text}, err
}

// HoldStep rounds seconds up to one of HoldSteps, or down to the longest.
//
// Deprecated: use [content.HoldStep].
func HoldStep(seconds uint32) uint32 { return content.HoldStep(seconds) }

// SafeName returns a file name that is safe to create on any system.
//
// Deprecated: use [content.SafeName].
func SafeName(name string) string { return content.SafeName(name) }

// EncryptFile encrypts r into chunks, which it writes to w.
//
// Deprecated: use [fileseal.Encrypt].
func EncryptFile(r io.Reader, w LeafWriter, p Padding) (FileSeal, blob.Hashes, error) {
	return fileseal.Encrypt(r, w, p)
}

// DecryptFile decrypts a file from its chunks, and writes it to w.
//
// Deprecated: use [fileseal.Decrypt].
func DecryptFile(s FileSeal, r LeafReader, w io.Writer) error { return fileseal.Decrypt(s, r, w) }

// ChoosePrekey picks the prekey with which to start an epoch with a device.
//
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
