package api

import (
	"outrider/node/internal/apierr"
	"outrider/node/internal/httpd"
)

// Released names of this package whose declarations lie with their features.

// Types of the features.
type (
	Hinted = apierr.Hinted

	Archiver = httpd.Archiver
	Chat     = httpd.Chat
	Files    = httpd.FileStore
	Mail     = httpd.Mail
	People   = httpd.People
	Places   = httpd.Places
	Rooms    = httpd.Rooms
	User     = httpd.User
)

// Errors of the features.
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
