package pki

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"encoding/xml"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"outrider/atak/datapkg"
)

// An Enrolment holds the parameters of a connection package.
type Enrolment struct {
	Credential Credential
	Callsign   string // the user's name, which the client is told to use
	Node       string // the connection's name in the client
	Host       string // where clients reach this node
	StreamPort uint16
	Layout     Layout
	Profile    *Profile // further settings, or nil; the profile's maps are not in the package, but are sent when the client connects
}

// A Layout is the format of a connection package, which depends on the client.
type Layout string

// The layouts. The empty Layout means ForATAK.
const (
	ForATAK Layout = "atak" // and WinTAK: a data package with its files in a folder
	ForITAK Layout = "itak" // a plain zip file with its files at the root
	ForTool Layout = "pem"  // a plain zip file with ca.pem, client.pem and client.key
)

// Check returns an error for an unknown layout.
func (l Layout) Check() error {
	if l != "" && l != ForATAK && l != ForITAK && l != ForTool {
		return errors.New("atak: a package's layout is atak, itak or pem")
	}
	return nil
}

// CheckHost returns an error if host cannot be given to clients as the server's address. Their
// settings have the form host:port:ssl, so it must be an IPv4 address or a host name (RFC 1123,
// section 2.1). The colons of an IPv6 address would be misread.
func CheckHost(host string) error {
	ip, err := netip.ParseAddr(host)
	switch {
	case err == nil && !ip.Is4():
		return fmt.Errorf("atak: %q is an IPv6 address, which a TAK client's settings (host:port:ssl) have no room for; name an IPv4 address or a host name", host)
	case err == nil && (ip.IsUnspecified() || ip.IsMulticast()):
		return fmt.Errorf("atak: %q is not an address that clients could reach; name an IPv4 address of this node or a host name", host)
	case err == nil || isHostName(host):
		return nil
	}
	return fmt.Errorf("atak: %q is not an IPv4 address or a host name; name one without the port, which is that of the node's atak.listen", host)
}

// isHostName accepts labels of letters, digits and inner hyphens. It rejects a numeric last label,
// which indicates a mistyped address.
func isHostName(s string) bool {
	labels := strings.Split(s, ".")
	for _, l := range labels {
		if len(l) < 1 || len(l) > 63 || l[0] == '-' || l[len(l)-1] == '-' || strings.ContainsFunc(l, notInName) {
			return false
		}
	}
	return len(s) <= 253 && strings.Trim(labels[len(labels)-1], "0123456789") != ""
}

func notInName(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-'
}

// The file names in a connection package are unique per node. Otherwise WinTAK would confuse the
// files of two servers.

// ConnectionPackage returns the data package that a client imports to connect: the CA, a client
// certificate with its key, and the settings. Anybody who has the package can connect as that user.
func (ca *CA) ConnectionPackage(e Enrolment) ([]byte, error) {
	if err := errors.Join(CheckHost(e.Host), e.Layout.Check()); err != nil {
		return nil, err
	}
	if e.Layout == ForTool {
		return ca.toolPackage(e.Credential)
	}
	trust, client, err := ca.KeyStores(e.Credential)
	if err != nil {
		return nil, err
	}
	name := "outrider-" + e.Credential.Serial[:8]
	pref, err := preferences(e, name+"-ca.p12", name+".p12")
	if err != nil {
		return nil, err
	}
	return e.pack("outrider-"+e.Credential.Serial, name, pref, datapkg.File{Path: name + "-ca.p12", Data: trust}, datapkg.File{Path: name + ".p12", Data: client})
}

// TrustPackage returns the package that a client imports before it enrols: the CA and the
// server's address. The package holds no secret, but must be delivered unaltered. An attacker
// who replaced it could pose as the server and receive the one-time password.
func (ca *CA) TrustPackage(e Enrolment) ([]byte, error) {
	if err := errors.Join(CheckHost(e.Host), e.Layout.Check()); err != nil {
		return nil, err
	}
	if e.Layout == ForTool {
		return plainZip(pemFile("ca.pem", "CERTIFICATE", ca.cert.Raw))
	}
	trust, err := ca.trustStore()
	if err != nil {
		return nil, fmt.Errorf("atak: make key store: %v", err)
	}
	name := "outrider-" + ca.ID()
	pref, err := preferences(e, name+"-ca.p12", "")
	if err != nil {
		return nil, err
	}
	return e.pack(name+"-trust", name, pref, datapkg.File{Path: name + "-ca.p12", Data: trust})
}

// defaultCopy starts the file name of a key store's copy for the client's default settings, which
// pytak reads. ATAK imports the defaults first and deletes their files, so the connection needs
// files of its own.
const defaultCopy = "default-"

// pack zips the settings and key stores in the client's layout.
func (e Enrolment) pack(uid, name string, pref []byte, stores ...datapkg.File) ([]byte, error) {
	if e.Layout == ForITAK {
		return plainZip(append(stores, datapkg.File{Path: "config.pref", Data: pref})...)
	}
	files := append([]datapkg.File{{Path: name + ".pref", Data: pref}}, stores...)
	for _, store := range stores {
		files = append(files, datapkg.File{Path: defaultCopy + store.Path, Data: store.Data})
	}
	for i := range files {
		files[i].Path = "certs/" + files[i].Path
	}
	var b bytes.Buffer
	err := datapkg.Make(&b, datapkg.Manifest{UID: uid, Name: "Outrider " + e.Node}, files, "onReceiveDelete", "true")
	return b.Bytes(), err
}

func (ca *CA) toolPackage(c Credential) ([]byte, error) {
	cert, key, err := ca.client(c)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("atak: make package: %v", err)
	}
	return plainZip(pemFile("ca.pem", "CERTIFICATE", ca.cert.Raw), pemFile("client.pem", "CERTIFICATE", cert.Raw), pemFile("client.key", "PRIVATE KEY", der))
}

func pemFile(name, kind string, der []byte) datapkg.File {
	return datapkg.File{Path: name, Data: pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})}
}

func plainZip(files ...datapkg.File) ([]byte, error) {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, f := range files {
		h := &zip.FileHeader{Name: f.Path, Method: zip.Deflate}
		h.SetMode(0o600)
		w, err := z.CreateHeader(h)
		if err == nil {
			_, err = w.Write(f.Data)
		}
		if err != nil {
			return nil, fmt.Errorf("atak: make package: %w", err)
		}
	}
	err := z.Close()
	return b.Bytes(), err
}

// The settings file of ATAK.
type prefsXML struct {
	XMLName xml.Name   `xml:"preferences"`
	Groups  []prefsSet `xml:"preference"`
}

type prefsSet struct {
	Version string      `xml:"version,attr"`
	Name    string      `xml:"name,attr"`
	Entries []prefEntry `xml:"entry"`
}

type prefEntry struct {
	Key   string `xml:"key,attr"`
	Class string `xml:"class,attr"`
	Value string `xml:",chardata"`
}

// preferences returns the settings file. If clientName is empty, the client is told to enrol for a
// certificate.
func preferences(e Enrolment, trustName, clientName string) ([]byte, error) {
	folder := "cert/" // where ATAK puts key stores that it imports
	defaults := folder + defaultCopy
	if e.Layout == ForITAK {
		folder, defaults = "", ""
	}
	stores := func(prefix, index string) []prefEntry {
		list := []prefEntry{textEntry("caLocation"+index, prefix+trustName), textEntry("caPassword"+index, Password)}
		if clientName != "" {
			list = append(list, textEntry("certificateLocation"+index, prefix+clientName), textEntry("clientPassword"+index, Password))
		}
		return list
	}
	streams := append([]prefEntry{
		{"count", "class java.lang.Integer", "1"}, textEntry("description0", "Outrider "+e.Node), trueEntry("enabled0"),
		textEntry("connectString0", e.Host+":"+strconv.Itoa(int(e.StreamPort))+":ssl"),
	}, stores(folder, "0")...)
	var profile Profile
	if e.Profile != nil {
		profile = *e.Profile
	}
	if clientName == "" {
		streams = append(streams, trueEntry("enrollForCertificateWithTrust0"), trueEntry("useAuth0"), textEntry("cacheCreds0", "Cache credentials"))
	} else {
		profile.Callsign = cmp.Or(profile.Callsign, e.Callsign)
	}
	return prefsFile(prefsSet{"1", "cot_streams", streams}, prefsSet{"1", appPreferences, append(stores(defaults, ""), profile.entries(e.Host)...)})
}

func prefsFile(groups ...prefsSet) ([]byte, error) {
	b, err := xml.Marshal(prefsXML{Groups: groups})
	if err != nil {
		return nil, fmt.Errorf("atak: write settings: %v", err)
	}
	return append([]byte("<?xml version='1.0' standalone='yes'?>\n"), b...), nil
}
