package chat

import (
	"context"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat/internal/chat"
)

// Types. Package internal/chat declares them, and has the details.
type (
	// Accounts stores the keystores and vaults that the node's users need to unlock.
	Accounts = chat.Accounts
	// An Agent is chat's interface to the mesh's bundle agent, which stores and forwards bundles.
	Agent = chat.Agent
	// An Answer says whether somebody has acknowledged a message.
	Answer = chat.Answer
	// An Archive reports the network's archive users ("readers"), whom the signed policy names to
	// receive a compliance copy of every message.
	Archive = chat.Archive
	// An ArchiveEntry is one message or event to be written to the archive.
	ArchiveEntry = chat.ArchiveEntry
	// An ArchiveGap counts the messages of one device in one epoch that have not reached the
	// archive.
	ArchiveGap = chat.ArchiveGap
	// An ArchiveHead identifies the last record written to the archive.
	ArchiveHead = chat.ArchiveHead
	// An ArchiveHealth is the archive's status at this node, for its operator.
	ArchiveHealth = chat.ArchiveHealth
	// An ArchiveInbox is the receiving side of an archive user's session.
	ArchiveInbox = chat.ArchiveInbox
	// An ArchiveKeeper keeps the archive's copies of this node's messages until the archive has
	// them.
	ArchiveKeeper = chat.ArchiveKeeper
	// A SpareKeeper is an ArchiveKeeper that also keeps each message's key, encrypted to the archive.
	SpareKeeper = chat.SpareKeeper
	// A SpareInbox is an ArchiveInbox that opens messages with such keys.
	SpareInbox = chat.SpareInbox
	// An ArchiveCopy is a message that this node owes to the archive.
	ArchiveCopy = chat.ArchiveCopy
	// ArchiveKeys is what is known of archive users beyond the end of their certificates.
	ArchiveKeys = chat.ArchiveKeys
	// An ArchiveAbsence describes an archive user whose keys at this node have expired, or soon will.
	ArchiveAbsence = chat.ArchiveAbsence
	// A CopyID identifies a message in the lists that a node and the archive exchange.
	CopyID = chat.CopyID
	// A CopyState is the status of a message at an archive user's device.
	CopyState = chat.CopyState
	// A KeptFile is the file of a message that is kept for the archive.
	KeptFile = chat.KeptFile
	// An ArchiveReader is an archive user and the time of its designation.
	ArchiveReader = chat.ArchiveReader
	// An ArchiveState is the status of an archive user's queue.
	ArchiveState = chat.ArchiveState
	// ArchiveTalk holds an archive entry's references to other messages and users.
	ArchiveTalk = chat.ArchiveTalk
	// Archived describes an archive user to a user whose messages it receives.
	Archived = chat.Archived
	// Arrived is the event that a bundle with a watched tag is durably stored on this node.
	Arrived = chat.Arrived
	// A Banner is the summary of the node's connectivity that clients display.
	Banner = chat.Banner
	// BannerState says whether the node is alone, has neighbours, or reaches the core.
	BannerState = chat.BannerState
	// A Gateway is the node whose backhaul serves this one, as of its last report.
	Gateway = chat.Gateway
	// A Silence describes this node's radio silence.
	Silence = chat.Silence
	// BlobComplete is the event that all chunks of an encrypted file have arrived and are verified.
	BlobComplete = chat.BlobComplete
	// BlobProgress is the event that chunks of an encrypted file have arrived.
	BlobProgress = chat.BlobProgress
	// A BlobWriter stores the chunks of a new encrypted file, in order.
	BlobWriter = chat.BlobWriter
	// Blobs is the store of encrypted files (blobs), which consist of chunks (leaves).
	Blobs = chat.Blobs
	// A Call is the record of a past call, carried by a message of TypeCall.
	Call = chat.Call
	// CallSignal is a signalling message between the two users of a call.
	CallSignal = chat.CallSignal
	// CallStatus is the outcome of a call.
	CallStatus = chat.CallStatus
	// Carried is the event that a neighbour has stored a copy of a bundle.
	Carried = chat.Carried
	// A Channel holds the node's measurements of a shared radio channel.
	Channel = chat.Channel
	// A Clock provides the node's wall time and elapsed time, and says whether they can be trusted.
	Clock = chat.Clock
	// A ClockSource says how the node's clock is known to be right.
	ClockSource = chat.ClockSource
	// Config holds the dependencies and settings of a Service.
	Config = chat.Config
	// Contacts describes the node's current connections to neighbours and to the core.
	Contacts = chat.Contacts
	// ContactsChanged is the event that a link came up or went down.
	ContactsChanged = chat.ContactsChanged
	// A Conversation is a list of messages with one other person, or in a group.
	Conversation = chat.Conversation
	// A ConversationID names one conversation of one user on this node: a keyed hash, so that the
	// store cannot tell who talks to whom.
	ConversationID = chat.ConversationID
	// A Course is the mesh agent's view of a file's transfer.
	Course = chat.Course
	// Damaged is the event that a bundle created on this node was corrupted on disk.
	Damaged = chat.Damaged
	// A Day is a date on which messages were sent.
	Day = chat.Day
	// A DefaultRoom describes a room that a policy defines, and no user created.
	DefaultRoom = chat.DefaultRoom
	// DeleteKV removes a value; removing one that is not there is no error.
	DeleteKV = chat.DeleteKV
	// DeleteRow removes a row; removing one that is not there is no error.
	DeleteRow = chat.DeleteRow
	// A Device is one user's device.
	Device = chat.Device
	// A Draft is a text message to be sent.
	Draft = chat.Draft
	// A Drawer is the current listing of one conversation's saved files.
	Drawer = chat.Drawer
	// Drawers manages a user's saved files.
	Drawers = chat.Drawers
	// An Entry is a saved file or text.
	Entry = chat.Entry
	// An Event is a notification from the Agent, such as Arrived or Carried.
	Event = chat.Event
	// Expired is the event that the Agent dropped a bundle at the end of its lifetime.
	Expired = chat.Expired
	// An Explanation is the Agent's report on the delivery of one bundle.
	Explanation = chat.Explanation
	// A File describes an attachment.
	File = chat.File
	// A FileDraft is a file to be sent; its bytes come from a reader.
	FileDraft = chat.FileDraft
	// A Finder searches and pages through a user's messages, and acts on many at once.
	Finder = chat.Finder
	// A Fix holds the details of a position beyond its coordinates, such as time, altitude and
	// speed.
	Fix = chat.Fix
	// A Group provides the membership of one kind of conversation with more than two members.
	Group = chat.Group
	// An EarlySender is an Agent that can send a large file while it is being written.
	EarlySender = chat.EarlySender
	// A Helm is an Agent that supports transfer schedules for files.
	Helm = chat.Helm
	// An Inspector is an Agent that can tell why a file's transfer is stalled.
	Inspector = chat.Inspector
	// An Obstacle is the cause of a stalled file transfer, as far as this node and its neighbours
	// know.
	Obstacle = chat.Obstacle
	// A RemoteShortage is the space that a recipient's node lacks for a file of a local user.
	RemoteShortage = chat.RemoteShortage
	// Hosted describes a user whose keys are on this node.
	Hosted = chat.Hosted
	// An Item is the current version of a replicated value.
	Item = chat.Item
	// An ItemChange reports that an item was created, replaced or deleted, or has expired.
	ItemChange = chat.ItemChange
	// An ItemDraft is a new version of an item.
	ItemDraft = chat.ItemDraft
	// Items manages the replicated values that a conversation's members share, such as map objects
	// and the parts of a mission.
	Items = chat.Items
	// A Keeper is a Talk that also offers saved files.
	Keeper = chat.Keeper
	// Keys are a hosted user's secrets, as the keystore holds them.
	Keys = chat.Keys
	// A LiveDraft is a request to start a live-location share.
	LiveDraft = chat.LiveDraft
	// A LiveShare is a standing request to send the user's position to a conversation at intervals,
	// until a set time.
	LiveShare = chat.LiveShare
	// A LiveSource says where the positions of a live share come from.
	LiveSource = chat.LiveSource
	// A Location is a shared position.
	Location = chat.Location
	// A LocationDraft is a position to be sent.
	LocationDraft = chat.LocationDraft
	// A Logbook gives an archive user the records other than messages: read receipts, and gaps in
	// the archive.
	Logbook = chat.Logbook
	// A MarkChange sets the marks that are not nil.
	MarkChange = chat.MarkChange
	// Marked is a conversation with its marks.
	Marked = chat.Marked
	// Marks are a user's private flags on a conversation.
	Marks = chat.Marks
	// A Message is one entry of a conversation, in its state at the time of the request.
	Message = chat.Message
	// A MessageID names one message of one user on this node.
	MessageID = chat.MessageID
	// NoPartners implements Partners for a network without federation agreements.
	NoPartners = chat.NoPartners
	// Numbered is a Store with a generation number that changes after damage that may have lost
	// rows.
	Numbered = chat.Numbered
	// An Op is one change in the store: PutRow, DeleteRow, PutKV or DeleteKV.
	Op = chat.Op
	// Outgrown is the callback that reports a user whose keys were replaced and whose old content
	// must be set aside.
	Outgrown = chat.Outgrown
	// A Pair is a key with its value.
	Pair = chat.Pair
	// A Parcel holds the properties of a message that policies judge.
	Parcel = chat.Parcel
	// A Partner is another network with which this one has a federation agreement.
	Partner = chat.Partner
	// Partners describes the networks with which this one has a federation agreement.
	Partners = chat.Partners
	// A Person describes a user for display.
	Person = chat.Person
	// A Plain is an error whose text is a complete explanation for the user.
	Plain = chat.Plain
	// Policies gives chat access to the network's policies.
	Policies = chat.Policies
	// A Policy holds the restrictions that apply to one user.
	Policy = chat.Policy
	// A PolicyError says that a security group's policy forbids an action.
	PolicyError = chat.PolicyError
	// Purged is the event that a bundle's purge record is durably stored on this node.
	Purged = chat.Purged
	// PutKV writes a value.
	PutKV = chat.PutKV
	// PutRow writes or replaces a row.
	PutRow = chat.PutRow
	// A Quote is the message that a reply answers, as it is here now.
	Quote = chat.Quote
	// A Reaction is an emoji or word with the users who reacted with it.
	Reaction = chat.Reaction
	// A Reader is one recipient of a group message, with the delivery state for that recipient.
	Reader = chat.Reader
	// A Reason says why a message is delayed or has failed, and what the user can do.
	Reason = chat.Reason
	// A Ref identifies a message in the archive by its epoch, sending device and chain index.
	Ref = chat.Ref
	// A Refused summarises the messages that were refused, or are missing, for one reason.
	Refused = chat.Refused
	// A Removal describes the latest removal of members from a room.
	Removal = chat.Removal
	// A Renewer renews device certificates.
	Renewer = chat.Renewer
	// A ReplacedError means that this machine no longer sends, because another was restored from its
	// backup.
	ReplacedError = chat.ReplacedError
	// A RequestState is the status of the user's request to join a room.
	RequestState = chat.RequestState
	// A RevokedError means that the user's certificates were revoked, so no recipient would accept
	// the user's messages.
	RevokedError = chat.RevokedError
	// A Room is a group or a room as one user sees it now.
	Room = chat.Room
	// RoomAccess manages how users get into rooms: invite links, join requests and appointments by
	// an admin.
	RoomAccess = chat.RoomAccess
	// A RoomAsker is somebody who asks to join.
	RoomAsker = chat.RoomAsker
	// A RoomDraft is a request to create a group or room.
	RoomDraft = chat.RoomDraft
	// A RoomEntry is a change of a room for the archive.
	RoomEntry = chat.RoomEntry
	// A RoomLink is an invite link, with which a user asks to join a group or room.
	RoomLink = chat.RoomLink
	// A RoomMember is a person in a room.
	RoomMember = chat.RoomMember
	// A RoomState is a room's settings and members as the archive records them.
	RoomState = chat.RoomState
	// A RoomStep is one change of a room.
	RoomStep = chat.RoomStep
	// A Roster is chat's interface to the network's users, devices and their keys.
	Roster = chat.Roster
	// A Row is one message in the store, as ciphertext.
	Row = chat.Row
	// Said holds a message's annotations: its quote, mentions, edits, reactions, acknowledgements
	// and marks.
	Said = chat.Said
	// A Search is a request to search messages.
	Search = chat.Search
	// A SecurityGroup is the set of users to whom one policy applies.
	SecurityGroup = chat.SecurityGroup
	// A Sentence is a status message for a user, as a stable code with arguments.
	Sentence = chat.Sentence
	// A Source is the origin of a position, such as GPS or manual entry.
	Source = chat.Source
	// State is a message's delivery state, as the API names it.
	State = chat.State
	// A Store keeps opaque rows and values.
	Store = chat.Store
	// Talk offers a user's actions on existing messages and conversations.
	Talk = chat.Talk
	// A Track is the path of one device.
	Track = chat.Track
	// A TrackPoint is where a device was.
	TrackPoint = chat.TrackPoint
	// A Tracker returns the tracks of live positions.
	Tracker = chat.Tracker
	// A Transfer is the status of a file's transfer.
	Transfer = chat.Transfer
	// Transfers reports and schedules a user's file transfers.
	Transfers = chat.Transfers
	// Type is the kind of content a message has.
	Type = chat.Type
	// An Update notifies a user's clients of a change.
	Update = chat.Update
	// UpdateKind says what an Update is about.
	UpdateKind = chat.UpdateKind
	// A User is a person in the roster.
	User = chat.User
	// A Vault stores small secrets so that they can be erased for good (package store/vault).
	Vault = chat.Vault
	// Where selects a part of a conversation.
	Where = chat.Where
	// A Why explains where a message is and what it waits for.
	Why = chat.Why
	// A Window is a run of consecutive messages of a conversation, oldest first.
	Window = chat.Window
)

// Constants. Package internal/chat declares them, and has the details.
const (
	// CopyAbsent means that a message has not reached the archive user, or cannot be decrypted yet.
	CopyAbsent = chat.CopyAbsent
	// CopyAwaitsFile means that a message is in the archive queue, but its file is incomplete.
	CopyAwaitsFile = chat.CopyAwaitsFile
	// CopyTaken means that a message is or was in the archive queue, or needs no record.
	CopyTaken = chat.CopyTaken
	// CopyUnreadable means that a message has reached the archive user, but can never be decrypted.
	CopyUnreadable = chat.CopyUnreadable

	// BannerAlone means that no neighbour is in contact.
	BannerAlone = chat.BannerAlone
	// BannerContact means that neighbours are in contact, but the core is unreachable.
	BannerContact = chat.BannerContact
	// BannerCore means that the core is reachable.
	BannerCore = chat.BannerCore
	// BucketPin is the store bucket that records which messages need which files.
	BucketPin = chat.BucketPin
	// ClockPeer means that the clock agrees with a time that an admin signed and a peer delivered.
	ClockPeer = chat.ClockPeer
	// ClockTime means that NTP or a GPS daemon disciplines the clock.
	ClockTime = chat.ClockTime
	// ClockUnsynced means that nothing confirms the clock.
	ClockUnsynced = chat.ClockUnsynced
	// KindRoom is the kind of groups and rooms: conversations whose members follow from signed
	// operations (package room).
	KindRoom = chat.KindRoom
	// LiveDevice means that a live share's positions come from a device of the user.
	LiveDevice = chat.LiveDevice
	// LiveEntered means that a live share repeats a position that the user entered.
	LiveEntered = chat.LiveEntered
	// LiveReceiver means that a live share's positions come from the node's receiver.
	LiveReceiver = chat.LiveReceiver
	// MaxArchiveBatch is how many entries ArchiveNext returns at most.
	MaxArchiveBatch = chat.MaxArchiveBatch
	// MaxCallsign is the longest callsign, in bytes.
	MaxCallsign = chat.MaxCallsign
	// MaxDrawerPath is the longest path of a folder of saved files, in bytes.
	MaxDrawerPath = chat.MaxDrawerPath
	// MaxFileDefault is the largest file, in bytes, unless a policy sets another limit.
	MaxFileDefault = chat.MaxFileDefault
	// MaxFileName is the longest file name, in bytes.
	MaxFileName = chat.MaxFileName
	// MaxInDrawer is the most entries and folders in a conversation's saved files.
	MaxInDrawer = chat.MaxInDrawer
	// MaxInRoom is the most members that a group or room can have.
	MaxInRoom = chat.MaxInRoom
	// MaxItemBody is the largest body of an item, in bytes.
	MaxItemBody = chat.MaxItemBody
	// MaxItemBytes is the largest total size of the items that one user last wrote, in bytes.
	MaxItemBytes = chat.MaxItemBytes
	// MaxItems is the most live items that one user can have last written.
	MaxItems = chat.MaxItems
	// MaxKeepDays is the longest retention period that can be set for saved files, in days.
	MaxKeepDays = chat.MaxKeepDays
	// MaxKeptPoints is the most additional points returned for a track that a policy keeps.
	MaxKeptPoints = chat.MaxKeptPoints
	// MaxLinkLife is the longest lifetime of an invite link.
	MaxLinkLife = chat.MaxLinkLife
	// MaxLive is the longest duration of a live share.
	MaxLive = chat.MaxLive
	// MaxLiveEvery is the longest interval between the positions of a live share.
	MaxLiveEvery = chat.MaxLiveEvery
	// MaxLiveShares is the most live shares that one user can have at a time.
	MaxLiveShares = chat.MaxLiveShares
	// MaxMarks is the most stars, deletions and conversation marks that one user can have.
	MaxMarks = chat.MaxMarks
	// MaxMediaType is the longest media type of a file, in bytes.
	MaxMediaType = chat.MaxMediaType
	// MaxNote is the longest note on a position, in bytes.
	MaxNote = chat.MaxNote
	// MaxOnce is the longest idempotency key, in bytes.
	MaxOnce = chat.MaxOnce
	// MaxOutstanding is the most undelivered messages that one user can have.
	MaxOutstanding = chat.MaxOutstanding
	// MaxPage is the most messages in one response.
	MaxPage = chat.MaxPage
	// MaxPending is the most arrived bundles of one user that are tracked for a retry.
	MaxPending = chat.MaxPending
	// KeepPrecedence makes Finder.Forward use the precedence of the original.
	KeepPrecedence = chat.KeepPrecedence
	// MaxQuote is the most characters of a message that a reply shows.
	MaxQuote = chat.MaxQuote
	// MaxRoomLinks is the most valid invite links that a device can have for one room.
	MaxRoomLinks = chat.MaxRoomLinks
	// MaxRooms is the most groups and rooms that a user keeps.
	MaxRooms = chat.MaxRooms
	// MaxRoomsOfOne is the most of a user's rooms that can come from one other person.
	MaxRoomsOfOne = chat.MaxRoomsOfOne
	// MaxText is the longest text message, in bytes of UTF-8.
	MaxText = chat.MaxText
	// MaxTrackPoints is the most points in the trail of a live position.
	MaxTrackPoints = chat.MaxTrackPoints
	// MinLive is the shortest duration of a live share.
	MinLive = chat.MinLive
	// MinLiveEvery is the shortest interval between the positions of a live share.
	MinLiveEvery = chat.MinLiveEvery
	// MinTTL is the shortest lifetime of a message.
	MinTTL = chat.MinTTL
	// RefusedReader means that a message was encrypted for an archive user that no policy known here
	// names.
	RefusedReader = chat.RefusedReader
	// RefusedRemoval means that a revoked, replaced or expired key removed the users From from the
	// room In.
	RefusedRemoval = chat.RefusedRemoval
	// RefusedUnknownKey means that no valid certificate of a message's sender has been known for ten
	// minutes.
	RefusedUnknownKey = chat.RefusedUnknownKey
	// RefusedUnsent counts the user's own messages that had not been sent to every recipient when
	// the user's keys were replaced.
	RefusedUnsent = chat.RefusedUnsent
	// RefusedIncomplete means that the user has new keys or was restored, so earlier messages may be
	// missing.
	RefusedIncomplete = chat.RefusedIncomplete
	// RefusedRefetching means that messages could not be opened, and were requested again.
	RefusedRefetching = chat.RefusedRefetching
	// RefusedOldKey means that a message arrived after this node learnt that its sender's key is
	// revoked, replaced or expired.
	RefusedOldKey = chat.RefusedOldKey
	// RefusedSecret means that a device started an epoch with a different secret for this user than
	// for the other members.
	RefusedSecret = chat.RefusedSecret
	// RefusedUnarchived means that a message was encrypted without the archive user that the policy
	// names.
	RefusedUnarchived = chat.RefusedUnarchived
	// RequestLinkEnded means that the invite link of a join request is no longer valid.
	RequestLinkEnded = chat.RequestLinkEnded
	// RequestRefused means that a join request was refused.
	RequestRefused = chat.RequestRefused
	// RequestWaits means that a join request has not been answered yet.
	RequestWaits = chat.RequestWaits
	// SourceEntered means that a person entered a position.
	SourceEntered = chat.SourceEntered
	// SourceGPS means that a position comes from a satellite receiver.
	SourceGPS = chat.SourceGPS
	// SourceMachine means that a program reported a position.
	SourceMachine = chat.SourceMachine
	// SourcePhone means that a position comes from the user's own phone or tracker.
	SourcePhone = chat.SourcePhone
	// SourceUnknown means that the origin of a position is not known.
	SourceUnknown = chat.SourceUnknown
	// StateAtCore means that the core holds a copy of the message.
	StateAtCore = chat.StateAtCore
	// StateAtNode means that a node that hosts the recipient holds the message.
	StateAtNode = chat.StateAtNode
	// StateCarried means that another node has taken a copy of the message.
	StateCarried = chat.StateCarried
	// StateDelivered means that a device of every recipient has decrypted and stored the message.
	StateDelivered = chat.StateDelivered
	// StateExpired means that the message expired before it was delivered.
	StateExpired = chat.StateExpired
	// StateFailed means that the message cannot be sent; its Reason says why.
	StateFailed = chat.StateFailed
	// StateQueued means that the message is stored on this node, and no other has it yet.
	StateQueued = chat.StateQueued
	// StateRead means that every recipient has read the message.
	StateRead = chat.StateRead
	// StateRecalled means that the sender deleted the message for everyone.
	StateRecalled = chat.StateRecalled
	// StateWaiting means that the message waits for the recipient's keys.
	StateWaiting = chat.StateWaiting
	// TypeAck is the type of an acknowledgement of a message.
	TypeAck = chat.TypeAck
	// TypeCall is the type of a call record.
	TypeCall = chat.TypeCall
	// TypeCompared is the type of an archive entry for the verification of a user's key.
	TypeCompared = chat.TypeCompared
	// TypeDelete is the type of an archive entry for a user's deletion of their copy of a message.
	TypeDelete = chat.TypeDelete
	// TypeEdit is the type of an edit of a message.
	TypeEdit = chat.TypeEdit
	// TypeFile is the type of a message with a file.
	TypeFile = chat.TypeFile
	// TypeItem is the type of a version of a shared item.
	TypeItem = chat.TypeItem
	// TypeLocation is the type of a shared position.
	TypeLocation = chat.TypeLocation
	// TypePin is the type of an archive entry for pinning a conversation.
	TypePin = chat.TypePin
	// TypeReaction is the type of a reaction to a message.
	TypeReaction = chat.TypeReaction
	// TypeRead is the type of an archive entry for a read receipt.
	TypeRead = chat.TypeRead
	// TypeRecall is the type of an archive entry for a recall.
	TypeRecall = chat.TypeRecall
	// TypeRoom is the type of an archive entry for a change of a group or room.
	TypeRoom = chat.TypeRoom
	// TypeSaved is the type of a version of a saved file, text or folder.
	TypeSaved = chat.TypeSaved
	// TypeStar is the type of an archive entry for starring a message.
	TypeStar = chat.TypeStar
	// TypeText is the type of a text message.
	TypeText = chat.TypeText
	// UnknownGroup stands for the forbidding group while the node's policies are lost to disk
	// damage.
	UnknownGroup = chat.UnknownGroup
	// UpdateArchive reports a change of the archive users, or new entries in the archive queue.
	UpdateArchive = chat.UpdateArchive
	// UpdateBanner reports a change of the Banner.
	UpdateBanner = chat.UpdateBanner
	// UpdateContact reports a change of the known users or their keys.
	UpdateContact = chat.UpdateContact
	// UpdateFile reports the progress of a file.
	UpdateFile = chat.UpdateFile
	// UpdateItem reports a change of an item.
	UpdateItem = chat.UpdateItem
	// UpdateMarks reports a change of a conversation's marks, or the deletion of messages in it.
	UpdateMarks = chat.UpdateMarks
	// UpdateMessage reports a new message.
	UpdateMessage = chat.UpdateMessage
	// UpdatePolicy reports a change of the policies.
	UpdatePolicy = chat.UpdatePolicy
	// UpdateRead reports that a conversation was marked as read up to a message.
	UpdateRead = chat.UpdateRead
	// UpdateRoom reports a change of a group or room.
	UpdateRoom = chat.UpdateRoom
	// UpdateState reports a change of an existing message, such as its delivery state.
	UpdateState = chat.UpdateState
)

// Errors. Package internal/chat declares them, and has the details.
var (
	// ErrAbroad means that no agreement lets a user write with somebody of another network.
	ErrAbroad = chat.ErrAbroad
	// ErrAmbiguous means that a name stands for more than one person: use an id.
	ErrAmbiguous = chat.ErrAmbiguous
	// ErrBusy means that too many people unlock at once; try again.
	ErrBusy = chat.ErrBusy
	// ErrFull means that the node has no space for more messages.
	ErrFull = chat.ErrFull
	// ErrGone means that the content was erased.
	ErrGone = chat.ErrGone
	// ErrFileDamaged means that the disk has lost parts of the file.
	ErrFileDamaged = chat.ErrFileDamaged
	// ErrFileLost means that the sender's disk has lost parts of the file, and no other copy was
	// found.
	ErrFileLost = chat.ErrFileLost
	// ErrInvalid is wrapped by errors about a request that can never work.
	ErrInvalid = chat.ErrInvalid
	// ErrKind means that a node does not know a kind of conversation.
	ErrKind = chat.ErrKind
	// ErrLocked means that the user is not logged in, so the keys are unavailable.
	ErrLocked = chat.ErrLocked
	// ErrNotComplete means that parts of the file have not arrived.
	ErrNotComplete = chat.ErrNotComplete
	// ErrNotFound means that there is no such message, conversation or person.
	ErrNotFound = chat.ErrNotFound
	// ErrOtherKey means that the key that was compared is not the person's any more.
	ErrOtherKey = chat.ErrOtherKey
	// ErrPassword means that the password or the name is wrong; it does not say which.
	ErrPassword = chat.ErrPassword
	// ErrVisiting refuses a visitor what needs the user's own key.
	ErrVisiting = chat.ErrVisiting
	// ErrPolicy is wrapped by every PolicyError.
	ErrPolicy = chat.ErrPolicy
	// ErrReceiveOnly means that the user is an archive user, who may not send.
	ErrReceiveOnly = chat.ErrReceiveOnly
	// ErrRepeat means that an idempotency key was already used for a different request.
	ErrRepeat = chat.ErrRepeat
	// ErrRole means that the user's role does not allow an action.
	ErrRole = chat.ErrRole
	// ErrRoomState means that the room's current state allows an action to nobody.
	ErrRoomState = chat.ErrRoomState
	// ErrState means that the message's state does not allow the action.
	ErrState = chat.ErrState
	// ErrTooMany means that too many messages are waiting to be delivered.
	ErrTooMany = chat.ErrTooMany
)

// CallView decodes a stored call record. It returns nil if body is malformed.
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

// AsideID returns the ID under which the store keeps a user's content that was encrypted
// with replaced keys.
func AsideID(user identity.UserID, number uint32) identity.UserID {
	return chat.AsideID(user, number)
}

// WrapKeys encrypts a user's keys under a random secret.
func WrapKeys(user identity.UserID, secret [32]byte, k Keys) ([]byte, error) {
	return chat.WrapKeys(user, secret, k)
}

// UnwrapKeys decrypts the result of WrapKeys. The error wraps ErrPassword if the secret is wrong.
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

// KdfError converts an error of package kdf to one of this package.
func KdfError(err error) error {
	return chat.KdfError(err)
}

// Fingerprint is a person's key as six groups of five digits, to be compared
// by voice: 99 bits of a hash over user and key.
func Fingerprint(user identity.UserID, key identity.PublicKey) string {
	return chat.Fingerprint(user, key)
}

// EncodeLocation validates l and returns it as a message body.
func EncodeLocation(l Location, now time.Time) ([]byte, error) {
	return chat.EncodeLocation(l, now)
}

// LocationView decodes a message body as a position. It returns nil if body is malformed.
func LocationView(body []byte) *Location {
	return chat.LocationView(body)
}

// SealRecovery encrypts a user's keys so that the seed on the recovery sheet decrypts them.
func SealRecovery(user identity.UserID, k Keys) ([]byte, error) {
	return chat.SealRecovery(user, k)
}

// OpenRecovery undoes SealRecovery. The error wraps ErrPassword when the seed
// is another user's.
func OpenRecovery(user identity.UserID, seed [32]byte, sealed []byte) (Keys, error) {
	return chat.OpenRecovery(user, seed, sealed)
}

// Apart returns the security group that forbids messages and calls between two users, or "". They
// are forbidden if one is a guest and either one's policy disables guests.
func Apart(rules Policies, people Roster, a, b identity.UserID) string {
	return chat.Apart(rules, people, a, b)
}

// PassRule copies the transfer schedule of blob from to the blob to, which replaces it.
func PassRule(ctx context.Context, a Agent, from, to blob.Root) error {
	return chat.PassRule(ctx, a, from, to)
}
