// Package room computes the membership and settings of a room or group.
//
// A room is a CRDT: a graph of signed operations, each naming the operations that its
// issuer knew. A [Log] accepts them in any order, [Log.Judge] computes the resulting
// [Room], and [Room.Draft] creates the next operation. Replicas with the same operations
// compute the same room. The package has no I/O, no clock and no secret.
//
// ROOMS.md has the format and the rules, with their reasons.
package room

import (
	"errors"
	"fmt"

	"outrider/mesh/envelope"
)

// Limits. They must be the same on all replicas.
const (
	// MaxMembers is the most users in a room.
	MaxMembers = 500
	// MaxNamed is the most users that one operation names.
	MaxNamed = 120
	// MaxTitle and MaxDescription are in bytes.
	MaxTitle       = 128
	MaxDescription = 1024

	// weightUnit sets an operation's cost against the quotas: its weight is 1, plus 1 for each
	// weightUnit bytes.
	weightUnit = 512
	// userWeight is the quota of one user's operations.
	userWeight = 2000
	// roomWeight is the quota of all operations in a room. A second quota of the same size
	// applies to operations that wait for their parents, the earlier operations that they name.
	roomWeight = 20_000
)

// Errors for operations that cannot be drafted or accepted. Errors of package envelope are
// returned too.
var (
	// ErrFlood means that the user has exceeded the quota of operations.
	ErrFlood = errors.New("too many changes by one user; another member must make this one")
	// ErrWorn means that the room has reached its quota of operations.
	ErrWorn = errors.New("too many changes in this room; make a new one")
	// ErrNotMember means that the acting user, or a named one, is not in the room.
	ErrNotMember = errors.New("not a member")
	// ErrNotAllowed means that the user's role is too low, or that groups do not support the change.
	ErrNotAllowed = errors.New("not allowed")
	// ErrOwner means that the change would remove or demote the owner.
	ErrOwner = errors.New("the owner stays; hand the room over first")
	// ErrDeleted means that the owner has deleted the room.
	ErrDeleted = errors.New("its owner has deleted it")
	// ErrFull means that the room would exceed MaxMembers.
	ErrFull = errors.New("too many members")
)

func refuse(class error, format string, a ...any) error {
	return fmt.Errorf("room: %s: %w", fmt.Sprintf(format, a...), class)
}

func malformed(format string, a ...any) error { return refuse(envelope.ErrMalformed, format, a...) }
