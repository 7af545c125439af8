package admin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/warden"
	"outrider/offline/deeplink"
	"outrider/store/keep"
)

// rootlessFile is a marker file that exists if the key file holds no root key. `outrider
// doctor` needs the marker because it has no password to decrypt the key file.
var rootlessFile = filepath.Join("admin", "rootless")

// ErrRootGone means that the recovery phrase cannot be shown, because the root key is not on
// this node.
var ErrRootGone = &chat.Plain{Text: "the root key is not on this node: it is only on the network's recovery sheet. Copy that sheet to have another", Is: chat.ErrState}

// RootHere reports whether the data directory dir holds the root key.
func RootHere(dir string) bool {
	return keep.Exists(filepath.Join(dir, keysFile)) && !keep.Exists(filepath.Join(dir, rootlessFile))
}

// markRootless records that the key file no longer holds the root key.
func (k Keys) markRootless() error {
	if err := keep.Finish(k.Home.Place(keysFile)); err != nil { // a crash may have left the former file
		return err
	}
	return k.Home.Keep(rootlessFile, []byte("the root key is on the network's sheet\n"))
}

// Sheet returns the root key as a 24-word recovery phrase, or ErrRootGone if the key is not on
// this node.
func (k Keys) Sheet(ctx context.Context, password []byte) (string, error) {
	if err := warden.Typed(password); err != nil { // an admin session that was left open must not reveal the phrase
		return "", err
	}
	defer k.Home.Act()()
	s, err := k.unseal(ctx, password)
	if err != nil {
		return "", err
	}
	if !s.hasRoot() {
		return "", errors.Join(ErrRootGone, k.markRootless())
	}
	return deeplink.SheetFrom(s.RootSeed), nil
}

// ConfirmSheet erases the root key from this node if the given words are the network's recovery
// phrase. If the key is already erased, ConfirmSheet only checks the phrase.
func (k Keys) ConfirmSheet(ctx context.Context, password []byte, words string) error {
	defer k.Home.Act()()
	if _, err := k.rootFromPhrase(words); err != nil {
		return err
	}
	s, err := k.unseal(ctx, password)
	if err != nil {
		return err
	}
	if s.hasRoot() {
		if _, err := k.signAhead(s, k.now()); err != nil { // the last chance to use the root key
			return err
		}
		s.RootSeed = [32]byte{}
		if err := k.save(ctx, password, s); err != nil {
			return err
		}
	}
	return k.markRootless()
}

// rootFromPhrase returns the root key that a recovery phrase encodes. It fails if the key is
// not this network's root key.
func (k Keys) rootFromPhrase(words string) (key identity.RootKey, err error) {
	m := k.Home.Network()
	if m == nil {
		return key, fmt.Errorf("admin: %w", home.ErrNoNetwork)
	}
	record, err := identity.ParseRoot(m.Root)
	if err != nil {
		return key, apierr.ErrNotMet
	}
	seed, err := deeplink.ReadSheet(words)
	if err != nil {
		return key, &chat.Plain{Text: err.Error(), Is: apierr.ErrWords}
	}
	if key, err = identity.RootKeyFromSeed(seed); err == nil && key.Public() != record.Key() {
		err = &chat.Plain{Text: "this recovery phrase is not that of this network: it may be a user's, or another network's; nothing was changed", Is: apierr.ErrWords}
	}
	return key, err
}
