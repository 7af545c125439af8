package fleet

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/fleet/note"
	"outrider/store/keep"
)

const (
	// coreSection is the name that, in a list of settings to reset, removes the core access
	// that an admin has given.
	coreSection = "core"
	// corePrefix begins the paths of credential files that came in an order.
	corePrefix = "core/link-"
)

// coreSecrets is the plaintext of note.Core.Secrets. PEM is decoded to keep the QR code small.
type coreSecrets struct {
	_             struct{} `cbor:",toarray"`
	Pins          []string
	Seed          []byte
	Cert, Key, CA []pemBlock
}

type pemBlock struct {
	_    struct{} `cbor:",toarray"`
	Type string
	DER  []byte
}

func fromPEM(text []byte) (blocks []pemBlock) {
	for b, rest := pem.Decode(text); b != nil; b, rest = pem.Decode(rest) {
		blocks = append(blocks, pemBlock{Type: b.Type, DER: b.Bytes})
	}
	return blocks
}

func toPEM(blocks []pemBlock) (text []byte) {
	for _, b := range blocks {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: b.Type, Bytes: b.DER})...)
	}
	return text
}

// packCore checks the files that the core's operator has made for a node, and encrypts them to
// that node.
func packCore(node identity.NodeID, files map[string]string) (*note.Core, error) {
	all, err := config.Parse([]byte(files["core.toml"]))
	if err != nil || len(all.Core.Servers) == 0 {
		return nil, invalid("core.toml is missing or not valid: get it from the core's operator")
	}
	var missing []string
	read := func(name string) []byte {
		if name == "" {
			return nil
		}
		name = path.Base(name)
		if files[name] == "" {
			missing = append(missing, name)
		}
		return []byte(files[name])
	}
	c := all.Core
	seed := read(c.SeedFile)
	cert := read(c.CertFile)
	key := read(c.KeyFile)
	ca := read(c.CAFile)
	if missing != nil {
		return nil, invalid("add these files: %s", strings.Join(missing, ", "))
	}
	if _, err := tls.X509KeyPair(cert, key); cert != nil && err != nil || ca != nil && !x509.NewCertPool().AppendCertsFromPEM(ca) {
		return nil, invalid("the certificates are damaged or do not match the key: take all files from one node's directory")
	}
	raw, err := identity.Marshal(coreSecrets{Pins: c.Pins, Seed: seed, Cert: fromPEM(cert), Key: fromPEM(key), CA: fromPEM(ca)})
	if err == nil {
		raw, err = encryptTo(node, forCore, raw)
	}
	return &note.Core{Servers: c.Servers, Secrets: raw}, err
}

// unpackCore returns the settings and files of an order's core access. The file names include
// the order's number, so that a rollback finds the former credentials intact.
func unpackCore(node identity.PrivateKey, o note.Order) (c config.Core, files map[string][]byte, err error) {
	var s coreSecrets
	raw, err := decrypt(node, forCore, o.Core.Secrets)
	if err == nil {
		err = identity.Unmarshal(raw, &s)
	}
	if err != nil {
		return c, nil, fmt.Errorf("fleet: read the core's credentials: %w", err)
	}
	files = map[string][]byte{}
	file := func(suffix string, data []byte) (name string) {
		if len(data) > 0 {
			name = fmt.Sprint(corePrefix, o.Number, suffix)
			files[name] = data
		}
		return name
	}
	return config.Core{
		Servers: o.Core.Servers, Pins: s.Pins,
		SeedFile: file(".seed", s.Seed), CertFile: file(".crt", toPEM(s.Cert)), KeyFile: file(".key", toPEM(s.Key)), CAFile: file(".ca", toPEM(s.CA)),
	}, files, nil
}

// settingsOf returns all settings that an order changes, and writes the credential files that
// they name.
func (u *updater) settingsOf(o note.Order) (map[string]string, error) {
	set := map[string]string{}
	maps.Copy(set, o.Set)
	_, reset := set[coreSection]
	delete(set, coreSection)
	for _, key := range config.CoreAccess() {
		if _, direct := set[key]; direct { // setting it directly could name any file, and would not need a full admin
			return nil, fmt.Errorf("fleet: %s cannot be changed remotely", key)
		}
		if reset {
			set[key] = ""
		}
	}
	if o.Core == nil {
		return set, nil
	}
	core, files, err := unpackCore(u.env.Home.Key(), o)
	if err == nil {
		err = os.MkdirAll(u.env.Home.Place(path.Dir(corePrefix)), 0o700)
	}
	for name, data := range files {
		if err == nil {
			err = keep.Replace(u.env.Home.Place(name), data)
		}
	}
	for _, key := range config.CoreAccess() {
		set[key] = config.Config{Core: core}.Value(key)
	}
	return set, err
}

// removeUnusedCredentials deletes credential files that were replaced, removed or rolled back.
func (u *updater) removeUnusedCredentials(proven []config.Pushed) {
	found, _ := filepath.Glob(u.env.Home.Place(corePrefix + "*"))
	c := u.env.Settings.Core
	used := []string{c.SeedFile, c.CertFile, c.KeyFile, c.CAFile}
	for _, p := range proven {
		used = append(used, p.Value)
	}
	for _, file := range found {
		if !slices.ContainsFunc(used, func(value string) bool { return strings.Contains(value, filepath.Base(file)) }) {
			_ = os.Remove(file) // the next step tries again
		}
	}
}
