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

// An heir opens a user's keys with a random secret of 32 bytes that the node
// does not keep: a TAK client, or a recovery sheet. The file with the keys
// (chat.WrapKeys) is written once and has the vault's key of that day. Beside it
// lie
//
//	FILE.heir  the public half of the secret
//	FILE.next  later keys of the vault, each sealed for that half, newest last
//
// so that a new password shuts no heir out. Entries have a fixed size: 16 bytes
// of the key's hash, then the HPKE ciphertext.
const (
	heirExt = ".heir"
	nextExt = ".next"

	tagSize   = 16
	laterSize = tagSize + 1120 + 32 + 16 // what is sealed has 1,120 bytes of X-Wing's before it, 16 behind
	maxLater  = 16
)

var (
	heirInfo = append(identity.LabelKeystoreVault.Prefix(), "heir"...)

	heirKEM, heirKDF, heirAEAD = hpke.MLKEM768X25519(), hpke.HKDFSHA256(), hpke.AES256GCM()
)

// ErrStranger means that nothing can be sealed for an heir, since it has not come
// since this node knows of public halves.
var ErrStranger = errors.New("home: this client must connect once before it can be given a new key")

// Introduce notes the public half of an heir's secret, once.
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

// Tell gives an heir the vault's key of now.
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

// Inherit returns the keys that the vault has had since an heir's file was
// written, the newest last.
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
		if err == nil && len(kek) == 32 { // a damaged one is one of several
			later = append(later, [32]byte(kek))
		}
	}
	return later, nil
}

// Disinherit removes an heir's file and what lies beside it.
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

// splitLater parts the file into entries; a torn end is left out.
func splitLater(raw []byte) (list [][]byte) {
	for ; len(raw) >= laterSize && len(list) < maxLater; raw = raw[laterSize:] {
		list = append(list, raw[:laterSize:laterSize])
	}
	return list
}
