package repair

import (
	"crypto/hmac"
	"fmt"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/internal/base/nodekey"
)

const macSize = 16

// A frame is the plaintext of a note's bundle.
type frame struct {
	_     struct{} `cbor:",toarray"`
	From  identity.DeviceID
	Purge bundle.PurgeKey
	Note  []byte
	MAC   []byte
}

// Tag returns the address of a device's notes: the inbox tag of prekey number 0, which every
// device watches, however long it was away.
func Tag(tagKey [32]byte, to identity.DeviceID) identity.Tag { return identity.InboxTag(tagKey, to, 0) }

// mac authenticates a frame between two devices. own is the key of either, and other that of its peer.
func (f frame) mac(own identity.PrivateKey, other identity.PublicKey, header []byte) ([]byte, error) {
	shared, err := nodekey.Shared(own, other)
	if err != nil {
		return nil, err
	}
	headerHash := identity.Hash(identity.LabelRepairNote, header)
	sum := identity.MAC(shared, identity.LabelRepairMAC, f.From[:], f.Purge[:], headerHash[:], f.Note)
	return sum[:macSize], nil
}

func hpkeInfo(header []byte) []byte { return slices.Concat(identity.LabelRepairNote.Prefix(), header) }

// Seal returns the payload of a note from one device to another. The header commits to purge.
func Seal(from identity.PrivateKey, to identity.PublicKey, header []byte, purge bundle.PurgeKey, n Note) ([]byte, error) {
	body, err := identity.Marshal(n)
	if err != nil {
		return nil, fmt.Errorf("repair: encode a note: %w", err)
	}
	f := frame{From: from.Public().DeviceID(), Purge: purge, Note: body}
	f.MAC, err = f.mac(from, to, header)
	if err != nil {
		return nil, fmt.Errorf("repair: authenticate a note: %w", err)
	}
	plain, err := identity.Marshal(f)
	if err != nil {
		return nil, fmt.Errorf("repair: encode a note: %w", err)
	}
	return nodekey.Encrypt(identity.NodeID(to), hpkeInfo(header), plain)
}

// A Received is an authenticated note.
type Received struct {
	Note
	Device identity.DeviceID
	User   identity.UserID
	Purge  bundle.PurgeKey
}

// Open decrypts and authenticates a note. It returns envelope.ErrUnknownSender if lookup does not
// find the sending device, and otherwise envelope.ErrForged or envelope.ErrMalformed.
func Open(own identity.PrivateKey, lookup envelope.LookupFunc, header, payload []byte) (Received, error) {
	plain, err := nodekey.Decrypt(own, hpkeInfo(header), payload)
	if err != nil {
		return Received{}, envelope.ErrForged
	}
	var f frame
	if identity.UnmarshalOpen(plain, &f) != nil {
		return Received{}, envelope.ErrMalformed
	}
	sender, valid := lookup(f.From)
	if !valid {
		return Received{}, envelope.ErrUnknownSender
	}
	want, err := f.mac(own, sender.Key, header)
	if err != nil || !hmac.Equal(f.MAC, want) {
		return Received{}, envelope.ErrForged
	}
	n, err := parse(f.Note)
	return Received{Note: n, Device: f.From, User: sender.User, Purge: f.Purge}, err
}
