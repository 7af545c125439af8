package api

import (
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/calls"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/live"
	"outrider/node/mail"
	"outrider/node/page"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/node/tak"
	"outrider/node/uplink"
)

// These names were released in this package, and are now declared with their features.

// Hinted is an error with a hint that tells the user what to do.
type Hinted = apierr.Hinted

// Errors for which the API has its own status and code.
var (
	// ErrAdminPassword means that the admin password is wrong.
	ErrAdminPassword = apierr.ErrAdminPassword
	// ErrCode means that a code is wrong, used or expired. It does not say which.
	ErrCode = apierr.ErrCode
	// ErrConfig means that a signed policy was not applied. Its text gives the reason.
	ErrConfig = apierr.ErrConfig
	// ErrConflict means that the thing to be created exists already.
	ErrConflict = apierr.ErrConflict
	// ErrLink means that a link is expired or of another network, or its password is wrong.
	ErrLink = apierr.ErrLink
	// ErrLoopback means that a link would name only addresses that other machines cannot reach.
	ErrLoopback = apierr.ErrLoopback
	// ErrNewKey means that the user must first agree to get a new key.
	ErrNewKey = apierr.ErrNewKey
	// ErrNoCore means that no core is configured.
	ErrNoCore = apierr.ErrNoCore
	// ErrNoFix means that the position receiver has no fresh position.
	ErrNoFix = apierr.ErrNoFix
	// ErrNoNetwork means that the node belongs to no network yet.
	ErrNoNetwork = apierr.ErrNoNetwork
	// ErrNoReceiver means that no position receiver is configured.
	ErrNoReceiver = apierr.ErrNoReceiver
	// ErrNotAdmin means that this node holds no admin key.
	ErrNotAdmin = apierr.ErrNotAdmin
	// ErrNotMet means that the node has joined a network but has not reached any of its nodes.
	ErrNotMet = apierr.ErrNotMet
	// ErrWords means that a recovery phrase is wrong.
	ErrWords = apierr.ErrWords
)

// Archiver is the part of a User that lists the archive users and the archive's queue.
type Archiver = httpd.Archiver

// Chat logs in and locks the users hosted on this node. [ChatService] returns one.
type Chat = httpd.Chat

// Files is the part of a User that sends and reads files.
type Files = httpd.FileStore

// Mail is the part of a User that sends and reads messages.
type Mail = httpd.Mail

// People is the part of a User that lists other users and their keys.
type People = httpd.People

// Places is the part of a User that sends and lists positions.
type Places = httpd.Places

// Rooms is the part of a User that manages groups and rooms.
type Rooms = httpd.Rooms

// User is one logged-in user, with the operations that the endpoints need.
type User = httpd.User

// ContactsKept is how far back the history of contacts with other nodes goes.
const ContactsKept = status.ContactsKept

// Contact is a period in which a link to another node was up.
type Contact = status.Contact

// Link is the current or last connection to another node.
type Link = status.Link

// Node is the API's interface to the node's status, peers and links.
type Node = status.Node

// Peer is another node that this one knows of.
type Peer = status.Peer

// Status is a node's summary of its own state.
type Status = status.Status

// Deprecated: use package admin.
const (
	// EnrolmentConflict is the state of a join link that was used more than once.
	EnrolmentConflict = admin.EnrolmentConflict
	// EnrolmentUnused is the state of a join link that has not been used.
	EnrolmentUnused = admin.EnrolmentUnused
	// EnrolmentWaiting is the state of a used join link that waits for an admin's confirmation.
	EnrolmentWaiting = admin.EnrolmentWaiting
	// MaxCodeTTL is the longest lifetime of a setup code.
	MaxCodeTTL = admin.MaxCodeTTL
	// MaxLinkTTL is the longest lifetime of a join link.
	MaxLinkTTL = admin.MaxLinkTTL
	// MinCodeTTL is the shortest lifetime of a setup code.
	MinCodeTTL = admin.MinCodeTTL
	// MinLinkTTL is the shortest lifetime of a join link.
	MinLinkTTL = admin.MinLinkTTL
	// RevokeNode is the kind of a NewRevocation that revokes a node.
	RevokeNode = admin.RevokeNode
	// RevokeUser is the kind of a NewRevocation that revokes a user.
	RevokeUser = admin.RevokeUser
)

// Acceptance is a request to confirm an enrolment.
//
// Deprecated: use [admin.Acceptance].
type Acceptance = admin.Acceptance

// Accounts is the service for setup codes, password changes and account recovery.
//
// Deprecated: use [admin.AccountService].
type Accounts = admin.AccountService

// AddedUser is the result of adding a user.
//
// Deprecated: use [admin.AddedUser].
type AddedUser = admin.AddedUser

// Admin is the service that admits, renews and revokes users and nodes.
//
// Deprecated: use [admin.Admin].
type Admin = admin.Admin

// Admins is the service for the list of admins, the network's recovery sheet and team links.
//
// Deprecated: use [admin.Admins].
type Admins = admin.Admins

// Admitted counts the users and nodes that were certified.
//
// Deprecated: use [admin.Admitted].
type Admitted = admin.Admitted

// Code is a setup code, with which one user sets a password once.
//
// Deprecated: use [admin.Code].
type Code = admin.Code

// CodeInfo describes the account that a setup code is for.
//
// Deprecated: use [admin.CodeInfo].
type CodeInfo = admin.CodeInfo

// Enrolled is a user key or a node that was created with a join link.
//
// Deprecated: use [admin.Enrolled].
type Enrolled = admin.Enrolled

// Enrolment is a join link with the user keys and nodes that were created with it.
//
// Deprecated: use [admin.Enrolment].
type Enrolment = admin.Enrolment

// Ending describes a certificate that expires soon and is not renewed automatically.
//
// Deprecated: use [admin.Expiry].
type Ending = admin.Expiry

// Joined is the result of applying a join link.
//
// Deprecated: use [admin.Joined].
type Joined = admin.Joined

// Network describes the network that the node belongs to.
//
// Deprecated: use [admin.Network].
type Network = admin.Network

// NewCode is a request for a setup code.
//
// Deprecated: use [admin.NewCode].
type NewCode = admin.NewCode

// NewJoin is a request to apply a join link.
//
// Deprecated: use [admin.NewJoin].
type NewJoin = admin.NewJoin

// NewRevocation is a request to revoke a user or a node.
//
// Deprecated: use [admin.NewRevocation].
type NewRevocation = admin.NewRevocation

// NewUser is a request to add a user.
//
// Deprecated: use [admin.NewUser].
type NewUser = admin.NewUser

// Provision is the service that describes the network, adds users and applies join links.
//
// Deprecated: use [admin.Provision].
type Provision = admin.Provision

// Restored is the result of restoring an account from its recovery phrase.
//
// Deprecated: use [admin.Restored].
type Restored = admin.Restored

// Revoked describes a revoked user or node.
//
// Deprecated: use [admin.Revoked].
type Revoked = admin.Revoked

// Sheet is a user's recovery sheet, to be printed and stored safely.
//
// Deprecated: use [admin.Sheet].
type Sheet = admin.Sheet

// Logbook is the service that supplies the records of the archive's audit log.
//
// Deprecated: use [archive.LogbookService].
type Logbook = archive.LogbookService

// RecordsFunc returns the archive records for one entry of the archive's queue.
//
// Deprecated: use [archive.RecordsFunc].
type RecordsFunc = archive.RecordsFunc

// SignFunc signs a statement about an archive with the archive user's key.
//
// Deprecated: use [archive.SignFunc].
type SignFunc = archive.SignFunc

// Federation is the service that makes and ends agreements with other networks.
//
// Deprecated: use [border.Federation].
type Federation = border.Federation

// Call is a one-to-one call with the name of the other participant.
//
// Deprecated: use [calls.Call].
type Call = calls.Call

// Calls is the service for one-to-one calls.
//
// Deprecated: use [calls.Service].
type Calls = calls.Service

// Deprecated: use package calls.
var (
	// ErrCallsOff means that the settings disable calls.
	ErrCallsOff = calls.ErrCallsOff
	// ErrElsewhere means that the callee's node is too old for calls between nodes.
	ErrElsewhere = calls.ErrElsewhere
)

// OwnPosition is the state of the node's position receiver and its latest fix.
//
// Deprecated: use [live.OwnPosition].
type OwnPosition = live.OwnPosition

// Position is the service for the node's own position and users' live position shares.
//
// Deprecated: use [live.Position].
type Position = live.Position

// Bundles is the service with which local programs send and receive raw bundles.
//
// Deprecated: use [mail.Bundles].
type Bundles = mail.Bundles

// RawArrived identifies a bundle that arrived for a watched tag.
//
// Deprecated: use [mail.RawArrived].
type RawArrived = mail.RawArrived

// RawBundle is a payload with the header fields that its sender chooses.
//
// Deprecated: use [mail.RawBundle].
type RawBundle = mail.RawBundle

// MaxCAFor is the longest time for which one request can offer the web app's CA for download.
//
// Deprecated: use [page.MaxCAFor].
const MaxCAFor = page.MaxCAFor

// Authority is an X.509 CA, as devices show it.
//
// Deprecated: use [page.Authority].
type Authority = page.Authority

// NetworkCA is the CA that all nodes of a network share.
//
// Deprecated: use [page.NetworkCA].
type NetworkCA = page.NetworkCA

// PageInfo describes the web app's addresses and the CAs that certify it.
//
// Deprecated: use [page.PageInfo].
type PageInfo = page.PageInfo

// Door is the service for the web app's addresses and certificates.
//
// Deprecated: use [page.Service].
type Door = page.Service

// ConfigState describes one version of a security group's policy.
//
// Deprecated: use [rules.ConfigState].
type ConfigState = rules.ConfigState

// Configs is the service that shows, issues and applies signed policies.
//
// Deprecated: use [rules.Configs].
type Configs = rules.Configs

// Foreseen describes the changes that a new version of a policy makes.
//
// Deprecated: use [rules.Foreseen].
type Foreseen = rules.Foreseen

// GivenConfig is an exported policy to be read or applied.
//
// Deprecated: use [rules.GivenConfig].
type GivenConfig = rules.GivenConfig

// IssuedConfig describes a version of a policy that an admin has issued.
//
// Deprecated: use [rules.IssuedConfig].
type IssuedConfig = rules.IssuedConfig

// NewConfig is a request for the next version of a security group's policy.
//
// Deprecated: use [rules.NewConfig].
type NewConfig = rules.NewConfig

// OpenedConfig describes an exported policy and the effect of applying it.
//
// Deprecated: use [rules.OpenedConfig].
type OpenedConfig = rules.OpenedConfig

// Peopled is an optional interface of Configs, for listing users with their groups.
//
// Deprecated: use [rules.Peopled].
type Peopled = rules.Peopled

// Petitions is the service for members' requests that an admin name a room's owner.
//
// Deprecated: use [rules.Petitions].
type Petitions = rules.Petitions

// Policy describes the rules now in force, for one user or for the operator.
//
// Deprecated: use [rules.Policy].
type Policy = rules.Policy

// Reader is the id and name of an archive user or of a security group's member.
//
// Deprecated: use [rules.Reader].
type Reader = rules.Reader

// Switch says whether a policy allows a feature.
//
// Deprecated: use [rules.Switch].
type Switch = rules.Switch

// Carrier is the service that exchanges bundles with USB drives.
//
// Deprecated: use [stick.Carrier].
type Carrier = stick.Carrier

// CarryTerms are the parameters that the process for a USB drive needs to sync with the node.
//
// Deprecated: use [stick.CarryTerms].
type CarryTerms = stick.CarryTerms

// ATAK is the service that manages the client certificates of the TAK bridge.
//
// Deprecated: use [tak.ATAK].
type ATAK = tak.ATAK

// NewTAKClient is a request for a TAK client certificate.
//
// Deprecated: use [tak.NewTAKClient].
type NewTAKClient = tak.NewTAKClient

// TAKClient describes one TAK client certificate.
//
// Deprecated: use [tak.TAKClient].
type TAKClient = tak.TAKClient

// Deprecated: use package tak.
var (
	// ErrATAKOff means that the TAK bridge is off.
	ErrATAKOff = tak.ErrATAKOff
	// ErrATAKPort means that the port for TAK enrolment cannot be opened.
	ErrATAKPort = tak.ErrATAKPort
)

// Core is the service for the node's connection to the core, the optional relay servers.
//
// Deprecated: use [uplink.Core].
type Core = uplink.Core

// CoreStatus is the state of the node's connection to the core.
//
// Deprecated: use [uplink.CoreStatus].
type CoreStatus = uplink.CoreStatus

// Sentence returns the text of err for users, without package prefixes.
func Sentence(err error) string { return apierr.Sentence(err) }

// Plain removes the package prefixes from an error's text.
func Plain(text string) string { return apierr.Plain(text) }

// Classified returns the API's status, code and hint for err. ok is false for an internal error.
func Classified(err error) (status int, code, hint string, ok bool) {
	f := apierr.Classify(err)
	return f.Status, f.Code, f.Hint, f.Code != "internal"
}

// FolderError converts an error of the data directory to one for which the API has a code.
func FolderError(err error) error { return apierr.FolderError(err) }

// ReadCarryTerms converts the response of GET /v1/carry to CarryTerms.
//
// Deprecated: use [stick.ReadCarryTerms].
func ReadCarryTerms(t wire.CarryTerms) (CarryTerms, error) { return stick.ReadCarryTerms(t) }
