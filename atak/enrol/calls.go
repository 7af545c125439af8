package enrol

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak/stream"
	"outrider/mesh/lazyregexp"
)

// profile sends a client that has just enrolled its settings. Any other client gets an empty response.
func (d *Door) profile(w http.ResponseWriter, r *http.Request) {
	if build := d.profileOf(passwordOf(r)); build != nil {
		if pkg, err := build(); err == nil {
			w.Header().Set("Content-Type", "application/zip")
			w.Header().Set("Cache-Control", "no-store")
			_, _ = w.Write(pkg) // on failure, the client gets it when it connects
			return
		}
	}
	w.WriteHeader(http.StatusNoContent) // iTAK gives up on any error here
}

// config returns the subject names for a certificate request. Clients look for exactly this
// namespace prefix, and some fail on an XML media type.
func (*Door) config(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain")
	fmt.Fprint(w, `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>`+
		`<ns2:certificateConfig xmlns="http://bbn.com/marti/xml/config" xmlns:ns2="com.bbn.marti.config"><nameEntries>`+
		`<nameEntry name="O" value="Outrider"/><nameEntry name="OU" value="Node"/></nameEntries></ns2:certificateConfig>`)
}

func (d *Door) refuse(w http.ResponseWriter, err error) {
	switch {
	case errors.Is(err, ErrVoid):
		d.Losses.Add(stream.Enrolment, stream.Password, 1)
		w.Header().Set("WWW-Authenticate", `Basic realm="Outrider"`)
		http.Error(w, ErrVoid.Error(), http.StatusUnauthorized)
	case errors.Is(err, errRequest):
		d.Losses.Add(stream.Enrolment, stream.Malformed, 1)
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		d.Losses.Add(stream.Enrolment, stream.Failed, 1)
		d.Log.Warn("atak: an enrolment failed", "err", err)
		http.Error(w, "enrolment failed on the node; see outrider logs there", http.StatusInternalServerError)
	}
}

// token serves client libraries that log in before they enrol. They need a token in the form of
// a JWT. The token's last part is the one-time password; the node ignores the other parts.
func (d *Door) token(w http.ResponseWriter, r *http.Request) {
	password := formPassword(r)
	now, code := time.Now(), base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":"enrolment","aud":"outrider","nbf":%d,"iat":%[1]d,"exp":%d}`, now.Unix(), now.Add(Life).Unix())
	writeJSON(w, map[string]string{"token_type": "bearer", "access_token": code([]byte(`{"alg":"HS256"}`)) + "." + code(claims) + "." + code([]byte(password))})
}

func formPassword(r *http.Request) string { return r.FormValue("password") }

// passwordOf returns the password of a request, from basic authentication or a token. The user name
// is ignored.
func passwordOf(r *http.Request) string {
	if _, password, ok := r.BasicAuth(); ok {
		return password[strings.LastIndexByte(password, ':')+1:] // a name may have colons
	}
	bearer := r.Header.Get("Authorization")
	password, _ := base64.RawURLEncoding.DecodeString(bearer[strings.LastIndexByte(bearer, '.')+1:])
	return string(password)
}

// signing returns a handler that signs a client's certificate request, and writes the
// certificate with the given function.
func signing(answer func(w http.ResponseWriter, r *http.Request, cert, ca *x509.Certificate) error) func(*Door, http.ResponseWriter, *http.Request) {
	return func(d *Door, w http.ResponseWriter, r *http.Request) {
		cert, err := d.signRequest(r)
		if err == nil {
			w.Header().Set("Cache-Control", "no-store")
			err = answer(w, r, cert, d.caOf(passwordOf(r)))
		}
		if err != nil {
			d.refuse(w, err)
		}
	}
}

func (d *Door) signRequest(r *http.Request) (*x509.Certificate, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, errRequest
	}
	req, err := parseRequest(body)
	if err != nil {
		return nil, err
	}
	return d.sign(passwordOf(r), req)
}

var errRequest = errors.New("the body must be a signed certificate request in base64, of at most 16 KiB, for an RSA key of 2048 to 8192 bits or an ECDSA key of at least 256")

// armour matches the PEM lines and white space that some clients put around a request.
var armour = lazyregexp.New(`-----[A-Z ]+-----|\s`)

func parseRequest(body []byte) (*x509.CertificateRequest, error) {
	der, err := base64.StdEncoding.DecodeString(string(armour().ReplaceAll(body, nil)))
	if err != nil {
		return nil, errRequest
	}
	req, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, errRequest
	}
	strong := false
	switch key := req.PublicKey.(type) {
	case *rsa.PublicKey:
		strong = key.N.BitLen() >= 2048 && key.N.BitLen() <= 8192
	case *ecdsa.PublicKey:
		strong = key.Params().BitSize >= 256
	}
	if !strong || req.CheckSignature() != nil {
		return nil, errRequest
	}
	return req, nil
}

// asText writes the certificates in base64, in JSON or, if the client accepts only XML, in XML.
func asText(w http.ResponseWriter, r *http.Request, cert, ca *x509.Certificate) error {
	code := base64.StdEncoding.EncodeToString
	if accept := r.Header.Get("Accept"); strings.Contains(accept, "application/xml") && !strings.Contains(accept, "application/json") {
		w.Header().Set("Content-Type", "application/xml")
		fmt.Fprintf(w, `<?xml version="1.0" encoding="UTF-8"?><enrollment><signedCert>%s</signedCert><ca>%s</ca></enrollment>`, code(cert.Raw), code(ca.Raw))
		return nil
	}
	writeJSON(w, map[string]string{"signedCert": code(cert.Raw), "ca0": code(ca.Raw)})
	return nil
}

// asKeyStore writes the certificates as a PKCS#12 store, which ATAK 4 expects.
func asKeyStore(w http.ResponseWriter, _ *http.Request, cert, ca *x509.Certificate) error {
	store, err := pkcs12.LegacyDES.EncodeTrustStoreEntries([]pkcs12.TrustStoreEntry{{Cert: cert, FriendlyName: "signedCert"}, {Cert: ca, FriendlyName: "ca0"}}, "atakatak")
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(store) // on failure, the client asks again
	return nil
}

func writeJSON(w http.ResponseWriter, v map[string]string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(v) // on failure, the client asks again
}
