package capture

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/storagekey"
	"outrider/node/page"
	"outrider/store/keep"
)

// storedPage is what lets phones find and trust a locked node. It holds no key of a CA.
type storedPage struct {
	Name  string   `cbor:"1,keyasint"` // for mDNS
	Key   []byte   `cbor:"2,keyasint"` // PKCS #8, of all certificates
	Certs [][]byte `cbor:"3,keyasint"`
}

// renewAfter is the age at which stored certificates are replaced. They last a year.
const renewAfter = 7 * 24 * time.Hour

// SavePage stores certificates for the locked page of dir, unless the stored ones will do.
func SavePage(dir string, p *page.Page) error {
	certs, name, err := p.Certificates()
	if err != nil {
		return err
	}
	old, _, _ := LoadPage(dir) // damaged ones are replaced
	lacking := func(fresh tls.Certificate) bool {
		return !slices.ContainsFunc(old, func(c tls.Certificate) bool { return servesFor(c, fresh) })
	}
	if !slices.ContainsFunc(certs, lacking) {
		return nil
	}
	stored := storedPage{Name: name}
	for _, c := range certs {
		stored.Certs = append(stored.Certs, c.Leaf.Raw)
	}
	stored.Key, err = x509.MarshalPKCS8PrivateKey(certs[0].PrivateKey)
	if err != nil {
		return err
	}
	raw, err := identity.Marshal(stored)
	if err != nil {
		return err
	}
	return keep.Replace(storagekey.PageFile(dir), raw)
}

// SavePageOf is SavePage for a node that does not run.
func SavePageOf(h *home.Home, c config.Config) error {
	return SavePage(h.Place(), page.New(page.Deps{Folder: h.Place(), Shelf: h.Shelf(), Key: h.Key(), Network: h.PageSecret, Settings: c, Now: time.Now}))
}

// servesFor reports whether old is recent, and valid wherever fresh is.
func servesFor(old, fresh tls.Certificate) bool {
	a, b := old.Leaf, fresh.Leaf
	missing := func(ip net.IP) bool { return !slices.ContainsFunc(a.IPAddresses, ip.Equal) }
	return b.NotAfter.Sub(a.NotAfter).Abs() < renewAfter && slices.Equal(a.AuthorityKeyId, b.AuthorityKeyId) &&
		slices.Equal(a.DNSNames, b.DNSNames) && !slices.ContainsFunc(b.IPAddresses, missing)
}

// LoadPage returns what SavePage has stored.
func LoadPage(dir string) (certs []tls.Certificate, mdnsName string, err error) {
	raw, err := os.ReadFile(storagekey.PageFile(dir))
	if err != nil {
		return nil, "", err
	}
	return parsePage(raw)
}

func parsePage(raw []byte) (certs []tls.Certificate, mdnsName string, err error) {
	var stored storedPage
	if err := identity.UnmarshalOpen(raw, &stored); err != nil {
		return nil, "", err
	}
	key, err := x509.ParsePKCS8PrivateKey(stored.Key)
	if err != nil {
		return nil, "", err
	}
	for _, der := range stored.Certs {
		leaf, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, "", err
		}
		certs = append(certs, tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf})
	}
	if len(certs) == 0 {
		return nil, "", errors.New("no certificate is stored")
	}
	return certs, stored.Name, nil
}
