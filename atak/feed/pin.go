package feed

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/store/keep"
)

// Some TAK servers give their clients certificates without an extended key usage, which
// are valid for a server too. So a feed pins its server's key.

var errOtherKey = errors.New("the server's key is not the pinned one")

func pinOf(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// onlyForServers reports whether a certificate cannot have been issued to a client. Such a
// certificate may differ from a pin that was learnt, because an Outrider bridge may present a new
// key after a restart.
func onlyForServers(c *x509.Certificate) bool {
	return slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth})
}

// pinFile returns the path of the stored pin. It depends on the server's address, so a feed that is
// pointed elsewhere learns a new pin.
func (f *Feed) pinFile() string {
	sum := sha256.Sum256([]byte(f.Remote))
	return filepath.Join(cmp.Or(f.Pins, f.Dir), fmt.Sprintf("server-%x.pin", sum[:8]))
}

// pin returns the hash of the key that the server must have, or "" before the first connection.
func (f *Feed) pin() (string, error) {
	if f.Pin != "" {
		return f.Pin, nil
	}
	raw, err := os.ReadFile(f.pinFile())
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	pin := strings.TrimSpace(string(raw))
	if err == nil && !pinPattern().MatchString(pin) {
		err = fmt.Errorf("%s is corrupt; set pin= on the feed, or delete the file to trust the next server", f.pinFile())
	}
	return pin, err
}

func (f *Feed) keepPin(pin string) error {
	if err := keep.Replace(f.pinFile(), []byte(pin+"\n")); err != nil {
		return fmt.Errorf("save the server's key: %w", err)
	}
	f.Log.Info("atak: a feed has pinned its server's key", "feed", f.Name, "pin", pin)
	return nil
}
