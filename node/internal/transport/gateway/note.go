package gateway

import (
	"errors"
	"slices"

	"outrider/mesh/identity"
)

const (
	maxGateways = 16       // named in one note
	maxNoteTags = 448      // so that a subscription stays small enough to flood
	maxPayload  = 16 << 10 // a grant of all network secrets is the largest note
	tagSize     = len(identity.Tag{})
)

var errMalformed = errors.New("gateway: malformed note")

// A name is the start of a NodeID.
type name [8]byte

func nameOf(id identity.NodeID) name { return name(id[:8]) }

// A note is what one node signs. Exactly one field is set, or none in a kind of a later release.
type note struct {
	Status       *status       `cbor:"1,keyasint,omitempty"`
	Subscription *subscription `cbor:"2,keyasint,omitempty"`
	Offer        *offer        `cbor:"3,keyasint,omitempty"`
	Request      *request      `cbor:"4,keyasint,omitempty"`
	Grant        []byte        `cbor:"5,keyasint,omitempty"`
	Recheck      []byte        `cbor:"6,keyasint,omitempty"` // ids of bundles that gateways should verify at the core
	Nets         []byte        `cbor:"7,keyasint,omitempty"` // a bridge's topology.Announcement
}

// A status is a gateway's announcement.
type status struct {
	Number  int64  `cbor:"1,keyasint"` // Unix time in ms, or one more than the last
	State   state  `cbor:"2,keyasint"`
	Core    uint32 `cbor:"3,keyasint,omitempty"` // the start of the core's id
	Synced  uint32 `cbor:"4,keyasint,omitempty"` // 1 + the seconds since the core was reached; 0 for never
	Waiting uint32 `cbor:"5,keyasint,omitempty"`
	Hears   []name `cbor:"6,keyasint,omitempty"` // the gateways that it is in touch with

	ServiceFails bool `cbor:"7,keyasint,omitempty"` // down, although the core's servers answer
}

type state uint8

const (
	stateDown    state = iota
	stateUp            // takes a share of the work
	stateLimited       // up, but metered or the core is full
	stateRetired       // no longer a gateway
)

// A subscription asks gateways to fetch some mailboxes for as long as its bundle lives.
type subscription struct {
	Gateways []name `cbor:"1,keyasint"`
	Tags     []byte `cbor:"2,keyasint"`
}

func (s *subscription) tags(yield func(identity.Tag) bool) {
	for t := range slices.Chunk(s.Tags, tagSize) {
		if !yield(identity.Tag(t)) {
			return
		}
	}
}

// An offer says that its signer has a newer network secret than the one that encrypts it.
type offer struct {
	Secret identity.Tag `cbor:"1,keyasint"` // markOf that secret
}

// A request answers an offer, or waits on a USB drive.
type request struct {
	Hello []byte `cbor:"1,keyasint"` // the signer's certificate chain
	Held  []byte `cbor:"2,keyasint"`
	Key   []byte `cbor:"3,keyasint"` // ephemeral, X-Wing
}

func derivedTag(s identity.NetworkSecret, use byte, node []byte) identity.Tag {
	sum := identity.MAC(s.TagKey(), identity.LabelGatewayTag, []byte{use}, node)
	return identity.Tag(sum[:tagSize])
}

// unitTag is that of statuses and subscriptions, which never go to the core.
func unitTag(s identity.NetworkSecret) identity.Tag  { return derivedTag(s, 0, nil) }
func offerTag(s identity.NetworkSecret) identity.Tag { return derivedTag(s, 1, nil) }
func markOf(s identity.NetworkSecret) identity.Tag   { return derivedTag(s, 2, nil) }

// nodeTag is that of requests and grants for one node.
func nodeTag(s identity.NetworkSecret, id identity.NodeID) identity.Tag {
	return derivedTag(s, 3, id[:])
}

// driveAddress is that of the notes in a USB drive's hand-over file. No bundle has its tag.
func driveAddress(s identity.NetworkSecret) address { return address{derivedTag(s, 4, nil), s} }

// An address is a tag, and the secret that encrypts the notes under it.
type address struct {
	tag    identity.Tag
	secret identity.NetworkSecret
}

func (a address) key() [32]byte {
	return identity.Derive(a.secret.ControlKey(), identity.LabelGatewaySeal)
}

func (a address) seal(key identity.PrivateKey, n note) ([]byte, error) {
	body, err := identity.Marshal(n)
	if err != nil {
		return nil, err
	}
	signer, sig := key.Public(), key.Sign(identity.DomainGateway, slices.Concat(a.tag[:], body))
	return identity.Seal(a.key(), slices.Concat(signer[:], sig[:], body), a.tag[:]), nil
}

// open checks the signature. Whether the signer is a member is for the caller to judge.
func (a address) open(payload []byte) (signer identity.NodeID, n note, err error) {
	const head = len(signer) + 64
	plain, err := identity.Open(a.key(), payload, a.tag[:])
	if err != nil || len(plain) < head || len(payload) > maxPayload {
		return signer, n, errMalformed
	}
	signer = identity.NodeID(plain)
	if !identity.PublicKey(signer).Verify(identity.DomainGateway, slices.Concat(a.tag[:], plain[head:]), plain[len(signer):head]) {
		return signer, n, identity.ErrSignature
	}
	n, err = parseNote(plain[head:])
	return signer, n, err
}

func parseNote(body []byte) (n note, err error) {
	if identity.UnmarshalOpen(body, &n) != nil || n.Status != nil && len(n.Status.Hears) > maxGateways {
		return note{}, errMalformed
	}
	if len(n.Recheck)%idSize != 0 || len(n.Recheck) > maxRecheckIDs*idSize {
		return note{}, errMalformed
	}
	if s := n.Subscription; s != nil && (len(s.Gateways) > maxGateways || len(s.Tags)%tagSize != 0 || len(s.Tags) > maxNoteTags*tagSize) {
		return note{}, errMalformed
	}
	return n, nil
}
