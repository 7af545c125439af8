package storagekey

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/internal/base/layout"
	"outrider/offline/deeplink"
	"outrider/store/keep"
)

// slots is the content of unlock/keys. A slot is the storage key, encrypted with one secret.
type slots struct {
	// Passphrase and Duress always exist, under a random password if they are not in use. So
	// nothing shows whether there is a duress passphrase. Duress holds no key.
	Passphrase []byte `cbor:"1,keyasint"`
	Duress     []byte `cbor:"2,keyasint"`
	Recovery   []byte `cbor:"3,keyasint"`
	ByDevice   []byte `cbor:"4,keyasint,omitempty"`
	Device     device `cbor:"5,keyasint,omitzero"`
	Escrow     escrow `cbor:"6,keyasint,omitzero"`
}

var (
	slotAAD   = []byte("outrider-storage-key-1")
	duressAAD = []byte("outrider-storage-duress-1")
)

func slotsPath(dir string) string { return filepath.Join(layout.Path(dir, layout.Unlock), "keys") }

func parseSlots(raw []byte) (s slots, err error) {
	if err := identity.UnmarshalOpen(raw, &s); err != nil {
		return slots{}, err
	}
	return s, errors.Join(kdf.Check(s.Passphrase), kdf.Check(s.Duress))
}

func checkSlots(raw []byte) error {
	_, err := parseSlots(raw)
	return err
}

func readSlots(dir string) (slots, error) {
	raw, _, err := keep.Look(slotsPath(dir), checkSlots)
	if err != nil {
		return slots{}, fmt.Errorf("cannot read the storage key: %w", err)
	}
	return parseSlots(raw)
}

// withSlotsLocked excludes other writers of the slots: a command, or the running node.
func withSlotsLocked(dir string, write func() error) error {
	lock, err := keep.OpenLocked(layout.Path(dir, layout.Unlock), keep.Wait)
	if err != nil {
		return err
	}
	defer lock.Close()
	return write()
}

// write replaces the slots atomically, and overwrites the former ones.
func (s slots) write(dir string) error {
	raw, err := identity.Marshal(s)
	if err != nil {
		return err
	}
	return keep.Supersede(slotsPath(dir), raw, nil)
}

func changeSlots(dir string, change func(*slots)) error {
	return withSlotsLocked(dir, func() error {
		s, err := readSlots(dir)
		if err != nil {
			return err
		}
		change(&s)
		return s.write(dir)
	})
}

// replaceSlots stores key for a new holder and a new recovery phrase, and keeps the admins'
// slot. It returns the device that held the key before, which the caller erases.
func replaceSlots(ctx context.Context, dir string, key []byte, h Holder) (phrase string, former device, err error) {
	if h.isNobody() {
		former, err = removeLock(dir, key)
		return "", former, err
	}
	recovery := newSecret()
	s := slots{Recovery: identity.Seal(recovery, key, slotAAD)}
	s.Passphrase, err = kdf.Lock(ctx, orRandom(h.Passphrase), key, slotAAD, kdf.Default())
	if err != nil {
		return "", former, err
	}
	s.Duress, err = kdf.Lock(ctx, orRandom(h.Duress), make([]byte, keySize), duressAAD, kdf.Default())
	if err != nil {
		return "", former, err
	}
	if len(h.Passphrase) == 0 {
		secret := newSecret()
		s.ByDevice = identity.Seal(secret, key, slotAAD)
		s.Device, err = newDevice(dir, h, secret)
		if err != nil {
			return "", former, err
		}
	}
	afterStep()
	err = withSlotsLocked(dir, func() error {
		old, _ := readSlots(dir) // missing or damaged slots are replaced
		former, s.Escrow = old.Device, old.Escrow
		if err := s.write(dir); err != nil {
			return err
		}
		return retireOpenKey(dir)
	})
	afterStep()
	return deeplink.SheetFrom(recovery), former, err
}

func orRandom(password []byte) []byte {
	if len(password) == 0 {
		return []byte(rand.Text())
	}
	return password
}
