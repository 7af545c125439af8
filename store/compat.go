package store

import (
	"outrider/store/vault"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Deprecated: use package vault.
type (
	Session      = vault.Session
	Vault        = vault.Vault
	VaultOptions = vault.Options
)

// Deprecated: use package vault.
var (
	ErrExists   = vault.ErrExists
	ErrLocked   = vault.ErrLocked
	ErrWrongKey = vault.ErrWrongKey
)

// Deprecated: use [vault.MaxSecret].
const MaxSecret = vault.MaxSecret

// Deprecated: use [vault.Open].
func OpenVault(dir string, kek [32]byte) (*Vault, error) { return vault.Open(dir, kek) }

// Deprecated: use [vault.Destroy].
func DestroyVault(dir string, o VaultOptions) error { return vault.Destroy(dir, o) }
