package chat

import (
	"errors"
	"fmt"
	"time"

	"outrider/offline/policy"
)

// A Plain is an error whose text is a complete explanation for the user. Its field Is holds the
// wrapped sentinel error, which classifies it.
type Plain struct {
	Text string
	Is   error
}

func (e *Plain) Error() string { return "chat: " + e.Text }

func (e *Plain) Unwrap() error { return e.Is }

// A RevokedError means that the user's certificates were revoked, so no recipient would accept
// the user's messages.
type RevokedError struct{ Since time.Time }

func (e *RevokedError) Error() string {
	return "chat: your certificates were revoked on " + e.Since.UTC().Format("2006-01-02 at 15:04 UTC") +
		": nobody accepts what you write; nothing was sent"
}

// A ReplacedError means that this machine no longer sends, because another was restored from
// its backup.
type ReplacedError struct{ Since time.Time }

func (e *ReplacedError) Error() string {
	return "chat: this node was replaced by one restored from its backup on " + e.Since.UTC().Format("2006-01-02 at 15:04 UTC") +
		", which is now the active one: send from there. Messages here can still be read; nothing was sent"
}

// Hint says what to do if this machine is to be used after all.
func (e *ReplacedError) Hint() string {
	return "to keep using this machine: stop the node, outrider restore --here, outrider up"
}

// ErrPolicy is wrapped by every PolicyError.
var ErrPolicy = errors.New("chat: forbidden by policy")

// A PolicyError says that a security group's policy forbids an action.
type PolicyError struct {
	Group string
	Type  Type // the forbidden type of content

	Switch string // the policy option, if Type does not imply it
	Limit  uint64 // the maximum file size in bytes, if that was exceeded
}

func (e *PolicyError) Error() string {
	what := "files and voice notes"
	if e.Type == TypeLocation {
		what = "sharing positions"
	}
	if e.Type == TypeItem {
		what = "sharing positions, and with them map objects"
	}
	if e.Limit > 0 {
		what = "files of more than " + policy.SizeText(e.Limit)
	} else if words, ok := switchWords[e.Switch]; ok {
		what = words
	}
	if e.Group == UnknownGroup {
		return "this node's policies were damaged on its disk; until they come again it refuses " + what
	}
	return fmt.Sprintf("the policy of group %s forbids %s", e.Group, what)
}

// Is reports whether target is ErrPolicy.
func (e *PolicyError) Is(target error) bool { return target == ErrPolicy }

// Hint says what can be done.
func (e *PolicyError) Hint() string {
	if e.Group == UnknownGroup {
		return "they come from a neighbour, or with: outrider policy apply LINK"
	}
	return "an admin can change it with: outrider policy set " + e.Group
}
