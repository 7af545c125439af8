package storagekey

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/internal/base/nodekey"
	"outrider/offline/deeplink"
)

// An escrow is the slot that admins can open.
type escrow struct {
	Slot []byte `cbor:"1,keyasint"`
	// Request holds the slot's secret and the node's id, encrypted to each admin. It is filled up
	// to maxAdmins entries, so it shows neither who the admins are nor how many.
	Request []byte `cbor:"2,keyasint"`
	// Digest is a MAC of the admins' keys under the storage key. It is absent once the slot was used.
	Digest []byte `cbor:"3,keyasint,omitempty"`
}

const (
	maxAdmins = 4            // who can answer a request
	entrySize = 32 + 64 + 16 // HPKE's encapsulated key; secret and node id; tag
)

var escrowInfo = []byte("outrider-storage-recovery-1")

// Escrow lets the first four of admins recover the unlocked directory dir. It writes only if
// they have changed, or if an admin's answer was used since the last call.
func Escrow(dir string, node identity.NodeID, admins []identity.PublicKey) error {
	key, err := keyCopy(dir)
	if err != nil {
		return err
	}
	defer clear(key)
	mac := hmac.New(sha256.New, key)
	mac.Write(slices.Concat(escrowInfo, node[:]))
	for _, admin := range admins {
		mac.Write(admin[:])
	}
	secret := newSecret()
	e := escrow{Slot: identity.Seal(secret, key, slotAAD), Digest: mac.Sum(nil)}
	if s, err := readSlots(dir); err != nil || hmac.Equal(s.Escrow.Digest, e.Digest) {
		return err
	}
	for i := range maxAdmins {
		to := identity.PrivateKeyFromSeed(newSecret()).Public()
		if i < len(admins) {
			to = admins[i]
		}
		entry, err := nodekey.Encrypt(to.NodeID(), escrowInfo, slices.Concat(secret[:], node[:]))
		if err != nil {
			return err
		}
		e.Request = append(e.Request, entry...)
	}
	return changeSlots(dir, func(s *slots) { s.Escrow = e })
}

// Request returns the text that an admin needs to recover dir, or "" if no admin can.
func Request(dir string) string {
	s, _ := readSlots(dir)
	return base64.RawStdEncoding.EncodeToString(s.Escrow.Request)
}

// Answer returns the node that made a request, and the words that unlock it.
func Answer(request string, admin identity.PrivateKey) (node identity.NodeID, words string, err error) {
	raw, err := base64.RawStdEncoding.DecodeString(strings.Join(strings.Fields(request), ""))
	if err != nil || len(raw) != maxAdmins*entrySize {
		return node, "", errors.New("the recovery request is incomplete; copy all of it")
	}
	for entry := range slices.Chunk(raw, entrySize) {
		if plain, err := nodekey.Decrypt(admin, escrowInfo, entry); err == nil {
			return identity.NodeID(plain[32:]), deeplink.SheetFrom([32]byte(plain)), nil
		}
	}
	return node, "", errors.New("the recovery request is not for this admin; ask another, or use the node's recovery phrase")
}
