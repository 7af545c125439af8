// Package apierr has the errors that features share, and turns any error into a response with a
// stable code, a sentence and a hint. node/api/API.md lists the codes. Start with [Write] and
// [Classify].
package apierr

import "errors"

// Errors that whoever implements what the features need may wrap.
var (
	// ErrNoNetwork means that the node belongs to no network yet.
	ErrNoNetwork = errors.New("api: this node belongs to no network yet")
	// ErrNotMet means that the node has joined a network and met nobody of it.
	ErrNotMet = errors.New("api: this node has not met its network yet")
	// ErrConflict means that the thing exists already.
	ErrConflict = errors.New("api: exists already")
	// ErrNotAdmin means that no admin key lies on this node.
	ErrNotAdmin = errors.New("api: this node holds no admin key; run this on an admin's node")
	// ErrAdminPassword means that the admin password is wrong.
	ErrAdminPassword = errors.New("api: wrong admin password")
	// ErrLoopback means that a link would name only addresses that nobody else
	// can reach.
	ErrLoopback = errors.New("api: no address that others reach")
	// ErrLink means that a link, to join or with a config, is expired, foreign or
	// its password is wrong; the text says which. A damaged one is an error of
	// package deeplink.
	ErrLink = errors.New("api: link refused")
)

// Errors of setup codes and recovery.
var (
	// ErrCode means that a code is wrong, spent or has expired; it does not
	// say which.
	ErrCode = errors.New("api: this setup code is invalid or has expired")
	// ErrNewKey means that the person must agree to a new key first.
	ErrNewKey = errors.New("api: this code makes a new key")
	// ErrWords means that the words of a recovery sheet are wrong.
	ErrWords = errors.New("api: these words are not a recovery phrase of this network")
)

// Errors of positions.
var (
	// ErrNoFix means that the receiver has no fresh position.
	ErrNoFix = errors.New("api: this node does not know where it is now")
	// ErrNoReceiver means that the settings name no receiver.
	ErrNoReceiver = errors.New("api: this node has no position receiver")
)

// ErrNoCore means that the settings name no core.
var ErrNoCore = errors.New("api: this node has no core")

// ErrConfig means that a config is not applied: ended, not yet valid, older
// than what is known, of another network, or by somebody who may not. The text
// says which.
var ErrConfig = errors.New("api: policy refused")
