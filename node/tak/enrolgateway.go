package tak

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"

	"outrider/atak"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/store/keep"
)

// The gateway is the user as whom feeds without a certificate speak. It is a TAK
// client whose credential the node keeps itself: user, serial and secret, one behind
// the other. Who takes the node therefore reads what this one user can.

func (b *Bridge) gatewayPath() string { return filepath.Join(b.node.Folder, "gateway") }

// Gateway makes a user the gateway, in place of the one that was.
func (b *Bridge) Gateway(ctx context.Context, c wire.NewTAKClient) (wire.TAKClient, error) {
	if b == nil {
		return wire.TAKClient{}, errOff
	}
	g, err := b.grant(ctx, asked(c))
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
	serial, _ := hex.DecodeString(g.cred.Serial) // as NewCredential has written it
	made := g.client()
	made.Gateway = true
	return made.Wire(), keep.Replace(b.gatewayPath(), append(append(g.user[:], serial...), g.cred.Secret[:]...))
}

func (b *Bridge) gatewayCredential() (atak.Credential, error) {
	raw, err := os.ReadFile(b.gatewayPath())
	if err != nil || len(raw) != 64 {
		return atak.Credential{}, atak.ErrNoGateway
	}
	return atak.Credential{User: atak.PersonID(identity.UserID(raw[:16]).String()), Serial: hex.EncodeToString(raw[16:32]), Secret: [32]byte(raw[32:])}, nil
}
