package feed

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	pkcs12 "software.sslmate.com/src/go-pkcs12"
)

// Limits of the files from a server's admin.
const (
	maxHandoutFiles = 32 // key stores, preferences and packages
	maxHandoutFile  = 256 << 10
	maxPasswords    = 8

	usualPassword = "atakatak"
)

// A handout holds the contents of the files that a TAK server's admin gives a client.
type handout struct {
	addresses []string
	passwords []string
	stores    [][]byte
	files     int

	cert  tls.Certificate // empty if the client has to enrol
	roots []*x509.Certificate
}

// readHandout reads connection packages, trust stores and client certificates, in any order.
func readHandout(files [][]byte, password string) (*handout, error) {
	h := &handout{passwords: []string{cmp.Or(password, usualPassword)}}
	for _, b := range files {
		if err := h.unpack(b); err != nil {
			return nil, err
		}
	}
	for _, b := range h.stores {
		if err := h.open(b); err != nil {
			return nil, err
		}
	}
	if len(h.roots) == 0 {
		return nil, errors.New("the files hold no trust store; ask the server's admin for a connection package, or for truststore-root.p12")
	}
	return h, nil
}

// unpack adds a key store, or the files of a package. Some packages hold another package.
func (h *handout) unpack(b []byte) error {
	z, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		h.stores = append(h.stores, b)
		return h.count(b)
	}
	for _, f := range z.File {
		ext := strings.ToLower(path.Ext(f.Name))
		if !slices.Contains([]string{".p12", ".pfx", ".pem", ".pref", ".zip"}, ext) || strings.HasPrefix(f.Name, "__MACOSX/") {
			continue
		}
		content, err := readEntry(f)
		if err != nil {
			return errors.New("the connection package is damaged; download it again")
		}
		err = h.count(content)
		if err == nil && ext == ".pref" {
			h.readPreferences(content)
		} else if err == nil {
			err = h.unpack(content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *handout) count(b []byte) error {
	h.files++
	if h.files > maxHandoutFiles || len(b) > maxHandoutFile {
		return errors.New("the files are too many or too large; give only the trust store and the client certificate")
	}
	return nil
}

func readEntry(f *zip.File) ([]byte, error) {
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxHandoutFile+1))
}

// readPreferences takes the servers' addresses and the key stores' passwords from ATAK's preferences.
func (h *handout) readPreferences(b []byte) {
	var prefs struct {
		Entries []struct {
			Key   string `xml:"key,attr"`
			Value string `xml:",chardata"`
		} `xml:"preference>entry"`
	}
	d := xml.NewDecoder(bytes.NewReader(b))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // many declare ASCII
	_ = d.Decode(&prefs)                                                               // the user is asked for whatever is missing
	for _, e := range prefs.Entries {
		address, isTLS := strings.CutSuffix(strings.TrimSpace(e.Value), ":ssl")
		switch key := strings.TrimRight(e.Key, "0123456789"); {
		case key == "connectString" && isTLS && !slices.Contains(h.addresses, address):
			h.addresses = append(h.addresses, address)
		case (key == "caPassword" || key == "clientPassword") && len(h.passwords) < maxPasswords:
			h.passwords = append(h.passwords, e.Value)
		}
	}
}

// open reads one key store, with each known password.
func (h *handout) open(b []byte) error {
	for _, password := range append(h.passwords, usualPassword) {
		if cert, err := keyPair(b, password); err == nil {
			if h.cert.PrivateKey != nil && !bytes.Equal(h.cert.Certificate[0], cert.Certificate[0]) {
				return errors.New("the files hold several client certificates; give the trust store and one of them")
			}
			h.cert = cert
			return nil
		}
		roots, err := trustedCertificates(b, password)
		if err == nil {
			h.roots = append(h.roots, roots...)
			return nil
		}
		if !errors.Is(err, pkcs12.ErrIncorrectPassword) {
			return errors.New("a file is neither a connection package, a trust store nor a certificate with its key")
		}
	}
	return errors.New("the password of a .p12 file is wrong; ask the server's admin for it")
}
