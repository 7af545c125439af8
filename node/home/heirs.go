package home

import (
	"bytes"
	"crypto/hpke"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// An heir is a credential that unlocks a user's keys without the password, such as a TAK client
// or a recovery sheet. It holds a random 32-byte secret that the node does not store. The
// heir's key file (chat.WrapKeys) is written once, and includes the vault key of that time: the
// key to the secrets that decrypt the user's messages. A password change changes the vault key.
// Two companion files let the heir keep working after that:
//
//	FILE.heir  the HPKE public key derived from the secret
//	FILE.next  later vault keys, each encrypted to that public key, newest last
//
// Each entry of FILE.next has a fixed size: 16 bytes of the key's hash, then the HPKE ciphertext.
const (
	heirExt = ".heir"
	nextExt = ".next"

	tagSize   = 16
	laterSize = tagSize + 1120 + 32 + 16 // hash prefix, X-Wing encapsulation, key, authentication tag
	maxLater  = 16
)

var (
	heirInfo = append(identity.LabelKeystoreVault.Prefix(), "heir"...)

	heirKEM  = hpke.MLKEM768X25519()
	heirKDF  = hpke.HKDFSHA256()
	heirAEAD = hpke.AES256GCM()
)

// ErrStranger means that an heir has no public key on record, because it has not connected
// since the node began to record them. It cannot be given a new vault key.
var ErrStranger = errors.New("home: this client must connect once before it can be given a new key")

// Introduce records the public key of the heir whose key file is path, unless that has been
// done. secret is the heir's secret.
func Introduce(path string, secret [32]byte) error {
	if _, err := os.Lstat(path + heirExt); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	key, err := heirKEM.DeriveKeyPair(secret[:])
	if err != nil {
		return fmt.Errorf("home: introduce %w", err)
	}
	return keep.Replace(path+heirExt, key.PublicKey().Bytes())
}

// Tell gives the current vault key kek to the heir whose key file is path, by encrypting it to
// the heir's public key. It does nothing if the heir has that key already.
func Tell(path string, kek [32]byte) error {
	public, err := os.ReadFile(path + heirExt)
	if errors.Is(err, fs.ErrNotExist) {
		return ErrStranger
	}
	if err != nil {
		return fmt.Errorf("home: tell the new key: %w", err)
	}
	to, err := heirKEM.NewPublicKey(public)
	if err != nil {
		return fmt.Errorf("home: tell the new key: %w", err)
	}
	list, err := readLater(path)
	if err != nil {
		return err
	}
	tag := identity.Hash(identity.LabelKeystoreVault, []byte("heir"), kek[:])
	if len(list) > 0 && bytes.Equal(list[len(list)-1][:tagSize], tag[:tagSize]) {
		return nil
	}
	sealed, err := hpke.Seal(to, heirKDF, heirAEAD, heirInfo, kek[:])
	if err != nil {
		return fmt.Errorf("home: tell the new key: %w", err)
	}
	list = append(list, append(tag[:tagSize:tagSize], sealed...))
	return keep.Replace(path+nextExt, bytes.Join(list[max(0, len(list)-maxLater):], nil))
}

// Inherit decrypts the vault keys that Tell has stored for an heir, and returns them newest last.
func Inherit(path string, secret [32]byte) (later [][32]byte, err error) {
	list, err := readLater(path)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	key, err := heirKEM.DeriveKeyPair(secret[:])
	if err != nil {
		return nil, fmt.Errorf("home: take the new key: %w", err)
	}
	for _, sealed := range list {
		kek, err := hpke.Open(key, heirKDF, heirAEAD, heirInfo, sealed[tagSize:])
		if err == nil && len(kek) == 32 { // skip a corrupt entry; another may serve
			later = append(later, [32]byte(kek))
		}
	}
	return later, nil
}

// Disinherit overwrites and removes an heir's key file and its companion files.
func Disinherit(path string) error {
	return errors.Join(keep.Wipe(path), keep.Wipe(path+nextExt), keep.Wipe(path+heirExt))
}

func readLater(path string) ([][]byte, error) {
	raw, err := os.ReadFile(path + nextExt)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("home: read later keys: %w", err)
	}
	return splitLater(raw), nil
}

// splitLater splits FILE.next into entries, ignoring an incomplete last one.
func splitLater(raw []byte) (list [][]byte) {
	for ; len(raw) >= laterSize && len(list) < maxLater; raw = raw[laterSize:] {
		list = append(list, raw[:laterSize:laterSize])
	}
	return list
}
