// Package ptt is the node's side of push-to-talk. It grants the floor, forwards
// encrypted packets from the speaker's browser to the listeners, repairs packet loss,
// and reports who has heard. It cannot decrypt the packets.
//
// DESIGN.md says why, and what nodes and pages tell each other.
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

// What speech is like, and the limits.
const (
	Frame      = 60 * time.Millisecond // of speech
	FrameBytes = 45                    // Opus at 6 kb/s
	MaxSpurt   = time.Minute           // of one press
	Budget     = 10_000                // bit/s that a speaker takes of a thin way, with all headers

	KeyBytes = 65   // of a page's public key
	MaxPages = 128  // of one node in one net
	MaxInNet = 1024 // pages of all nodes
	MaxBox   = 64   // bytes that one page hands another

	farBundle  = 5  // frames in a packet where a way is thin or long
	sealBytes  = 24 // that sealing adds to a packet at most
	maxPacket  = farBundle*FrameBytes + sealBytes
	maxPackets = int(MaxSpurt/Frame) + 24
	maxEvents  = 4096 // that wait for a page
)

// Why a page is not let in, or is put out.
var (
	ErrFull    = errors.New("this channel has 128 listeners at this node already: listen at another")
	ErrInvalid = errors.New("the web app sent an invalid push-to-talk message")
	ErrOutside = errors.New("only members of the group can listen to its channel")
	ErrSlow    = errors.New("the web app cannot keep up")
	ErrAgain   = errors.New("the web app has reconnected")
)

// An ID names a spurt, which is what one press sends, or a page.
type ID [8]byte

func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

func (id *ID) UnmarshalText(b []byte) error {
	if len(b) != 2*len(id) {
		return ErrInvalid
	}
	_, err := hex.Decode(id[:], b)
	return err
}

// A Member is somebody of the group.
type Member struct {
	User   identity.UserID `json:"user"`
	Name   string          `json:"name"`
	Speaks bool            `json:"speaks"`
	Barred bool            `json:"barred,omitzero"` // from the net: gets memos only
}

// A Listener is a page on the net.
type Listener struct {
	Page ID              `json:"page"`
	User identity.UserID `json:"user"`
	Key  []byte          `json:"key"`
}

// A Box is what one page hands another, sealed for it: a key, or the wish for one.
type Box struct {
	To  ID     `json:"to" cbor:"1,keyasint"`
	Box []byte `json:"box" cbor:"2,keyasint"`
}

// An Event is what a page is told. API.md lists the types with their fields.
type Event struct {
	Type       string            `json:"type"`
	Spurt      ID                `json:"spurt,omitzero"`
	Page       ID                `json:"page,omitzero"`
	User       identity.UserID   `json:"user,omitzero"`
	Precedence uint8             `json:"precedence,omitzero"`
	Bundle     int               `json:"bundle,omitzero"`
	LeadMS     int64             `json:"lead_ms,omitzero"`
	Whole      bool              `json:"whole,omitzero"`
	Members    []Member          `json:"members,omitzero"`
	Listeners  []Listener        `json:"listeners,omitzero"`
	Users      []identity.UserID `json:"users,omitzero"`
	Box        []byte            `json:"box,omitzero"`
	Packet     []byte            `json:"-"` // of the type "packet"
}

// A Station is a node's nets. Its fields are set before its first use.
type Station struct {
	Bus *cascade.Bus
	Key identity.PrivateKey // the node's

	mu   sync.Mutex // of all nets and pages: a step takes microseconds
	nets map[identity.Conversation]*net
}

// An Entry is a page's wish to listen.
type Entry struct {
	In      identity.Conversation
	User    identity.UserID
	Key     []byte // the page's public key
	Members []Member
	Notary  Notary
}

// A Notary signs with a user's device, and checks what other devices have signed.
type Notary interface {
	Vouch(statement []byte) (proof []byte, err error)
	// Voucher and Owner tell whose a proof is while its device is valid; Owner does not
	// check the signature. Neither waits for anything.
	Voucher(statement, proof []byte) (identity.UserID, bool)
	Owner(proof []byte) (identity.UserID, bool)
}

// Join puts a page on the net of a group. Page.Leave must follow.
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
	if !p.see(e.Members) {
		return nil, ErrOutside
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.net = s.nets[e.In]; p.net == nil {
		if p.net, err = s.open(e.In); err != nil {
			return nil, err
		}
	}
	if err := p.net.enter(p); err != nil {
		return nil, err
	}
	return p, nil
}
