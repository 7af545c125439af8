package delivery

import (
	"errors"
	"fmt"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// LiveID names the entry in the vault (the user's key store) that holds the key of the
// live-location shares. Shares contain positions, and a disk keeps remnants of deleted records.
// So shares are encrypted a second time with this key, which is destroyed when the last share
// ends.
var LiveID = identity.Hash(identity.LabelKeystoreVault, []byte("live"))

// sealedShare is the first byte of a share that is encrypted with the key under LiveID. Shares
// of earlier versions are a CBOR map, which starts with another byte.
const sealedShare = 0

// liveKey returns the key of the shares. If there is none and the create flag is set, it
// creates and commits a key.
func (sh *shares) liveKey(create bool) (key [32]byte, err error) {
	b, err := sh.hist.Vault.Get([16]byte(LiveID[:16]))
	switch {
	case create && errors.Is(err, secret.ErrNone):
		key = history.NewKey()
		if err = sh.hist.Vault.Put([16]byte(LiveID[:16]), key[:]); err == nil {
			err = sh.hist.Vault.Commit()
		}
	case err == nil && len(b) != len(key):
		err = history.ErrShape
	case err == nil:
		key = [32]byte(b)
	}
	if err != nil {
		return key, fmt.Errorf("chat: key of live shares: %w", err)
	}
	return key, nil
}

func (sh *shares) sealShare(name string, r liveRecord) ([]byte, error) {
	b, err := identity.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("chat: encode live share: %w", err)
	}
	key, err := sh.liveKey(true)
	if err != nil {
		return nil, err
	}
	return append([]byte{sealedShare}, identity.Seal(key, b, history.ValueAAD(name))...), nil
}

// OpenShare decrypts and decodes a stored share. It returns nil if the share is unreadable.
func (sh *shares) OpenShare(name string, value []byte) *liveRecord {
	if len(value) > 0 && value[0] == sealedShare {
		key, err := sh.liveKey(false)
		if err == nil {
			value, err = identity.Open(key, value[1:], history.ValueAAD(name))
		}
		if err != nil {
			return nil
		}
	}
	r := new(liveRecord)
	if identity.Unmarshal(value, r) != nil || r.EveryS < 1 || r.Source > chat.LiveEntered || r.Source == chat.LiveEntered && chat.LocationView(r.Place) == nil {
		return nil
	}
	return r
}

// dropLiveKey destroys the key if no share remains. The next commit of the vault makes that durable.
func (sh *shares) dropLiveKey() {
	for range sh.recs.Records(RecLive) {
		return
	}
	id := [16]byte(LiveID[:16])
	if _, err := sh.hist.Vault.Get(id); errors.Is(err, secret.ErrNone) {
		return
	}
	if err := sh.hist.ShredSecret(id); err != nil {
		sh.Cfg.Log.Warn("chat: the key of live shares that are over stays for now", "err", err)
	}
}
