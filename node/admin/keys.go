package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/warden"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
	"outrider/store/keep"
)

// Keys gives access to the admin key in a data directory, where it is encrypted under the admin
// password. On the founder's node the same file holds the root key, until the recovery sheet is
// confirmed.
type Keys struct {
	Home *home.Home
	// Roster is used to refuse the key of a removed admin. It may be nil.
	Roster *roster.Roster
	// Opened is called each time the admin key is decrypted. It may be nil.
	Opened func(home.Signer)
	// Now dates invitations and certificates. If it is nil, the machine's clock does.
	Now func() time.Time

	clock           Clock            // of the running node; may be nil
	provisionalTime func() time.Time // Deps.DeviceTime; may be nil
}

func (k Keys) now() time.Time {
	if k.Now == nil {
		return time.Now()
	}
	return k.Now()
}

// Of returns the admin keys of a data directory.
func Of(h *home.Home) Keys { return Keys{Home: h} }

// The paths of the key files within the data directory.
var (
	keysFile  = filepath.Join("admin", "keys")
	aheadFile = filepath.Join("admin", "ahead")
)

// Files returns this package's files that the data directory stores in two copies.
func Files() home.Files { return home.Files{aheadFile: checkAhead} }

// keyFileContent is the plaintext of the key file.
type keyFileContent struct {
	RootSeed  [32]byte `cbor:"1,keyasint"` // zero if the root key is only on the recovery sheet
	AdminSeed [32]byte `cbor:"2,keyasint"`
	Admin     []byte   `cbor:"3,keyasint"` // certificate
}

func (s keyFileContent) hasRoot() bool { return s.RootSeed != [32]byte{} }

var keysAAD = []byte("outrider/v1/admin-keys\x00")

// CanCreate returns an error if this node already belongs to a network. Call it before
// prompting for a password.
func (k Keys) CanCreate() error {
	if m := k.Home.Network(); m != nil {
		return fmt.Errorf("admin: create network: %w (%s)", home.ErrHasNetwork, m.Name)
	}
	return nil
}

// CreateNetwork creates a network with this node as its first member. The root key and the
// admin key are encrypted under password.
func (k Keys) CreateNetwork(ctx context.Context, name string, preset identity.Preset, password []byte) (*identity.RootRecord, error) {
	defer k.Home.Act()()
	if err := k.CanCreate(); err != nil {
		return nil, err
	}
	if err := deeplink.CheckPassword(password, name); err != nil {
		return nil, fmt.Errorf("admin: create network: %w", err)
	}
	now := time.Now()
	root, rootKey, err := identity.CreateRoot(name, preset, now)
	if err != nil {
		return nil, fmt.Errorf("admin: create network: %w", err)
	}
	key, err := identity.NewPrivateKey()
	if err != nil {
		return nil, err
	}
	cert, err := rootKey.IssueAdmin(root.ID(), identity.Certificate{
		Key: key.Public(), Roles: identity.RoleAdmin, NotBefore: now.Add(-Backdate), NotAfter: now.Add(Lease),
	})
	if err != nil {
		return nil, err
	}
	m, err := firstMember(root, home.Signer{Key: key, Cert: cert}, k.Home.Key().Public(), now)
	if err != nil {
		return nil, err
	}
	s := keyFileContent{RootSeed: rootKey.Seed(), AdminSeed: key.Seed(), Admin: cert.Raw()}
	if err := k.save(ctx, password, s); err != nil {
		return nil, err
	}
	chain, err := identity.ParseChain(m.Chain)
	if err == nil {
		err = k.Home.Found(m, roster.Certificate(identity.Chain{cert}), roster.Certificate(chain))
	}
	if err == nil {
		_, err = k.signAhead(s, now)
	}
	return root, err
}

// firstMember issues the founding node's certificate and the first network secret.
func firstMember(root *identity.RootRecord, by home.Signer, node identity.PublicKey, now time.Time) (m home.Membership, err error) {
	self, err := identity.Issue(root.ID(), by.Key, identity.Certificate{
		Class: identity.ClassNode, Key: node, NotBefore: now.Add(-Backdate), NotAfter: now.Add(roster.NodeLease),
	})
	if err != nil {
		return m, err
	}
	secret, err := identity.NewNetworkSecret(1)
	if err != nil {
		return m, err
	}
	voucher, err := secret.Vouch(root.ID(), by.Key, 0, now)
	if err != nil {
		return m, err
	}
	return home.Membership{
		ID: root.ID(), Name: root.Name(), Root: root.Raw(), Chain: identity.Chain{self, by.Cert}.Marshal(),
		Secrets: []home.Secret{{Generation: secret.Generation, Secret: secret.Secret, Voucher: voucher.Raw(), Admin: by.Cert.Raw()}},
	}, nil
}

// save encrypts s under password and replaces the key file.
func (k Keys) save(ctx context.Context, password []byte, s keyFileContent) error {
	if err := warden.Typed(password); err != nil {
		return err
	}
	plain, err := identity.Marshal(s)
	if err != nil {
		return err
	}
	defer clear(plain)
	sealed, err := kdf.Lock(ctx, password, plain, keysAAD, home.KeyCost())
	if err != nil {
		return fmt.Errorf("admin: seal admin keys: %w", err)
	}
	if err := os.MkdirAll(k.Home.Place("admin"), 0o700); err != nil {
		return fmt.Errorf("admin: seal admin keys: %w", err)
	}
	warden.Resealed(ctx, sealed, plain)
	return keep.Supersede(k.Home.Place(keysFile), sealed, k.Home.Shelf())
}

// Open decrypts the admin key, and returns it with the certificate that is valid now.
func (k Keys) Open(ctx context.Context, password []byte) (home.Signer, error) {
	s, err := k.unseal(ctx, password)
	if err != nil {
		return home.Signer{}, fmt.Errorf("admin: open admin keys: %w", err)
	}
	cert, err := identity.ParseCertificate(s.Admin)
	if err != nil {
		return home.Signer{}, fmt.Errorf("admin: open admin keys: %w", err)
	}
	now := k.now()
	ahead, err := k.signAhead(s, now)
	if err != nil {
		return home.Signer{}, fmt.Errorf("admin: sign certificates ahead: %w", err)
	}
	if c := ahead.AdminNow(now); c.Key == cert.Key {
		cert = c
	}
	a := home.Signer{Key: identity.PrivateKeyFromSeed(s.AdminSeed), Cert: cert}
	if err := k.checkNotRemoved(a); err != nil {
		return home.Signer{}, err
	}
	if k.Opened != nil {
		k.Opened(a)
	}
	return a, nil
}

// unseal reads and decrypts the key file. Package warden checks the password and 2FA.
func (k Keys) unseal(ctx context.Context, password []byte) (s keyFileContent, err error) {
	path := k.Home.Place(keysFile)
	sealed, _, err := keep.Read(path, kdf.Check, k.Home.Shelf())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return s, apierr.ErrNotAdmin
	case errors.Is(err, keep.ErrDamaged):
		return s, fmt.Errorf("%w: restore %s from a backup", err, k.Home.Path(keysFile))
	case err != nil:
		return s, err
	}
	plain, err := warden.Of(k.Home).Unlock(ctx, password, sealed, keysAAD)
	if errors.Is(err, kdf.ErrPassword) {
		return s, apierr.ErrAdminPassword
	}
	if err != nil {
		return s, err
	}
	defer clear(plain)
	return s, identity.Unmarshal(plain, &s)
}

// signAhead uses the root key to sign the coming years' certificates for the admin key and the
// node's renewal key, unless those certificates exist. From then on the node renews members'
// certificates without the admin password.
func (k Keys) signAhead(s keyFileContent, now time.Time) (Ahead, error) {
	admin, node := identity.PrivateKeyFromSeed(s.AdminSeed).Public(), k.Home.Key().Public()
	a, err := k.Ahead()
	if !s.hasRoot() || err == nil && a.Lasts(admin, node, now) {
		// A damaged file is not fatal: the admin's first certificate is in the key file.
		return a, nil
	}
	root, err := identity.RootKeyFromSeed(s.RootSeed)
	if err != nil {
		return a, err
	}
	if a, err = SignAhead(k.Home.Network().ID, root, admin, node, now); err != nil {
		return a, err
	}
	raw, err := a.Encode()
	if err != nil {
		return a, err
	}
	return a, k.Home.Keep(aheadFile, raw)
}

// Ahead returns the stored pre-signed certificates. It returns none on a node where the admin
// password was never entered.
func (k Keys) Ahead() (a Ahead, err error) {
	raw, _, err := keep.Read(k.Home.Place(aheadFile), checkAhead, k.Home.Shelf())
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err != nil {
		return a, fmt.Errorf("admin: certificates signed ahead: %w", err)
	}
	return ParseAhead(raw)
}

func checkAhead(raw []byte) error {
	_, err := ParseAhead(raw)
	return err
}
