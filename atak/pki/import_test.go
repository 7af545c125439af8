package pki

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	pkcs12 "software.sslmate.com/src/go-pkcs12"
)

// A phone models how ATAK 4.6 and 5.5 import packages (PreferenceControl.loadSettings and
// ImportCertResolver.finalizeImport):
//
//   - Files lose their folders, and replace earlier ones of the same name.
//   - The indexes in cot_streams count within one file. A connection replaces one with the same address.
//   - The default key stores are imported first: into the default slot on a phone without
//     connections, and otherwise for the first new connection. Each import deletes its file.
//   - Key stores are kept by host and port, and their passwords by host.
//   - Enrolment and tile requests use only what is stored for their connection.
type phone struct {
	files       map[string][]byte
	settings    map[string]string
	connections map[string]string // descriptions by connect string
	stores      map[slot][]byte
	passwords   map[slot]string
}

// A slot is where a key store or its password is kept. The default slot has no connection.
type slot struct{ connection, kind string }

const trustStoreKey, clientStoreKey = "caLocation", "certificateLocation"

func newPhone() *phone {
	return &phone{map[string][]byte{}, map[string]string{}, map[string]string{}, map[slot][]byte{}, map[slot]string{}}
}

func (p *phone) importPackage(pkg []byte) {
	streams := map[string]string{}
	for _, f := range must(zip.NewReader(bytes.NewReader(pkg), int64(len(pkg)))).File {
		data := must(io.ReadAll(must(f.Open())))
		switch {
		case path.Ext(f.Name) == ".p12":
			p.files["cert/"+path.Base(f.Name)] = data
		case bytes.Contains(data, []byte("<customMapSource")):
			p.files["imagery/"+path.Base(f.Name)] = data
		case path.Ext(f.Name) == ".pref":
			var prefs prefsXML
			must(0, xml.Unmarshal(data, &prefs))
			for _, group := range prefs.Groups {
				for _, e := range group.Entries {
					map[string]map[string]string{"cot_streams": streams, appPreferences: p.settings}[group.Name][e.Key] = e.Value
				}
			}
		}
	}
	count, _ := strconv.Atoi(streams["count"])
	switch {
	case count == 0:
	case len(p.connections) == 0:
		p.importStores("", p.settings, "")
	default:
		p.importStores(streams["connectString0"], p.settings, "")
	}
	for i := range count {
		index := strconv.Itoa(i)
		p.connections[streams["connectString"+index]] = streams["description"+index]
		p.importStores(streams["connectString"+index], streams, index)
	}
}

func (p *phone) importStores(connection string, settings map[string]string, index string) {
	for kind, password := range map[string]string{trustStoreKey: "caPassword", clientStoreKey: "clientPassword"} {
		if data, ok := p.files[settings[kind+index]]; ok {
			p.stores[slot{connection, kind}] = data
			p.passwords[slot{hostOf(connection), kind}] = settings[password+index]
			delete(p.files, settings[kind+index])
			delete(settings, kind+index)
		}
	}
}

func hostOf(connection string) string { return strings.Split(connection, ":")[0] }

func (p *phone) store(connection, kind string) ([]byte, string) {
	return p.stores[slot{connection, kind}], p.passwords[slot{hostOf(connection), kind}]
}

// A servingNode is a node that a phone gets packages from.
type servingNode struct {
	ca     *CA
	host   string
	serial string // of the newest client certificate; empty while the phone has to enrol
}

func (n *servingNode) connection() string { return n.host + ":8089:ssl" }

// setUp gives a phone a connection package or a trust package, and then the profile.
func (n *servingNode) setUp(p *phone, withKey bool) {
	ca := must(n.ca.constrainedFor(n.host, []string{n.host}, interfaces(n.host)))
	e := Enrolment{Credential: must(NewCredential("id-alpha")), Node: n.ca.ID(), Host: n.host, StreamPort: 8089}
	build := ca.TrustPackage
	if withKey {
		build, n.serial = ca.ConnectionPackage, e.Credential.Serial
	}
	p.importPackage(must(build(e)))
	p.importPackage(must(ca.ProfilePackage(Profile{Maps: []MapSource{{Name: "area"}}}, n.host, 8443)))
}

// check returns an error unless the phone has all that it needs for this node.
func (n *servingNode) check(p *phone) error {
	anchors, err := pkcs12.DecodeTrustStore(p.store(n.connection(), trustStoreKey))
	if err != nil || len(anchors) != 1 {
		return fmt.Errorf("got %d CAs (%v), want 1", len(anchors), err)
	}
	if err := verify(must(n.ca.ServerCertificate([]string{n.host})).Leaf, anchors[0], n.host); err != nil {
		return err
	}
	var got Credential
	if _, cert, _, err := pkcs12.DecodeChain(p.store(n.connection(), clientStoreKey)); err == nil {
		got = must(CredentialOf(cert))
	}
	if got.Serial != n.serial {
		return fmt.Errorf("got client certificate %q, want %q", got.Serial, n.serial)
	}
	if got, want := p.connections[n.connection()], "Outrider "+n.ca.ID(); got != want {
		return fmt.Errorf("got description %q, want %q", got, want)
	}
	if got := p.settings["prefs_enable_channels_host-"+n.host]; got != "true" {
		return fmt.Errorf("got channels = %q, want true", got)
	}
	for _, data := range p.files {
		if bytes.Contains(data, []byte("https://"+n.host+":8443/")) {
			return nil
		}
	}
	return errors.New("got no map source, want the node's")
}

// Every sequence of three packages from two or three nodes, each with or without a client certificate.
func TestATAKKeepsEachNodesKeyStoresWithItsConnection(t *testing.T) {
	cas := []*CA{open(t), open(t), open(t)}
	for _, order := range [][]int{{0, 1, 2}, {0, 1, 0}, {0, 1, 1}, {0, 0, 1}} {
		for keys := range 1 << len(order) {
			p, nodes := newPhone(), map[int]*servingNode{}
			for step, i := range order {
				nodes[i] = cmp.Or(nodes[i], &servingNode{ca: cas[i], host: fmt.Sprintf("10.42.%d.1", i+7)})
				nodes[i].setUp(p, keys>>step&1 == 1)
			}
			for i, n := range nodes {
				if err := n.check(p); err != nil {
					t.Errorf("order %v, keys %03b, node %d: %v", order, keys, i, err)
				}
			}
			if len(p.files) != len(nodes) {
				t.Errorf("order %v, keys %03b: got files %q, want only a map source for each node", order, keys, slices.Sorted(maps.Keys(p.files)))
			}
		}
	}
}

func TestPackageLeavesAnotherServersDefaultStores(t *testing.T) {
	p := newPhone()
	p.connections["tak.example:8089:ssl"] = "Headquarters"
	for _, kind := range []string{trustStoreKey, clientStoreKey} {
		p.stores[slot{"", kind}], p.passwords[slot{"", kind}] = []byte("theirs"), "theirs"
	}
	n := servingNode{ca: open(t), host: hotspot}
	n.setUp(p, true)
	if err := n.check(p); err != nil {
		t.Error(err)
	}
	for _, kind := range []string{trustStoreKey, clientStoreKey} {
		if store, password := p.store("", kind); string(store) != "theirs" || password != "theirs" {
			t.Errorf("default %s: got %d bytes with password %q, want it unchanged", kind, len(store), password)
		}
	}
}

// This is why each hotspot has an address of its own.
func TestSecondNodeAtOneAddressReplacesTheFirst(t *testing.T) {
	p := newPhone()
	first, second := servingNode{ca: open(t), host: hotspot}, servingNode{ca: open(t), host: hotspot}
	first.setUp(p, true)
	second.setUp(p, true)
	if old, current := first.check(p), second.check(p); old == nil || current != nil {
		t.Errorf("got errors %v and %v, want one only for the first node", old, current)
	}
}
