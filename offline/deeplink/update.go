package deeplink

import (
	"context"
	"crypto/rand"
	"fmt"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

const (
	// kindUpdate is the first element of an update's content.
	kindUpdate = 2
	// flagUpdate marks a frame (a link's binary content) that holds an update. It is set in the
	// header byte that identifies the key derivation function (kdf).
	flagUpdate = 0x80
	// kdfNetwork is the kdf id of a frame that is encrypted under the network secret and has no
	// password. Its kdf parameters are the low 24 bits of that secret's generation number.
	kdfNetwork = 3
)

// An Update is an exported policy. It includes the issuing admin's certificate, because the
// receiving node may not know that admin yet.
type Update struct {
	Config identity.SignedConfig
	Admin  identity.Certificate
}

type updateWire struct {
	_      struct{} `cbor:",toarray"`
	Kind   uint8
	Config []byte
	Admin  []byte
}

// IsUpdate reports whether a frame's header says that it holds an update. It needs no password,
// so the claim is unverified until the frame is decrypted.
func IsUpdate(frame []byte) bool {
	return checkFrame(frame) == nil && frame[len(magic)]&flagUpdate != 0
}

// NeedsPassword reports whether decrypting a frame needs a password.
func NeedsPassword(frame []byte) bool {
	return checkFrame(frame) != nil || frame[len(magic)]&^flagUpdate != kdfNetwork
}

// content encodes an update.
func (u Update) content() ([]byte, error) {
	c, err := identity.Marshal(updateWire{Kind: kindUpdate, Config: u.Config.Raw(), Admin: u.Admin.Raw()})
	if err != nil {
		return nil, fmt.Errorf("deeplink: new update: %w", err)
	}
	return c, nil
}

// SealUpdate signs an update and encrypts it under a password.
func SealUpdate(ctx context.Context, u Update, issuer identity.PrivateKey, password []byte, p kdf.Params) ([]byte, error) {
	content, err := u.content()
	if err != nil {
		return nil, err
	}
	return sealFrame(ctx, content, issuer, password, p, flagUpdate)
}

// SealUpdateTo signs an update and encrypts it for the nodes that have the network secret s.
func SealUpdateTo(u Update, issuer identity.PrivateKey, s identity.NetworkSecret) ([]byte, error) {
	content, err := u.content()
	if err != nil {
		return nil, err
	}
	if len(content)+overhead > MaxFrame {
		return nil, fmt.Errorf("deeplink: seal: %d bytes of content: %w", len(content), ErrTooLarge)
	}
	var salt [16]byte
	if _, err := rand.Read(salt[:]); err != nil {
		return nil, fmt.Errorf("deeplink: seal: %w", err)
	}
	g := s.Generation
	params := [4]byte{flagUpdate | kdfNetwork, byte(g >> 16), byte(g >> 8), byte(g)}
	return assemble(params, salt, s.LinkKey(salt), content, issuer), nil
}

// OpenUpdate decrypts a frame, and checks that it was signed by the admin whom it names. It
// decrypts with the password if the frame needs one, and otherwise with one of the network
// secrets. The caller must check that this admin belongs to the network (Chain) and signed the
// policy for that network (Config.Verify).
//
// Every error wraps one of ErrDamaged, ErrVersion, ErrTooLarge, ErrPassword, ErrSecret,
// ErrIsJoin, ErrIssuer, kdf.ErrParams, kdf.ErrBusy or the context's error.
func OpenUpdate(ctx context.Context, frame, password []byte, secrets []identity.NetworkSecret) (Update, error) {
	if err := checkFrame(frame); err != nil {
		return Update{}, fmt.Errorf("deeplink: open: %w", err)
	}
	if !IsUpdate(frame) {
		return Update{}, fmt.Errorf("deeplink: open: %w", ErrIsJoin)
	}
	f, err := openEither(ctx, frame, password, secrets)
	if err != nil {
		return Update{}, err
	}
	return parseUpdate(f)
}

// openEither decrypts a frame with the password or with the matching network secret, whichever
// the frame needs.
func openEither(ctx context.Context, frame, password []byte, secrets []identity.NetworkSecret) (Frame, error) {
	if NeedsPassword(frame) {
		return Open(ctx, frame, password)
	}
	p := frame[len(magic)+1:]
	low := uint32(p[0])<<16 | uint32(p[1])<<8 | uint32(p[2])
	for _, s := range secrets {
		if s.Generation&0xffffff != low {
			continue
		}
		if f, err := openWith(s.LinkKey([16]byte(frame[len(magic)+4:])), frame, ErrSecret); err == nil {
			return f, nil
		}
	}
	return Frame{}, fmt.Errorf("deeplink: open: %w", ErrSecret)
}

func parseUpdate(f Frame) (u Update, err error) {
	var w updateWire
	if err := identity.Unmarshal(f.content, &w); err != nil {
		return u, fmt.Errorf("deeplink: read update: %v: %w", err, ErrDamaged)
	}
	if w.Kind != kindUpdate {
		return u, fmt.Errorf("deeplink: read update: content of another kind than an update: %w", ErrVersion)
	}
	if u.Admin, err = identity.ParseCertificate(w.Admin); err == nil {
		u.Config, err = identity.ParseConfig(w.Config)
	}
	if err != nil {
		return Update{}, fmt.Errorf("deeplink: read update: %v: %w", err, ErrDamaged)
	}
	if _, err := f.Verify(u.Admin.Key); err != nil {
		return Update{}, err
	}
	if u.Config.Issuer != u.Admin.Key.ID() {
		return Update{}, fmt.Errorf("deeplink: read update: the policy and the link have different issuers: %w", ErrIssuer)
	}
	return u, nil
}

// Chain returns the issuer's chain, to be verified against the root record.
func (u Update) Chain() identity.Chain { return identity.Chain{u.Admin} }
