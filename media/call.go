package media

import (
	"encoding/base32"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/mesh/identity"
)

// Limits of calls. API.md lists them.
const (
	MaxCalls        = 32               // call sides on one node at a time
	MaxParticipants = 2                // of one call
	MaxSDP          = 16 << 10         // bytes of an offer; a browser's has about 4 kB
	RingTime        = 45 * time.Second // until an unanswered call is missed
	SetupTime       = 30 * time.Second // from accepting until media must flow
	LostTime        = 20 * time.Second // for lost media to come back
	LinkTime        = 4 * time.Second  // to find a route fast enough for voice, before the caller is told that there is none
	LeftTime        = 3 * time.Second  // to wait for the end signal after a client has closed its connection
	CommitSize      = 32               // bytes
	KeySize         = 65               // bytes
	RandomSize      = 32               // bytes
)

// A CallID identifies a call. It is chosen at random on the caller's side.
type CallID [16]byte

var idText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

func (id CallID) String() string               { return idText.EncodeToString(id[:]) }
func (id CallID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// ParseCallID reads 26 base32 characters.
func ParseCallID(s string) (id CallID, err error) {
	b, err := idText.DecodeString(strings.ToLower(s))
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("media: parse call id: want %d base32 characters: %w", idText.EncodedLen(len(id)), ErrInvalid)
	}
	return CallID(b), nil
}

// State is the state of one side of a call.
type State string

// The states. StateEnded and those after it are final.
const (
	StateCalling   State = "calling"   // the invitation is sent, but no device has confirmed that it rings
	StateRinging   State = "ringing"   // it rings at the callee
	StateAccepted  State = "accepted"  // answered; media may flow
	StateEnded     State = "ended"     // was accepted, and then hung up
	StateDeclined  State = "declined"  // the callee refused or was busy
	StateMissed    State = "missed"    // nobody answered in time
	StateCancelled State = "cancelled" // the caller gave up before an answer
	StateFailed    State = "failed"    // media never connected, or was lost
)

// Over reports whether the state is final.
func (s State) Over() bool {
	switch s {
	case StateCalling, StateRinging, StateAccepted:
		return false
	}
	return true
}

// A Call is one user's side of a call.
type Call struct {
	ID            CallID
	User          identity.UserID // the user whose side this is
	In            identity.Conversation
	Outgoing      bool
	State         State
	Reason        Reason          // why the call ended
	Began         time.Time       // from the time passed to Calls
	Accepted      time.Time       // zero until the call is accepted
	Over          time.Time       // zero until the call ends
	Node          identity.NodeID // the caller's node
	Away          bool            // no route to the other side's node is fast enough for voice
	Flowing       bool            // this side's media is connected
	mediaDeadline time.Time       // when the call ends unless its media comes back; zero while it flows
	awaySince     time.Time

	Commit     []byte // the caller's commitment to its key: a hash, sent before the key is revealed
	PeerKey    []byte // the other side's public key, once it has arrived
	PeerRandom []byte // from the invite or the answer; nil if the other client sends none
	Ready      bool   // both keys are exchanged: the reveal was sent or received

	// Deprecated: use In.User.
	Peer identity.UserID
}

// Duration returns the time from acceptance to the end, or 0 if either has not happened.
func (c Call) Duration() time.Duration {
	if c.Accepted.IsZero() || c.Over.IsZero() {
		return 0
	}
	return max(0, c.Over.Sub(c.Accepted))
}

// Kind is the type of a Signal. ENVELOPE.md defines the numbers.
type Kind uint8

// The kinds of signals.
const (
	KindInvite Kind = 1
	KindRing   Kind = 2
	KindAnswer Kind = 3
	KindReveal Kind = 4
	KindEnd    Kind = 5
)

// Reason says why a call ended. ENVELOPE.md defines the numbers.
type Reason uint8

// The reasons.
const (
	ReasonNone     Reason = 0
	ReasonHangup   Reason = 1
	ReasonDeclined Reason = 2
	ReasonBusy     Reason = 3  // the callee is in another call
	ReasonTimeout  Reason = 4  // nobody answered
	ReasonLost     Reason = 5  // media was lost, or never connected
	ReasonKeys     Reason = 6  // the revealed key does not match the commitment
	ReasonLeft     Reason = 7  // the user logged out, or the node stopped
	ReasonNoLink   Reason = 8  // no route to the other side's node is fast enough for voice
	ReasonPolicy   Reason = 9  // either user's policy forbids calls
	ReasonAnswered Reason = 10 // the callee answered on another device
)

var reasonNames = [...]string{"", "hangup", "declined", "busy", "timeout", "lost", "keys", "left", "no_link", "policy", "answered"}

// String returns the reason's name in the API, or "unknown" for a reason from a later version.
func (r Reason) String() string {
	if int(r) < len(reasonNames) {
		return reasonNames[r]
	}
	return "unknown"
}

// A Signal is a signalling message from one side of a call to the other. Each field's comment names
// the kinds that use it.
type Signal struct {
	Call   CallID
	Kind   Kind
	Node   identity.NodeID // invite: the caller's node
	Commit []byte          // invite
	Key    []byte          // answer, reveal
	Random []byte          // invite, answer; optional
	Reason Reason          // end
}

// Status is the outcome of a call, as stored in its Record.
type Status uint8

// The statuses. Only a conference has a record while it runs.
const (
	StatusStarting  Status = 0
	StatusCompleted Status = 1
	StatusMissed    Status = 2
	StatusCancelled Status = 3
	StatusDeclined  Status = 4
)

// A Record is the history entry for a call. The caller's side creates it.
type Record struct {
	Call     CallID
	Status   Status
	Began    time.Time
	Duration time.Duration
}

// An Offer is a client's JSEP session description (RFC 9429) for its own node. It is never sent to
// other nodes.
type Offer struct {
	SDP      string
	TCPOnly  bool // the client cannot, or must not, use UDP
	Loopback bool // the client is on this machine
}

// Check returns an error if the SDP is too long or is not a session description.
func (o Offer) Check() error {
	switch {
	case len(o.SDP) > MaxSDP:
		return fmt.Errorf("media: an offer of %d bytes, at most %d: %w", len(o.SDP), MaxSDP, ErrInvalid)
	case !strings.HasPrefix(o.SDP, "v=0\r\n") && !strings.HasPrefix(o.SDP, "v=0\n") || !utf8.ValidString(o.SDP):
		return fmt.Errorf("media: the offer is no session description: %w", ErrInvalid)
	}
	return nil
}

// An Answer is the node's session description in reply to an Offer.
type Answer struct{ SDP string }

// Errors that callers can test for.
var (
	// ErrInvalid is wrapped by errors about requests that can never work.
	ErrInvalid = errors.New("invalid")
	// ErrNotFound means that the user is in no such call.
	ErrNotFound = errors.New("media: no such call")
	// ErrState means that the call's state does not allow the operation.
	ErrState = errors.New("media: not possible in this state of the call")
	// ErrOnePerson means that the conversation is not a direct chat.
	ErrOnePerson = fmt.Errorf("media: this kind of call is with one person: %w", ErrInvalid)
	// ErrBusy means that the user is in a call.
	ErrBusy = errors.New("media: already in a call")
	// ErrFull means that the node has reached its limit of calls.
	ErrFull = errors.New("media: too many calls on this node")
	// ErrNoLink means that no route to the other side's node is fast enough.
	ErrNoLink = errors.New("media: no link to that person can carry a call now")
	// ErrPort means that the media port cannot be opened.
	ErrPort = errors.New("media: the port of calls cannot be opened")
)
