package pki

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"io"
	"path"
	"slices"
	"testing"

	pkcs12 "software.sslmate.com/src/go-pkcs12"
)

// A phone models how ATAK 5.5 imports key stores (ImportCertResolver.finalizeImport). The
// defaults are imported before the connection's own, and each import deletes its file. Enrolment
// and tile requests use only what is stored for their connection.
type phone struct {
	files       map[string][]byte
	connections []string
	stores      map[slot][]byte
}

// A slot is where a key store is kept. The default slot has no connection.
type slot struct{ connection, kind string }

func (p *phone) importPackage(pkg []byte) {
	settings := map[string]string{}
	for _, f := range must(zip.NewReader(bytes.NewReader(pkg), int64(len(pkg)))).File {
		data := must(io.ReadAll(must(f.Open())))
		switch path.Ext(f.Name) {
		case ".p12":
			p.files["cert/"+path.Base(f.Name)] = data
		case ".pref":
			var prefs prefsXML
			must(0, xml.Unmarshal(data, &prefs))
			for _, group := range prefs.Groups {
				for _, e := range group.Entries {
					settings[group.Name+"/"+e.Key] = e.Value
				}
			}
		}
	}
	connection := settings["cot_streams/connectString0"]
	if connection == "" {
		return
	}
	defaultsGoTo := ""
	if len(p.connections) > 0 {
		defaultsGoTo = connection
	}
	p.connections = append(p.connections, connection)
	for _, kind := range []string{"caLocation", "certificateLocation"} {
		p.importStore(slot{defaultsGoTo, kind}, settings[appPreferences+"/"+kind])
		p.importStore(slot{connection, kind}, settings["cot_streams/"+kind+"0"])
	}
}

func (p *phone) importStore(to slot, location string) {
	if data, ok := p.files[location]; ok {
		p.stores[to] = data
		delete(p.files, location)
	}
}

func TestATAKKeepsEachNodesKeyStoresWithItsConnection(t *testing.T) {
	cas, hosts := []*CA{open(t), open(t)}, []string{"10.42.7.1", "10.42.8.1"}
	for _, withKey := range [][]bool{{true, true}, {true, false}, {false, true}, {false, false}} {
		p := phone{files: map[string][]byte{}, stores: map[slot][]byte{}}
		for i, ca := range cas {
			build := ca.TrustPackage
			if withKey[i] {
				build = ca.ConnectionPackage
			}
			p.importPackage(must(build(Enrolment{Credential: must(NewCredential("id-alpha")), Node: "n", Host: hosts[i], StreamPort: 8089})))
			p.importPackage(must(ca.ProfilePackage(Profile{Maps: []MapSource{{Name: "area"}}}, hosts[i], 8443)))
		}
		if want := []string{"10.42.7.1:8089:ssl", "10.42.8.1:8089:ssl"}; !slices.Equal(p.connections, want) || len(p.files) > 0 {
			t.Fatalf("%v: got connections %v and %d files left, want %v and none", withKey, p.connections, len(p.files), want)
		}
		for i, connection := range p.connections {
			anchors, err := pkcs12.DecodeTrustStore(p.stores[slot{connection, "caLocation"}], Password)
			if err != nil || len(anchors) != 1 || !anchors[0].Equal(cas[i].cert) {
				t.Errorf("%v: %s has %d CAs (%v), want only its node's", withKey, connection, len(anchors), err)
			}
			_, cert, _, err := pkcs12.DecodeChain(p.stores[slot{connection, "certificateLocation"}], Password)
			if got := err == nil && cert.CheckSignatureFrom(cas[i].cert) == nil; got != withKey[i] {
				t.Errorf("%v: %s has its node's client certificate = %t, want %t", withKey, connection, got, withKey[i])
			}
		}
	}
}
