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

// Limits. All replicas must have the same.
const (
	// MaxMembers is the number of users in a room.
	MaxMembers = 500
	// MaxNamed is the number of users whom one operation names.
	MaxNamed = 120
	// MaxTitle and MaxDescription are in bytes.
	MaxTitle       = 128
	MaxDescription = 1024

	// An operation weighs 1, and 1 more for each weightUnit bytes.
	weightUnit = 512
	// userWeight is what the operations of one user may weigh.
	userWeight = 2000
	// roomWeight is what all may weigh, and what may wait for its parents.
	roomWeight = 20_000
)

// Why an operation is not made or not taken, beside the classes of package envelope.
var (
	// ErrFlood: the user has made more operations than anybody may.
	ErrFlood = errors.New("too many changes by one user; another member must make this one")
	// ErrWorn: the room holds as many operations as it can.
	ErrWorn = errors.New("too many changes in this room; make a new one")
	// ErrNotMember: the user who acts, or one who is named, is not in the room.
	ErrNotMember = errors.New("not a member")
	// ErrNotAllowed: the role of the user is too low, or a group has no such thing.
	ErrNotAllowed = errors.New("not allowed")
	// ErrOwner: the change would take the owner out, or the owner's rights.
	ErrOwner = errors.New("the owner stays; hand the room over first")
	// ErrDeleted: the owner has ended the room.
	ErrDeleted = errors.New("its owner has deleted it")
	// ErrFull: the room would have more than MaxMembers.
	ErrFull = errors.New("too many members")
)

func refuse(class error, format string, a ...any) error {
	return fmt.Errorf("room: %s: %w", fmt.Sprintf(format, a...), class)
}

func malformed(format string, a ...any) error { return refuse(envelope.ErrMalformed, format, a...) }
