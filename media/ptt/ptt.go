// Package ptt is the node's side of push-to-talk. It grants the floor (the right to speak),
// forwards encrypted packets from the speaker's browser to the listeners, repairs packet loss,
// and reports who has heard. It cannot decrypt the packets.
//
// Start with [Station.Join], which connects a browser to a group's channel and returns a [Page]. In
// this package a "net" is a channel, a "page" is a connected browser, and a "spurt" is the audio of
// one button press. FORMAT.md specifies the protocol, and DESIGN.md gives the reasons.
package ptt

import (
	"encoding/hex"
	"errors"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// The audio format and the limits.
const (
	Frame      = 60 * time.Millisecond // duration of one audio frame
	FrameBytes = 45                    // Opus at 6 kb/s
	MaxSpurt   = time.Minute           // longest speech for one button press
	Budget     = 10_000                // bit/s that a speaker may use on a slow route, including all headers

	KeyBytes = 65   // size of a browser's public key
	MaxPages = 128  // browsers per node in one channel
	MaxInNet = 1024 // browsers in one channel, on all nodes
	MaxBox   = 64   // bytes of a Box's data

	farBundle  = 5  // frames per packet if a route is slow or long
	sealBytes  = 24 // most bytes that encryption adds to a packet
	maxPacket  = farBundle*FrameBytes + sealBytes
	maxPackets = int(MaxSpurt/Frame) + 24
	maxEvents  = 4096 // events queued for one browser
)

// Errors with which a browser is refused or disconnected.
var (
	ErrFull    = errors.New("this channel has 128 listeners at this node already: listen at another")
	ErrInvalid = errors.New("the web app sent an invalid push-to-talk message")
	ErrOutside = errors.New("only members of the group can listen to its channel")
	ErrSlow    = errors.New("the web app cannot keep up")
	ErrAgain   = errors.New("the web app has reconnected")
)

// An ID identifies a spurt or a browser. Its text form is hexadecimal.
type ID [8]byte

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(b []byte) error {
	if len(b) != 2*len(id) {
		return ErrInvalid
	}
	_, err := hex.Decode(id[:], b)
	return err
}

// A Member is a member of the channel's group.
type Member struct {
	User   identity.UserID `json:"user"`
	Name   string          `json:"name"`
	Speaks bool            `json:"speaks"`          // may speak
	Barred bool            `json:"barred,omitzero"` // excluded from live audio; receives only voice notes
}

// A Listener is a browser that is connected to the channel, on any node.
type Listener struct {
	Page ID              `json:"page"`
	User identity.UserID `json:"user"`
	Key  []byte          `json:"key"`
}

// A Box is an opaque message from one browser to another: an encrypted sender key or a request for
// one.
type Box struct {
	To  ID     `json:"to" cbor:"1,keyasint"`
	Box []byte `json:"box" cbor:"2,keyasint"`
}

// reasonSlow says that the network cannot carry the speech live.
const reasonSlow = "slow"

// An Event is a notification for a browser. API.md lists the types and their fields.
type Event struct {
	Type       string            `json:"type"`
	Spurt      ID                `json:"spurt,omitzero"`
	Page       ID                `json:"page,omitzero"`
	User       identity.UserID   `json:"user,omitzero"`
	Precedence uint8             `json:"precedence,omitzero"`
	Bundle     int               `json:"bundle,omitzero"`
	LeadMS     int64             `json:"lead_ms,omitzero"`
	Whole      bool              `json:"whole,omitzero"`
	Reason     string            `json:"reason,omitzero"` // of "busy" and "lost": "slow", or empty
	Members    []Member          `json:"members,omitzero"`
	Listeners  []Listener        `json:"listeners,omitzero"`
	Users      []identity.UserID `json:"users,omitzero"`
	Box        []byte            `json:"box,omitzero"`
	Packet     []byte            `json:"-"` // for the type "packet"
}

// A Station runs the channels of one node. Set its exported fields before the first use.
type Station struct {
	Bus *cascade.Bus
	Key identity.PrivateKey // the node's key, which signs control messages

	mu   sync.Mutex // guards all channels and pages; it is held for microseconds
	nets map[identity.Conversation]*net
}

// An Entry is a browser's request to join a channel.
type Entry struct {
	In      identity.Conversation
	User    identity.UserID
	Key     []byte   // the browser's public key
	Members []Member // the group's members, as the user knows them
	Notary  Notary
}

// A Notary signs with a user's device key, and verifies the signatures of other devices.
type Notary interface {
	// Vouch signs a statement. The resulting proof identifies the signing device.
	Vouch(statement []byte) (proof []byte, err error)
	// Voucher and Owner return the user whose device made a proof, provided that the device is
	// still valid. Owner does not verify the signature. Neither blocks.
	Voucher(statement, proof []byte) (identity.UserID, bool)
	Owner(proof []byte) (identity.UserID, bool)
}

// Join connects a browser to a group's channel. The caller must call Page.Leave afterwards.
func (s *Station) Join(e Entry) (*Page, error) {
	if len(e.Key) != KeyBytes {
		return nil, ErrInvalid
	}
	proof, err := e.Notary.Vouch(statement(e.In, s.Bus.Self(), e.Key))
	if err != nil {
		return nil, err
	}
	p := &Page{
		station: s, Listener: Listener{pageID(e.User, e.Key), e.User, e.Key}, voucher: voucher{e.Key, proof}, notary: e.Notary,
		events: make(chan *Event, maxEvents), given: make(map[*spurt]int),
		boxes: rate.NewLimiter(100, 6000), presses: rate.NewLimiter(4, 20),
	}
	if !p.setMembers(e.Members) {
		return nil, ErrOutside
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.net = s.nets[e.In]
	if p.net == nil {
		p.net, err = s.open(e.In)
		if err != nil {
			return nil, err
		}
	}
	if err := p.net.addPage(p); err != nil {
		return nil, err
	}
	return p, nil
}
