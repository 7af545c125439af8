package feed

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"hash"
	"slices"
	"unicode/utf16"

	pkcs12 "software.sslmate.com/src/go-pkcs12"
)

// trustedCertificates reads a trust store: PEM, or PKCS#12 from Java's keytool or from OpenSSL.
func trustedCertificates(b []byte, password string) (list []*x509.Certificate, err error) {
	var blocks []*pem.Block
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	if blocks == nil {
		list, err = pkcs12.DecodeTrustStore(b, password)
		if err == nil || errors.Is(err, pkcs12.ErrIncorrectPassword) {
			return list, err
		}
		blocks, err = opensslTrustStore(b, password)
	}
	for _, block := range blocks {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			list = append(list, c)
		}
	}
	if err == nil && len(list) == 0 {
		err = errNoStore
	}
	return list, err
}

var errNoStore = errors.New("it is no trust store in PEM or PKCS#12 format")

// A pfx is the outer structure of a PKCS#12 file (RFC 7292, section 4).
type pfx struct {
	Version  int
	AuthSafe dataContent
	MAC      struct {
		Digest struct {
			Algorithm pkix.AlgorithmIdentifier
			Value     []byte
		}
		Salt       []byte
		Iterations int `asn1:"optional,default:1"`
	}
}

type dataContent struct {
	Type asn1.ObjectIdentifier
	Data []byte `asn1:"tag:0,explicit"`
}

const maxMACIterations = 1 << 20

var macHashes = map[string]func() hash.Hash{"1.3.14.3.2.26": sha1.New, "2.16.840.1.101.3.4.2.1": sha256.New, "2.16.840.1.101.3.4.2.3": sha512.New}

// opensslTrustStore reads the output of "openssl pkcs12 -export -nokeys", which TAK Server hands
// out. Its certificates lack Java's trust attribute. The library returns such certificates only
// from a file with two parts, so an empty part is added once the MAC has been verified.
func opensslTrustStore(b []byte, password string) ([]*pem.Block, error) {
	var file pfx
	var parts []asn1.RawValue
	_, outer := asn1.Unmarshal(b, &file)
	_, inner := asn1.Unmarshal(file.AuthSafe.Data, &parts)
	newHash := macHashes[file.MAC.Digest.Algorithm.Algorithm.String()]
	if outer != nil || inner != nil || len(parts) != 1 || newHash == nil || file.MAC.Iterations > maxMACIterations {
		return nil, errNoStore
	}
	if !hmac.Equal(file.mac(newHash, password), file.MAC.Digest.Value) {
		return nil, pkcs12.ErrIncorrectPassword
	}
	emptySequence := []byte{0x30, 0}
	file.AuthSafe.Data, inner = asn1.Marshal([]any{parts[0], dataContent{file.AuthSafe.Type, emptySequence}})
	file.MAC.Digest.Value = file.mac(newHash, password)
	b, outer = asn1.Marshal(file)
	if outer != nil || inner != nil {
		return nil, errNoStore
	}
	//lint:ignore SA1019 it is deprecated for its encoding of keys, and only certificates are used
	return pkcs12.ToPEM(b, password)
}

// mac computes the file's MAC. Its key is the first block of RFC 7292, appendix B.2.
func (p *pfx) mac(newHash func() hash.Hash, password string) []byte {
	const purposeMAC = 3
	h := newHash()
	size := h.BlockSize()
	fill := func(b []byte) []byte { return bytes.Repeat(b, size)[:(len(b)+size-1)/size*size] }
	var secret []byte
	for _, unit := range utf16.Encode([]rune(password + "\x00")) {
		secret = binary.BigEndian.AppendUint16(secret, unit)
	}
	key := slices.Concat(fill([]byte{purposeMAC}), fill(p.MAC.Salt), fill(secret))
	for range max(1, p.MAC.Iterations) {
		h.Reset()
		h.Write(key)
		key = h.Sum(nil)
	}
	m := hmac.New(newHash, key)
	m.Write(p.AuthSafe.Data)
	return m.Sum(nil)
}
