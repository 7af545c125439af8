package api

import (
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/calls"
	"outrider/node/internal/apierr"
	"outrider/node/internal/httpd"
	"outrider/node/internal/status"
	"outrider/node/live"
	"outrider/node/mail"
	"outrider/node/page"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/node/tak"
	"outrider/node/uplink"
)

// Released names of this package whose declarations lie with their features.

// Errors that the API tells apart.
type Hinted = apierr.Hinted

// Errors that the API tells apart.
var (
	ErrAdminPassword = apierr.ErrAdminPassword
	ErrCode          = apierr.ErrCode
	ErrConfig        = apierr.ErrConfig
	ErrConflict      = apierr.ErrConflict
	ErrLink          = apierr.ErrLink
	ErrLoopback      = apierr.ErrLoopback
	ErrNewKey        = apierr.ErrNewKey
	ErrNoCore        = apierr.ErrNoCore
	ErrNoFix         = apierr.ErrNoFix
	ErrNoNetwork     = apierr.ErrNoNetwork
	ErrNoReceiver    = apierr.ErrNoReceiver
	ErrNotAdmin      = apierr.ErrNotAdmin
	ErrNotMet        = apierr.ErrNotMet
	ErrWords         = apierr.ErrWords
)

// What the API needs of chat.
type (
	Archiver = httpd.Archiver
	Chat     = httpd.Chat
	Files    = httpd.FileStore
	Mail     = httpd.Mail
	People   = httpd.People
	Places   = httpd.Places
	Rooms    = httpd.Rooms
	User     = httpd.User
)

// What the API needs of the node.
const ContactsKept = status.ContactsKept

// What the API needs of the node.
type (
	Contact = status.Contact
	Link    = status.Link
	Node    = status.Node
	Peer    = status.Peer
	Status  = status.Status
)

// Deprecated: use package admin.
const (
	EnrolmentConflict = admin.EnrolmentConflict
	EnrolmentUnused   = admin.EnrolmentUnused
	EnrolmentWaiting  = admin.EnrolmentWaiting
	MaxCodeTTL        = admin.MaxCodeTTL
	MaxLinkTTL        = admin.MaxLinkTTL
	MinCodeTTL        = admin.MinCodeTTL
	MinLinkTTL        = admin.MinLinkTTL
	RevokeNode        = admin.RevokeNode
	RevokeUser        = admin.RevokeUser
)

// Deprecated: use package admin.
type (
	Acceptance    = admin.Acceptance
	Accounts      = admin.AccountService
	AddedUser     = admin.AddedUser
	Admin         = admin.Admin
	Admins        = admin.Admins
	Admitted      = admin.Admitted
	Code          = admin.Code
	CodeInfo      = admin.CodeInfo
	Enrolled      = admin.Enrolled
	Enrolment     = admin.Enrolment
	Ending        = admin.Expiry
	Joined        = admin.Joined
	Network       = admin.Network
	NewCode       = admin.NewCode
	NewJoin       = admin.NewJoin
	NewRevocation = admin.NewRevocation
	NewUser       = admin.NewUser
	Provision     = admin.Provision
	Restored      = admin.Restored
	Revoked       = admin.Revoked
	Sheet         = admin.Sheet
)

// Deprecated: use package archive.
type (
	Logbook     = archive.LogbookService
	RecordsFunc = archive.RecordsFunc
	SignFunc    = archive.SignFunc
)

// Deprecated: use package border.
type Federation = border.Federation

// Deprecated: use package calls.
type (
	Call  = calls.Call
	Calls = calls.Service
)

// Deprecated: use package calls.
var (
	ErrCallsOff  = calls.ErrCallsOff
	ErrElsewhere = calls.ErrElsewhere
)

// Deprecated: use package live.
type (
	OwnPosition = live.OwnPosition
	Position    = live.Position
)

// Deprecated: use package mail.
type (
	Bundles    = mail.Bundles
	RawArrived = mail.RawArrived
	RawBundle  = mail.RawBundle
)

// Deprecated: use package page.
const MaxCAFor = page.MaxCAFor

// Deprecated: use package page.
type (
	Authority = page.Authority
	NetworkCA = page.NetworkCA
	PageInfo  = page.PageInfo
	Door      = page.Service
)

// Deprecated: use package rules.
type (
	ConfigState  = rules.ConfigState
	Configs      = rules.Configs
	Foreseen     = rules.Foreseen
	GivenConfig  = rules.GivenConfig
	IssuedConfig = rules.IssuedConfig
	NewConfig    = rules.NewConfig
	OpenedConfig = rules.OpenedConfig
	Peopled      = rules.Peopled
	Petitions    = rules.Petitions
	Policy       = rules.Policy
	Reader       = rules.Reader
	Switch       = rules.Switch
)

// Deprecated: use package stick.
type (
	Carrier    = stick.Carrier
	CarryTerms = stick.CarryTerms
)

// Deprecated: use package tak.
type (
	ATAK         = tak.ATAK
	NewTAKClient = tak.NewTAKClient
	TAKClient    = tak.TAKClient
)

// Deprecated: use package tak.
var (
	ErrATAKOff  = tak.ErrATAKOff
	ErrATAKPort = tak.ErrATAKPort
)

// Deprecated: use package uplink.
type (
	Core       = uplink.Core
	CoreStatus = uplink.CoreStatus
)

// Sentence is an error as people read it, without the names of packages.
func Sentence(err error) string { return apierr.Sentence(err) }

// Plain leaves the names of packages out of an error's text.
func Plain(text string) string { return apierr.Plain(text) }

// Classified returns the response to an error; ok is false for one that is the node's own fault.
func Classified(err error) (status int, code, hint string, ok bool) {
	f := apierr.Classify(err)
	return f.Status, f.Code, f.Hint, f.Code != "internal"
}

// FolderError gives an error of the data directory one of the classes that the API tells apart.
func FolderError(err error) error { return apierr.FolderError(err) }

// Deprecated: use [stick.ReadCarryTerms].
func ReadCarryTerms(t wire.CarryTerms) (CarryTerms, error) { return stick.ReadCarryTerms(t) }
