package store

import (
	"outrider/store/vault"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Deprecated: use package vault.
type (
	Session      = vault.Session // a set of changes to a Vault that are committed together
	Vault        = vault.Vault   // an encrypted store for small secrets, with secure deletion
	VaultOptions = vault.Options // options for opening a Vault
)

// Deprecated: use package vault.
var (
	ErrExists   = vault.ErrExists   // a vault already exists in the directory
	ErrLocked   = vault.ErrLocked   // the vault was used after Lock
	ErrWrongKey = vault.ErrWrongKey // the key does not open the vault, usually because of a wrong password
)

// MaxSecret is the length of the longest value in a Vault, in bytes.
//
// Deprecated: use [vault.MaxSecret].
const MaxSecret = vault.MaxSecret

// OpenVault opens the vault in dir, creating an empty one if there is none.
//
// Deprecated: use [vault.Open].
func OpenVault(dir string, kek [32]byte) (*Vault, error) { return vault.Open(dir, kek) }

// DestroyVault makes the vault in dir permanently unreadable, and removes its files.
//
// Deprecated: use [vault.Destroy].
func DestroyVault(dir string, o VaultOptions) error { return vault.Destroy(dir, o) }
