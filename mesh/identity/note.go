package identity

import (
	"fmt"
	"time"
)

// A note is a small signed extension of a control object (a signed record that the mesh gives
// to every node). Version 0.1.0-dev.e654c43 refuses control objects with extra fields. It does
// forward up to three certificates with each, and reads only those in the signer's chain.
//
// A note is therefore encoded as a certificate, with 16 bytes of data as the subject and 32 as
// the key. It cannot be mistaken for a real certificate, because it is signed in a different
// domain.

func signNote(network NetworkID, by PrivateKey, d Domain, subject [SubjectSize]byte, key PublicKey) (Certificate, error) {
	c := Certificate{
		Class: ClassFederation, Subject: subject[:], Key: key, Issuer: by.Public().ID(),
		NotBefore: time.Unix(0, 0), NotAfter: time.Unix(60, 0), // unused: a note is valid as long as its object
	}
	body, err := c.body()
	if err != nil {
		return c, fmt.Errorf("identity: sign note: %w", err)
	}
	sig := by.Sign(d, certMessage(network, body))
	return ParseCertificate(append(body, sig[:]...))
}

func (c Certificate) verifyNote(network NetworkID, by PublicKey, d Domain) bool {
	split := len(c.raw) - SignatureSize
	return c.Class == ClassFederation && split > 0 && by.Verify(d, certMessage(network, c.raw[:split]), c.raw[split:])
}

// SignSpared signs a note that exempts a key from the revocation with the given body. The note
// is needed when that key has the same ID as the revoked key.
func SignSpared(network NetworkID, admin PrivateKey, body []byte, key PublicKey) (Certificate, error) {
	return signNote(network, admin, DomainSpared, sparedBy(body), key)
}

// ReadSpared returns the key that a revocation exempts. It returns false unless c is the
// admin's note for the revocation with this body.
func ReadSpared(network NetworkID, admin PublicKey, body []byte, c Certificate) (key PublicKey, ok bool) {
	if !c.verifyNote(network, admin, DomainSpared) || [SubjectSize]byte(c.Subject) != sparedBy(body) {
		return key, false
	}
	return c.Key, true
}

func sparedBy(body []byte) [SubjectSize]byte {
	h := Hash(LabelSparedBy, body)
	return [SubjectSize]byte(h[:])
}
