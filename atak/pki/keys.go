package pki

import (
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"sync"
)

// keyBits is the size of the RSA keys, which all versions of TAK clients accept.
const keyBits = 2048

// testBuild is set by the linker, for tests and the programs that they start:
//
//	-ldflags '-X outrider/atak/pki.testBuild=1'
//
// Such a process generates one key for each role, not one for each certificate.
var testBuild string

var newCAKey, newServerKey, newEphemeralKey, newClientKey = keySource(), keySource(), keySource(), keySource()

func keySource() func() (*rsa.PrivateKey, error) {
	if testBuild != "" {
		return sync.OnceValues(generateKey)
	}
	return generateKey
}

func generateKey() (*rsa.PrivateKey, error) {
	key, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil, fmt.Errorf("atak: generate key: %w", err)
	}
	return key, nil
}
