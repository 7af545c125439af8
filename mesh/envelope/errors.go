package envelope

import (
	"errors"
	"fmt"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// What can be wrong with something received. Each is a class: it is wrapped
// by the error returned.
var (
	// ErrMalformed: the bytes are not of the form. Drop them.
	ErrMalformed = format.ErrMalformed
	// ErrForged: a seal, a signature or an authorisation does not hold. Drop it.
	ErrForged = format.ErrForged
	// ErrUnsupported: a later version or suite wrote it. Keep it until an upgrade.
	ErrUnsupported = format.ErrUnsupported
	// ErrUnknownEpoch: no epoch held has this tag. Its wrap may still come.
	ErrUnknownEpoch = errors.New("unknown epoch")
	// ErrUnknownSender: the seal holds, but the certificate of the sending
	// device is not known. Wait for keys. See UnknownDevice.
	ErrUnknownSender = errors.New("unknown sender")
	// ErrDuplicate: a message with this identity was opened and accepted
	// before. See Repeated.
	ErrDuplicate = errors.New("duplicate")
	// ErrTooFarAhead: the index is more than MaxJump beyond the chain. It is
	// garbage, or so many messages are missing that only a new epoch helps.
	ErrTooFarAhead = errors.New("index too far ahead")
	// ErrKeyGone: the message was so late that its key was given up. The
	// sender must be asked for it again.
	ErrKeyGone = errors.New("message key given up")
	// ErrNoPrekey: the secret of the prekey that the wrap was made for is
	// destroyed. Publish the current prekeys; the sender will start again.
	ErrNoPrekey = errors.New("prekey destroyed")
	// ErrNotForUs: the tag is none of this device's inbox tags.
	ErrNotForUs = errors.New("not for this device")
	// ErrOwn: this device sealed the message itself.
	ErrOwn = errors.New("own message")
	// ErrCloned: the message is signed by this very device and was not sealed
	// here: this keyring, or another one, was put back from a copy. See Elsewhere.
	ErrCloned = errors.New("this device encrypted it elsewhere")
	// ErrWrongSecret: the issuer of an epoch gave this device a secret that is
	// not the one it signed for everybody. See WrongSecret.
	ErrWrongSecret = errors.New("not the secret that the others got")
	// ErrOpening: it is the secret of an epoch whose opening has not come. Watch
	// Tags anew, and open it again when an opening was opened.
	ErrOpening = errors.New("the opening of the epoch is missing")
	// ErrBusy: too many messages are opened and not accepted. Accept them first.
	ErrBusy = errors.New("too many messages not accepted")
)

// What can be wrong with what is to be sent.
var (
	// ErrPrekey: a recipient's prekey is not signed by its device or of
	// another suite.
	ErrPrekey = errors.New("bad prekey")
	// ErrTooLarge: a body or list is over its limit.
	ErrTooLarge = format.ErrTooLarge
	// ErrFull: as many epochs are held as can be.
	ErrFull = errors.New("too many epochs")
	// ErrUsed: a draft seals once.
	ErrUsed = errors.New("draft already used")
	// ErrSpent: the keyring was put back from a copy since it learnt of the
	// epoch, and may have used the indexes to come already. Write in another.
	ErrSpent = errors.New("epoch is from before this device was restored")
	// ErrReceiveOnly: this device may not send in the epoch.
	ErrReceiveOnly = errors.New("receive only")
)

// An UnknownDevice is the ErrUnknownSender that says whose certificate is missing.
type UnknownDevice struct{ Device identity.DeviceID }

func (e *UnknownDevice) Error() string {
	return "envelope: open: no certificate of the sending device yet"
}

// Is makes the error an ErrUnknownSender.
func (e *UnknownDevice) Is(target error) bool { return target == ErrUnknownSender }

// A Repeated is the ErrDuplicate that says whose place a message takes. It may
// be the same message again, or another one of an author who went back to an
// earlier copy and counts on from there: the application has what it accepted
// and can tell.
type Repeated struct{ At Ref }

func (e *Repeated) Error() string { return "envelope: open: duplicate" }

// Is makes the error an ErrDuplicate.
func (e *Repeated) Is(target error) bool { return target == ErrDuplicate }

// An Elsewhere is the ErrCloned that says when the message was written.
type Elsewhere struct{ Sent uint64 } // hlc, ms since 1970

func (e *Elsewhere) Error() string { return "envelope: open: this device encrypted it elsewhere" }

// Is makes the error an ErrCloned.
func (e *Elsewhere) Is(target error) bool { return target == ErrCloned }

func malformed(what string) error { return fmt.Errorf("envelope: %s: %w", what, ErrMalformed) }

func forged(what string) error { return fmt.Errorf("envelope: %s: %w", what, ErrForged) }
