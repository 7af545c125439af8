package feed

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"

	"outrider/mesh/egress"
)

// enrol has the server certify a new key, as ATAK does with a trust store and a login.
func (f *Feed) enrol(ctx context.Context, s Setup, roots []*x509.Certificate) (cert tls.Certificate, err error) {
	if s.Login == "" {
		return cert, errors.New("the files hold no client certificate; add its .p12 file, or give a login at the server to enrol")
	}
	pin, err := f.pin()
	if err != nil {
		return cert, err
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return cert, err
	}
	dialer := &tls.Dialer{NetDialer: egress.Dialer(net.Dialer{Timeout: dialTime}), Config: f.enrolmentTLS(roots, pin)}
	e := enrolment{s, f.atPort(cmp.Or(s.EnrollPort, 8446)), &http.Transport{DialTLSContext: dialer.DialContext, DisableKeepAlives: true}}
	config, err := e.call(ctx, http.MethodGet, "config", "")
	if err != nil {
		return cert, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: subjectOf(config, s.Login)}, key)
	if err != nil {
		return cert, err
	}
	answer, err := e.call(ctx, http.MethodPost, "signClient/v2?clientUid=outrider-"+rand.Text(), base64.StdEncoding.EncodeToString(request))
	if err != nil {
		return cert, err
	}
	chain, err := chainOf(answer)
	return tls.Certificate{Certificate: chain, PrivateKey: key}, err
}

// publicRoots are the publicly trusted CAs. Nil means the system's.
var publicRoots *x509.CertPool

// enrolmentTLS accepts the server's own certificate, or a publicly trusted one, which many servers have on
// this port alone. Anybody can get a publicly trusted certificate, so that one must name the server.
// It is refused if the operator has given a pin. A pin that was only learnt is that of the event stream.
func (f *Feed) enrolmentTLS(roots []*x509.Certificate, pin string) *tls.Config {
	host, _, _ := net.SplitHostPort(f.Remote) // Parse has checked it
	conf := f.serverTLS(tls.Certificate{}, roots, pin)
	verifyOwn := conf.VerifyConnection
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		ownErr := verifyOwn(s)
		if ownErr == nil {
			return nil
		}
		leaf, intermediates := s.PeerCertificates[0], x509.NewCertPool()
		for _, c := range s.PeerCertificates[1:] {
			intermediates.AddCert(c)
		}
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: publicRoots, Intermediates: intermediates, CurrentTime: f.certificateTime()}); err != nil {
			return ownErr
		}
		if f.Pin != "" {
			return errors.New("this port has a publicly trusted certificate, not the pinned key; log in without --pin and compare the key that is printed, or use a connection package")
		}
		if err := leaf.VerifyHostname(host); err != nil {
			return fmt.Errorf("%w; give the server's host name as its address", err)
		}
		return nil
	}
	return conf
}

type enrolment struct {
	Setup
	address   string
	transport *http.Transport // follows no redirect
}

func (e enrolment) call(ctx context.Context, method, path, body string) ([]byte, error) {
	ctx, stop := context.WithTimeout(ctx, dialTime)
	defer stop()
	req, err := http.NewRequestWithContext(ctx, method, "https://"+e.address+"/Marti/api/tls/"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.SetBasicAuth(e.Login, e.LoginPassword)
	if body != "" {
		req.Header.Set("Accept", "application/json")
		req.Header.Set("Content-Type", "text/plain")
	}
	resp, err := e.transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("cannot enrol; check the server's enrolment port, or ask for a client certificate: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("the server refuses the enrolment with status %d; check the login and its password", resp.StatusCode)
	}
	return io.ReadAll(io.LimitReader(resp.Body, maxHandoutFile))
}

// subjectOf returns the subject that the server's configuration demands.
func subjectOf(config []byte, login string) pkix.Name {
	var parsed struct {
		Entries []struct {
			Name  string `xml:"name,attr"`
			Value string `xml:"value,attr"`
		} `xml:"nameEntries>nameEntry"`
	}
	_ = xml.Unmarshal(config, &parsed) // the server refuses a subject that lacks an entry
	name := pkix.Name{CommonName: login}
	fields := map[string]*[]string{"O": &name.Organization, "OU": &name.OrganizationalUnit, "C": &name.Country, "ST": &name.Province, "L": &name.Locality}
	for _, e := range parsed.Entries {
		if field := fields[e.Name]; field != nil {
			*field = append(*field, e.Value)
		}
	}
	return name
}

// chainOf returns the certificates in the server's answer, the client's first.
func chainOf(answer []byte) (chain [][]byte, err error) {
	const leaf = "signedCert"
	var fields map[string]string
	_ = json.Unmarshal(answer, &fields) // a missing certificate is reported below
	cas := slices.DeleteFunc(slices.Sorted(maps.Keys(fields)), func(name string) bool { return !strings.HasPrefix(name, "ca") })
	armour := strings.NewReplacer("-----BEGIN CERTIFICATE-----", "", "-----END CERTIFICATE-----", "")
	for _, name := range append([]string{leaf}, cas...) {
		der, err := base64.StdEncoding.DecodeString(armour.Replace(fields[name]))
		if err != nil || len(der) == 0 {
			return nil, errors.New("the server's answer to the enrolment holds no certificate; ask its admin for a connection package")
		}
		chain = append(chain, der)
	}
	return chain, nil
}
