package tak

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"outrider/atak"
	"outrider/mesh/identity"
)

func TestTheGatewaysSecretLiesSealedUnderTheNodesKey(t *testing.T) {
	dir, secret := t.TempDir(), bytes.Repeat([]byte("s"), 32)
	bridge := func(seed byte) *Bridge {
		return &Bridge{node: Deps{Folder: dir, Key: identity.PrivateKeyFromSeed([32]byte{seed})}}
	}
	b := bridge(1)
	if err := errors.Join(os.WriteFile(b.gatewayPath(), append(make([]byte, 32), secret...), 0o600), b.sealGateway(), b.sealGateway()); err != nil {
		t.Fatal(err)
	}
	if c, err := b.gatewayCredential(); err != nil || !bytes.Equal(c.Secret[:], secret) {
		t.Errorf("one that lay in the clear: %v", err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range files {
		if raw, _ := os.ReadFile(name); bytes.Contains(raw, secret) {
			t.Errorf("%s has the secret", name)
		}
	}
	if _, err := bridge(2).gatewayCredential(); !errors.Is(err, atak.ErrNoGateway) {
		t.Errorf("under another node's key: %v", err)
	}
}
