package tak

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"outrider/atak"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/store/keep"
)

// The gateway is the user in whose name feeds (outside sources of CoT events) send if they have
// no certificate of their own. The gateway is a TAK client whose credential the node stores
// itself: user, serial number and secret, concatenated and encrypted with the node's key. The
// node must be able to read that key to start unattended, so anybody who takes the whole data
// directory can read everything that the gateway user can.

const gatewaySize = 16 + 16 + 32

func (b *Bridge) gatewayPath() string { return filepath.Join(b.node.Folder, "gateway") }

// Gateway makes a user the gateway, replacing the previous one.
func (b *Bridge) Gateway(ctx context.Context, c wire.NewTAKClient) (wire.TAKClient, error) {
	if b == nil {
		return wire.TAKClient{}, errOff
	}
	g, err := b.grant(ctx, requestOf(c))
	if err != nil {
		return wire.TAKClient{}, err
	}
	if old, err := b.gatewayCredential(); err == nil {
		if err := b.Withdraw(ctx, old.Serial); err != nil && !errors.Is(err, chat.ErrNotFound) {
			return wire.TAKClient{}, err
		}
	}
	if err := b.keep(g); err != nil {
		return wire.TAKClient{}, err
	}
	serial, _ := hex.DecodeString(g.cred.Serial) // NewCredential wrote valid hex
	made := g.client()
	made.Gateway = true
	defer b.Regroup(g.user) // the feeds look for their groups again
	return made.Wire(), b.keepGateway(slices.Concat(g.user[:], serial, g.cred.Secret[:]))
}

func (b *Bridge) gatewayKey() [32]byte {
	return identity.Derive(b.node.Key.Seed(), identity.LabelTAKGateway)
}

// keepGateway encrypts and stores the gateway's credential.
func (b *Bridge) keepGateway(raw []byte) error {
	return keep.Supersede(b.gatewayPath(), identity.Seal(b.gatewayKey(), raw, identity.LabelTAKGateway.Prefix()), b.node.Shelf)
}

// sealGateway encrypts a credential that is stored unencrypted, and overwrites the original.
func (b *Bridge) sealGateway() error {
	if raw, _ := os.ReadFile(b.gatewayPath()); len(raw) == gatewaySize {
		return b.keepGateway(raw)
	}
	return keep.Finish(b.gatewayPath())
}

func (b *Bridge) gatewayCredential() (atak.Credential, error) {
	raw, err := os.ReadFile(b.gatewayPath())
	if err == nil && len(raw) != gatewaySize { // a file of exactly gatewaySize is unencrypted: a full disk may have prevented sealGateway
		raw, err = identity.Open(b.gatewayKey(), raw, identity.LabelTAKGateway.Prefix())
	}
	if err != nil || len(raw) != gatewaySize {
		return atak.Credential{}, atak.ErrNoGateway
	}
	return atak.Credential{User: atak.PersonID(identity.UserID(raw[:16]).String()), Serial: hex.EncodeToString(raw[16:32]), Secret: [32]byte(raw[32:])}, nil
}
