package admin

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
)

func TestRootKeyLeavesWithTheSheet(t *testing.T) {
	h, _, _ := founded(t)
	keys, password := Of(h), []byte(adminPassword)
	words, err := keys.Sheet(t.Context(), password)
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, keys.ConfirmSheet(t.Context(), password, deeplink.SheetFrom([32]byte{1})), apierr.ErrWords, "not that of this network")
	wantError(t, keys.ConfirmSheet(t.Context(), []byte("another password"), words), apierr.ErrAdminPassword)
	if !RootHere(h.Dir()) {
		t.Fatal("the root key went without its sheet")
	}
	before, former := readFile(t, h.Place(keysFile)), filepath.Join(t.TempDir(), "former")
	if err := os.Link(h.Path(keysFile), former); err != nil { // what lies in the file's old blocks
		t.Fatal(err)
	}
	if err := keys.ConfirmSheet(t.Context(), password, words); err != nil || RootHere(h.Dir()) {
		t.Fatalf("the root key is still said to be here: %v", err)
	}
	if bytes.Equal(readFile(t, former), before) {
		t.Error("the former file was not overwritten")
	}
	_, err = keys.Sheet(t.Context(), password)
	wantError(t, err, ErrRootGone)

	// The file is kept twice: the copy must not have it either.
	if err := os.WriteFile(h.Place(keysFile), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := keys.unseal(t.Context(), password); err != nil || s.hasRoot() {
		t.Errorf("the copy has the root key, or does not open: %v", err)
	}
	if a, err := keys.Open(t.Context(), password); err != nil || RoleName(a.Cert) != "full" {
		t.Errorf("the admin's own key: %v", err)
	}
}
