package atak

import (
	"archive/zip"
	"bytes"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestPackagesAreLaidOutForTheirClient(t *testing.T) {
	ca := cas[0]()
	cred, err := NewCredential("id-alpha")
	if err != nil {
		t.Fatal(err)
	}
	plain := strings.NewReplacer("outrider-"+cred.Serial[:8], "X", "outrider-"+ca.id(), "X")
	for _, c := range []struct {
		layout     Layout
		make       func(Enrolment) ([]byte, error)
		files      string
		has, lacks string // of the settings
	}{
		{"", ca.ConnectionPackage, "MANIFEST/manifest.xml certs/X-ca.p12 certs/X.p12 certs/X.pref", ">cert/X.p12<", "enrollFor"},
		{ForITAK, ca.ConnectionPackage, "X-ca.p12 X.p12 config.pref", ">X.p12<", "cert/"},
		{ForTool, ca.ConnectionPackage, "ca.pem client.key client.pem", "", "<"},
		{ForATAK, ca.TrustPackage, "MANIFEST/manifest.xml certs/X-ca.p12 certs/X.pref", "enrollForCertificateWithTrust0", "certificateLocation"},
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
