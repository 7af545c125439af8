package store_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"outrider/store"
)

func TestRelease1Vault(t *testing.T) {
	dir, key, id := filepath.Join(t.TempDir(), "vault"), [32]byte{1}, [16]byte{2}
	v, err := store.VaultOptions{}.Create(dir, key)
	must(t, err)
	must(t, v.Put(id, []byte("secret")))
	must(t, v.Commit())
	must(t, v.Close())
	_, err = store.OpenVault(dir, [32]byte{9})
	wantErr(t, err, store.ErrWrongKey)
	v, err = store.OpenVault(dir, key)
	must(t, err)
	if got, err := v.Get(id); err != nil || string(got) != "secret" {
		t.Errorf("%q, %v", got, err)
	}
	must(t, v.Close())

	// A second link shows what the anchor's blocks hold after its removal.
	blocks := dir + "-anchor"
	must(t, os.Link(filepath.Join(dir, "anchor"), blocks))
	for range 2 {
		must(t, store.DestroyVault(dir, store.VaultOptions{}))
	}
	if left, err := os.ReadFile(blocks); err != nil || len(left) == 0 || !bytes.Equal(left, make([]byte, len(left))) {
		t.Errorf("the anchor is not overwritten: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
