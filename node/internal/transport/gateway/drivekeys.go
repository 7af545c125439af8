package gateway

import (
	"crypto/hpke"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"outrider/store/keep"
)

const driveSeedSize = 32 // of an X-Wing private key

// driveKeys are the private keys of a node's requests on USB drives: the current one, and then
// the one before, whose request may still be on another drive. Their file holds the joined seeds.
type driveKeys []hpke.PrivateKey

// loadDriveKeys makes a new key if the file is missing or damaged.
func loadDriveKeys(file string) (keys driveKeys, err error) {
	seeds, _, err := keep.Read(file, checkDriveSeeds, nil)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, keep.ErrDamaged) {
		return keys.rotate(file)
	}
	if err != nil {
		return nil, fmt.Errorf("gateway: read the keys for USB drives: %w", err)
	}
	for seed := range slices.Chunk(seeds, driveSeedSize) {
		key, err := hpke.MLKEM768X25519().NewPrivateKey(seed)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func checkDriveSeeds(seeds []byte) error {
	if len(seeds) != driveSeedSize && len(seeds) != 2*driveSeedSize {
		return errors.New("neither one key nor two")
	}
	return nil
}

// rotate stores a new key followed by the current one, and erases the one before.
func (k driveKeys) rotate(file string) (driveKeys, error) {
	fresh, err := hpke.MLKEM768X25519().GenerateKey()
	if err != nil {
		return nil, err
	}
	next := append(driveKeys{fresh}, k[:min(len(k), 1)]...)
	var seeds []byte
	for _, key := range next {
		seed, err := key.Bytes()
		if err != nil {
			return nil, err
		}
		seeds = append(seeds, seed...)
	}
	if err := keep.Supersede(file, seeds, nil); err != nil {
		return nil, fmt.Errorf("gateway: store the keys for USB drives: %w", err)
	}
	return next, nil
}
