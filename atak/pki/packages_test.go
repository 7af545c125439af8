package pki

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"outrider/atak/datapkg"
)

func TestPackagesAreLaidOutForTheirClient(t *testing.T) {
	ca := open(t)
	cred, err := NewCredential("id-alpha")
	if err != nil {
		t.Fatal(err)
	}
	plain := strings.NewReplacer("outrider-"+cred.Serial[:8], "X", "outrider-"+ca.ID(), "X")
	for _, c := range []struct {
		layout     Layout
		make       func(Enrolment) ([]byte, error)
		files      string
		has, lacks string // of the settings
	}{
		{"", ca.ConnectionPackage, "MANIFEST/manifest.xml certs/X-ca.p12 certs/X.p12 certs/X.pref certs/default-X-ca.p12 certs/default-X.p12", ">cert/X.p12<", "enrollFor"},
		{ForITAK, ca.ConnectionPackage, "X-ca.p12 X.p12 config.pref", ">X.p12<", "cert/"},
		{ForTool, ca.ConnectionPackage, "ca.pem client.key client.pem", "", "<"},
		{ForATAK, ca.TrustPackage, "MANIFEST/manifest.xml certs/X-ca.p12 certs/X.pref certs/default-X-ca.p12", "enrollForCertificateWithTrust0", "certificateLocation"},
		{ForITAK, ca.TrustPackage, "X-ca.p12 config.pref", ">X-ca.p12<", "certificateLocation"},
		{ForTool, ca.TrustPackage, "ca.pem", "", "<"},
	} {
		e := Enrolment{Credential: cred, Callsign: "alpha", Node: "n", Host: "192.0.2.1", StreamPort: 8089, Layout: c.layout}
		b, err := c.make(e)
		if err != nil {
			t.Fatal(err)
		}
		z, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			t.Fatal(err)
		}
		names, settings := map[string]bool{}, ""
		for _, f := range z.File {
			names[plain.Replace(f.Name)] = true
			if r, err := f.Open(); err == nil && strings.HasSuffix(f.Name, ".pref") {
				text, _ := io.ReadAll(r)
				settings = plain.Replace(string(text))
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(names)), " "); got != c.files || !strings.Contains(settings, c.has) || strings.Contains(settings, c.lacks) {
			t.Errorf("%q has %s, and says %s", c.layout, got, settings)
		}
		e.Layout = "other"
		if _, err := c.make(e); err == nil {
			t.Error("a layout that is none")
		}
	}
}

// The connection package holds what a stock client needs, and nothing else.
func TestL03ConnectionPackage(t *testing.T) {
	ca := open(t)
	cred, err := NewCredential("id-alpha")
	if err != nil {
		t.Fatal(err)
	}
	b, err := ca.ConnectionPackage(Enrolment{Credential: cred, Callsign: "alpha <1>", Node: "eagle", Host: "192.0.2.1", StreamPort: 8089})
	if err != nil {
		t.Fatal(err)
	}
	m, err := datapkg.Check(bytes.NewReader(b), int64(len(b)))
	if err != nil || len(m.Entries) != 5 {
		t.Fatalf("%+v, %v", m, err)
	}
	pref, err := preferences(Enrolment{Credential: cred, Callsign: "alpha <1>", Node: "eagle", Host: "192.0.2.1", StreamPort: 8089}, "a-ca.p12", "a.p12")
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{">192.0.2.1:8089:ssl<", `key="locationCallsign" class="class java.lang.String">alpha &lt;1&gt;<`, ">cert/a-ca.p12<", ">cert/a.p12<"} {
		if !strings.Contains(string(pref), part) {
			t.Errorf("no %s in %s", part, pref)
		}
	}
	cert, _, err := ca.client(cred)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := CredentialOf(cert); err != nil || got != cred {
		t.Errorf("%v", err)
	}
	if strings.Contains(cert.Subject.String(), "alpha") {
		t.Error("the certificate names its user")
	}
	if _, err := CredentialOf(ca.cert); !errors.Is(err, ErrRefused) {
		t.Error("a certificate without a credential")
	}
}

// A client can be told of an IPv4 address or a host name. All else is refused in
// words before there is a package.
func TestL03HostsOfAPackage(t *testing.T) {
	cred, err := NewCredential("id-alpha")
	if err != nil {
		t.Fatal(err)
	}
	ca, long := open(t), strings.Repeat("a", 63)
	for _, host := range []string{"192.0.2.1", "127.0.0.1", "node-7", "node7.example.org", "7node.example", "A.b", long + ".x", strings.Repeat(long+".", 3) + strings.Repeat("b", 61)} {
		if err := CheckHost(host); err != nil {
			t.Errorf("%q: %v", host, err)
		}
	}
	for host, says := range map[string]string{
		"": "or a host name; name one", "bad host": "or a host name; name one", "bad host:99": "without the port", "192.0.2.1:8089": "without the port", "192.0.2": "not an IPv4 address",
		"192.0.2.256": "not an IPv4 address", "-a.example": "or a host name; name one", "a-.example": "or a host name; name one", "a..b": "or a host name; name one", "a.": "or a host name; name one",
		"a_b": "or a host name; name one", "nöde": "or a host name; name one", "a\nb": "or a host name; name one", long + "a": "or a host name; name one", strings.Repeat(long+".", 3) + strings.Repeat("b", 62): "or a host name; name one",
		"::1": "IPv6", "[::1]": "or a host name; name one", "fe80::1%eth0": "IPv6", "::ffff:192.0.2.1": "IPv6", "::": "IPv6", "0.0.0.0": "could reach", "239.2.3.1": "could reach",
	} {
		if err := CheckHost(host); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", host, err)
		}
		if b, err := ca.ConnectionPackage(Enrolment{Credential: cred, Callsign: "a", Node: "n", Host: host, StreamPort: 8089}); err == nil || b != nil {
			t.Errorf("a package for %q", host)
		}
	}
}

func open(t *testing.T) *CA {
	ca, err := OpenCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return ca
}
