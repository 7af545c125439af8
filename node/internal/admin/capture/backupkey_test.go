package capture

import (
	"encoding/base64"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/internal/base/nodekey"
)

func FuzzBackupKey(f *testing.F) {
	admin, other := identity.PrivateKeyFromSeed([32]byte{1}), identity.PrivateKeyFromSeed([32]byte{2})
	raw, err := nodekey.Encrypt(admin.Public().NodeID(), backupInfo, append(make([]byte, 32), "words"...))
	if err != nil {
		f.Fatal(err)
	}
	entry := base64.RawURLEncoding.EncodeToString(raw)
	if _, got, _ := openBackupKey(entry[1:]+"."+entry, admin); got != "words" {
		f.Errorf("with one damaged copy: got %q, want the passphrase", got)
	}
	f.Add(entry)
	f.Add("..?")
	f.Fuzz(func(t *testing.T, request string) {
		if _, got, ok := openBackupKey(request, other); ok {
			t.Errorf("another key got %q, want nothing", got)
		}
	})
}
