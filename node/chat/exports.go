package chat

import (
	"context"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat/internal/chat"
)

// Types, documented in internal/chat.
type (
	Accounts        = chat.Accounts
	Agent           = chat.Agent
	Answer          = chat.Answer
	Archive         = chat.Archive
	ArchiveEntry    = chat.ArchiveEntry
	ArchiveGap      = chat.ArchiveGap
	ArchiveHead     = chat.ArchiveHead
	ArchiveHealth   = chat.ArchiveHealth
	ArchiveInbox    = chat.ArchiveInbox
	ArchiveKeeper   = chat.ArchiveKeeper
	CopyID          = chat.CopyID
	CopyState       = chat.CopyState
	KeptFile        = chat.KeptFile
	ArchiveReader   = chat.ArchiveReader
	ArchiveState    = chat.ArchiveState
	ArchiveTalk     = chat.ArchiveTalk
	Archived        = chat.Archived
	Arrived         = chat.Arrived
	Banner          = chat.Banner
	BannerState     = chat.BannerState
	Gateway         = chat.Gateway
	Silence         = chat.Silence
	BlobComplete    = chat.BlobComplete
	BlobProgress    = chat.BlobProgress
	BlobWriter      = chat.BlobWriter
	Blobs           = chat.Blobs
	Call            = chat.Call
	CallSignal      = chat.CallSignal
	CallStatus      = chat.CallStatus
	Carried         = chat.Carried
	Channel         = chat.Channel
	Clock           = chat.Clock
	ClockSource     = chat.ClockSource
	Config          = chat.Config
	Contacts        = chat.Contacts
	ContactsChanged = chat.ContactsChanged
	Conversation    = chat.Conversation
	ConversationID  = chat.ConversationID
	Course          = chat.Course
	Damaged         = chat.Damaged
	Day             = chat.Day
	DefaultRoom     = chat.DefaultRoom
	DeleteKV        = chat.DeleteKV
	DeleteRow       = chat.DeleteRow
	Device          = chat.Device
	Draft           = chat.Draft
	Drawer          = chat.Drawer
	Drawers         = chat.Drawers
	Entry           = chat.Entry
	Event           = chat.Event
	Expired         = chat.Expired
	Explanation     = chat.Explanation
	File            = chat.File
	FileDraft       = chat.FileDraft
	Finder          = chat.Finder
	Fix             = chat.Fix
	Group           = chat.Group
	EarlySender     = chat.EarlySender
	Helm            = chat.Helm
	Inspector       = chat.Inspector
	Obstacle        = chat.Obstacle
	RemoteShortage  = chat.RemoteShortage
	Hosted          = chat.Hosted
	Item            = chat.Item
	ItemChange      = chat.ItemChange
	ItemDraft       = chat.ItemDraft
	Items           = chat.Items
	Keeper          = chat.Keeper
	Keys            = chat.Keys
	LiveDraft       = chat.LiveDraft
	LiveShare       = chat.LiveShare
	LiveSource      = chat.LiveSource
	Location        = chat.Location
	LocationDraft   = chat.LocationDraft
	Logbook         = chat.Logbook
	MarkChange      = chat.MarkChange
	Marked          = chat.Marked
	Marks           = chat.Marks
	Message         = chat.Message
	MessageID       = chat.MessageID
	NoPartners      = chat.NoPartners
	Numbered        = chat.Numbered
	Op              = chat.Op
	Outgrown        = chat.Outgrown
	Pair            = chat.Pair
	Parcel          = chat.Parcel
	Partner         = chat.Partner
	Partners        = chat.Partners
	Person          = chat.Person
	Plain           = chat.Plain
	Policies        = chat.Policies
	Policy          = chat.Policy
	PolicyError     = chat.PolicyError
	Purged          = chat.Purged
	PutKV           = chat.PutKV
	PutRow          = chat.PutRow
	Quote           = chat.Quote
	Reaction        = chat.Reaction
	Reader          = chat.Reader
	Reason          = chat.Reason
	Ref             = chat.Ref
	Refused         = chat.Refused
	Removal         = chat.Removal
	Renewer         = chat.Renewer
	ReplacedError   = chat.ReplacedError
	RequestState    = chat.RequestState
	RevokedError    = chat.RevokedError
	Room            = chat.Room
	RoomAccess      = chat.RoomAccess
	RoomAsker       = chat.RoomAsker
	RoomDraft       = chat.RoomDraft
	RoomEntry       = chat.RoomEntry
	RoomLink        = chat.RoomLink
	RoomMember      = chat.RoomMember
	RoomState       = chat.RoomState
	RoomStep        = chat.RoomStep
	Roster          = chat.Roster
	Row             = chat.Row
	Said            = chat.Said
	Search          = chat.Search
	SecurityGroup   = chat.SecurityGroup
	Sentence        = chat.Sentence
	Source          = chat.Source
	State           = chat.State
	Store           = chat.Store
	Talk            = chat.Talk
	Track           = chat.Track
	TrackPoint      = chat.TrackPoint
	Tracker         = chat.Tracker
	Transfer        = chat.Transfer
	Transfers       = chat.Transfers
	Type            = chat.Type
	Update          = chat.Update
	UpdateKind      = chat.UpdateKind
	User            = chat.User
	Vault           = chat.Vault
	Where           = chat.Where
	Why             = chat.Why
	Window          = chat.Window
)

// Constants, documented in internal/chat.
const (
	CopyAbsent     = chat.CopyAbsent
	CopyAwaitsFile = chat.CopyAwaitsFile
	CopyTaken      = chat.CopyTaken
	CopyUnreadable = chat.CopyUnreadable

	BannerAlone       = chat.BannerAlone
	BannerContact     = chat.BannerContact
	BannerCore        = chat.BannerCore
	BucketPin         = chat.BucketPin
	ClockPeer         = chat.ClockPeer
	ClockTime         = chat.ClockTime
	ClockUnsynced     = chat.ClockUnsynced
	KindRoom          = chat.KindRoom
	LiveDevice        = chat.LiveDevice
	LiveEntered       = chat.LiveEntered
	LiveReceiver      = chat.LiveReceiver
	MaxArchiveBatch   = chat.MaxArchiveBatch
	MaxCallsign       = chat.MaxCallsign
	MaxDrawerPath     = chat.MaxDrawerPath
	MaxFileDefault    = chat.MaxFileDefault
	MaxFileName       = chat.MaxFileName
	MaxInDrawer       = chat.MaxInDrawer
	MaxInRoom         = chat.MaxInRoom
	MaxItemBody       = chat.MaxItemBody
	MaxItemBytes      = chat.MaxItemBytes
	MaxItems          = chat.MaxItems
	MaxKeepDays       = chat.MaxKeepDays
	MaxKeptPoints     = chat.MaxKeptPoints
	MaxLinkLife       = chat.MaxLinkLife
	MaxLive           = chat.MaxLive
	MaxLiveEvery      = chat.MaxLiveEvery
	MaxLiveShares     = chat.MaxLiveShares
	MaxMarks          = chat.MaxMarks
	MaxMediaType      = chat.MaxMediaType
	MaxNote           = chat.MaxNote
	MaxOnce           = chat.MaxOnce
	MaxOutstanding    = chat.MaxOutstanding
	MaxPage           = chat.MaxPage
	MaxPending        = chat.MaxPending
	MaxQuote          = chat.MaxQuote
	MaxRoomLinks      = chat.MaxRoomLinks
	MaxRooms          = chat.MaxRooms
	MaxRoomsOfOne     = chat.MaxRoomsOfOne
	MaxText           = chat.MaxText
	MaxTrackPoints    = chat.MaxTrackPoints
	MinLive           = chat.MinLive
	MinLiveEvery      = chat.MinLiveEvery
	MinTTL            = chat.MinTTL
	RefusedReader     = chat.RefusedReader
	RefusedRemoval    = chat.RefusedRemoval
	RefusedUnknownKey = chat.RefusedUnknownKey
	RefusedUnsent     = chat.RefusedUnsent
	RefusedIncomplete = chat.RefusedIncomplete
	RefusedOldKey     = chat.RefusedOldKey
	RefusedSecret     = chat.RefusedSecret
	RefusedUnarchived = chat.RefusedUnarchived
	RequestLinkEnded  = chat.RequestLinkEnded
	RequestRefused    = chat.RequestRefused
	RequestWaits      = chat.RequestWaits
	SourceEntered     = chat.SourceEntered
	SourceGPS         = chat.SourceGPS
	SourceMachine     = chat.SourceMachine
	SourceUnknown     = chat.SourceUnknown
	StateAtCore       = chat.StateAtCore
	StateAtNode       = chat.StateAtNode
	StateCarried      = chat.StateCarried
	StateDelivered    = chat.StateDelivered
	StateExpired      = chat.StateExpired
	StateFailed       = chat.StateFailed
	StateQueued       = chat.StateQueued
	StateRead         = chat.StateRead
	StateRecalled     = chat.StateRecalled
	StateWaiting      = chat.StateWaiting
	TypeAck           = chat.TypeAck
	TypeCall          = chat.TypeCall
	TypeCompared      = chat.TypeCompared
	TypeDelete        = chat.TypeDelete
	TypeEdit          = chat.TypeEdit
	TypeFile          = chat.TypeFile
	TypeItem          = chat.TypeItem
	TypeLocation      = chat.TypeLocation
	TypePin           = chat.TypePin
	TypeReaction      = chat.TypeReaction
	TypeRead          = chat.TypeRead
	TypeRecall        = chat.TypeRecall
	TypeRoom          = chat.TypeRoom
	TypeSaved         = chat.TypeSaved
	TypeStar          = chat.TypeStar
	TypeText          = chat.TypeText
	UnknownGroup      = chat.UnknownGroup
	UpdateArchive     = chat.UpdateArchive
	UpdateBanner      = chat.UpdateBanner
	UpdateContact     = chat.UpdateContact
	UpdateFile        = chat.UpdateFile
	UpdateItem        = chat.UpdateItem
	UpdateMarks       = chat.UpdateMarks
	UpdateMessage     = chat.UpdateMessage
	UpdatePolicy      = chat.UpdatePolicy
	UpdateRead        = chat.UpdateRead
	UpdateRoom        = chat.UpdateRoom
	UpdateState       = chat.UpdateState
)

// Errors, documented in internal/chat.
var (
	ErrAbroad      = chat.ErrAbroad
	ErrAmbiguous   = chat.ErrAmbiguous
	ErrBusy        = chat.ErrBusy
	ErrFull        = chat.ErrFull
	ErrGone        = chat.ErrGone
	ErrFileDamaged = chat.ErrFileDamaged
	ErrFileLost    = chat.ErrFileLost
	ErrInvalid     = chat.ErrInvalid
	ErrKind        = chat.ErrKind
	ErrLocked      = chat.ErrLocked
	ErrNotComplete = chat.ErrNotComplete
	ErrNotFound    = chat.ErrNotFound
	ErrOtherKey    = chat.ErrOtherKey
	ErrPassword    = chat.ErrPassword
	ErrPolicy      = chat.ErrPolicy
	ErrReceiveOnly = chat.ErrReceiveOnly
	ErrRepeat      = chat.ErrRepeat
	ErrRole        = chat.ErrRole
	ErrRoomState   = chat.ErrRoomState
	ErrState       = chat.ErrState
	ErrTooMany     = chat.ErrTooMany
)

func CallView(body []byte) *Call {
	return chat.CallView(body)
}

// ParseMessageID reads a message id's text form.
func ParseMessageID(s string) (id MessageID, err error) {
	return chat.ParseMessageID(s)
}

// ParseConversationID reads a conversation id's text form.
func ParseConversationID(s string) (id ConversationID, err error) {
	return chat.ParseConversationID(s)
}

// AsideID is the name under which a user's content of an earlier generation
// lies in the store.
func AsideID(user identity.UserID, number uint32) identity.UserID {
	return chat.AsideID(user, number)
}

// WrapKeys seals keys under a random secret.
func WrapKeys(user identity.UserID, secret [32]byte, k Keys) ([]byte, error) {
	return chat.WrapKeys(user, secret, k)
}

// UnwrapKeys undoes WrapKeys. The error wraps ErrPassword when the secret is
// not the one.
func UnwrapKeys(user identity.UserID, secret [32]byte, sealed []byte) (Keys, error) {
	return chat.UnwrapKeys(user, secret, sealed)
}

// SealKeys seals keys under a password, for Accounts.SaveKeystore. A zero KEK
// is replaced by a random one.
func SealKeys(ctx context.Context, user identity.UserID, password []byte, k Keys, p kdf.Params) ([]byte, error) {
	return chat.SealKeys(ctx, user, password, k, p)
}

// OpenKeys undoes SealKeys. The error wraps ErrPassword or ErrBusy where that
// is the cause.
func OpenKeys(ctx context.Context, user identity.UserID, password, sealed []byte) (Keys, error) {
	return chat.OpenKeys(ctx, user, password, sealed)
}

// KdfError turns kdf's errors into ours.
func KdfError(err error) error {
	return chat.KdfError(err)
}

// Fingerprint is a person's key as six groups of five digits, to be compared
// by voice: 99 bits of a hash over user and key.
func Fingerprint(user identity.UserID, key identity.PublicKey) string {
	return chat.Fingerprint(user, key)
}

func EncodeLocation(l Location, now time.Time) ([]byte, error) {
	return chat.EncodeLocation(l, now)
}

func LocationView(body []byte) *Location {
	return chat.LocationView(body)
}

// SealRecovery seals keys so that a recovery sheet opens them: everything but
// the seed on the sheet.
func SealRecovery(user identity.UserID, k Keys) ([]byte, error) {
	return chat.SealRecovery(user, k)
}

// OpenRecovery undoes SealRecovery. The error wraps ErrPassword when the seed
// is another user's.
func OpenRecovery(user identity.UserID, seed [32]byte, sealed []byte) (Keys, error) {
	return chat.OpenRecovery(user, seed, sealed)
}

// Apart returns the group that keeps two people from writing and calling with each
// other, or "": one of them is a guest, and guests are off for one of them.
func Apart(rules Policies, people Roster, a, b identity.UserID) string {
	return chat.Apart(rules, people, a, b)
}

// PassRule gives the blob that takes the place of another that one's rule.
func PassRule(ctx context.Context, a Agent, from, to blob.Root) error {
	return chat.PassRule(ctx, a, from, to)
}
