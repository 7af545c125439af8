package pageca

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"html/template"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"outrider/node/lang"
)

//go:embed install
var installFS embed.FS

var installPage = template.Must(template.ParseFS(installFS, "install/page.html"))

// style is the only style sheet of the hand-out page, which offers the CA certificate to
// devices. The sheet's hash is in the Content-Security-Policy.
var style = func() string {
	b, err := installFS.ReadFile("install/style.css")
	if err != nil {
		panic("pageca: " + err.Error()) // embedded at build time
	}
	return string(b)
}()

var handoutPolicy = func() string {
	sum := sha256.Sum256([]byte(style))
	return "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) +
		"'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
}()

// The paths at which the CA certificate is served, next to the instructions.
const (
	PathDER     = "/outrider-ca.crt"
	PathPEM     = "/outrider-ca.pem"
	PathProfile = "/outrider-ca.mobileconfig"

	// sharedPath is the prefix of those paths for the network CA.
	sharedPath = "/network"
	// firstPath is the prefix for Handout.First.
	firstPath = "/first"
)

// Handout returns the handler that is served over plain HTTP while a phone is being set up. It
// does only three things: it serves the CA certificate, explains how to install it, and shows
// the fingerprint that the command line also shows. It refuses every other request, and reads
// no request body. The function pages returns the web app's HTTPS URLs, which the user opens
// after installing the certificate.
func (c *CA) Handout(pages func() []string) http.Handler {
	return &Handout{CA: c, Pages: pages}
}

// A Handout is the handler of CA.Handout, with further options.
type Handout struct {
	CA    *CA             // the CA whose certificate is offered
	Pages func() []string // returns the web app's HTTPS URLs whose certificates that CA signs

	// Replaced is the name of a CA that devices should remove once they have this one, or "".
	Replaced string
	// Shared is the CA that all nodes of the network share. It is nil unless an admin has asked
	// for it. SharedPages returns the web app's URLs whose certificates that CA signs.
	Shared      *CA
	SharedPages func() []string
	// First is the earliest certificate of CA, if new addresses have changed it since. A printed
	// label may have its fingerprint.
	First *CA
}

func (h *Handout) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	head := w.Header()
	head.Set("Content-Security-Policy", handoutPolicy)
	head.Set("X-Content-Type-Options", "nosniff")
	head.Set("X-Frame-Options", "DENY")
	head.Set("Referrer-Policy", "no-referrer")
	head.Set("Cache-Control", "no-store")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		head.Set("Allow", "GET, HEAD")
		head.Set("Connection", "close") // never read a body, which might hold a password
		refuse(w, http.StatusMethodNotAllowed, "This page takes nothing. It hands out a certificate; log in on the https page.")
		return
	}
	path, ca := r.URL.Path, h.CA
	if rest, ok := strings.CutPrefix(path, sharedPath); ok && h.Shared != nil {
		path, ca = rest, h.Shared
	}
	if rest, ok := strings.CutPrefix(path, firstPath); ok && h.First != nil {
		path, ca = rest, h.First
	}
	switch {
	case path == PathDER:
		attach(w, r, "application/x-x509-ca-cert", "outrider-ca.crt", ca.DER())
	case path == PathPEM:
		attach(w, r, "application/x-pem-file", "outrider-ca.pem", ca.PEM())
	case path == PathProfile:
		attach(w, r, "application/x-apple-aspen-config", "outrider-ca.mobileconfig", ca.profile())
	case path == "/":
		h.instructions(w, r, ca, language(r.Header.Get("Accept-Language")))
	case strings.HasPrefix(path, "/") && lang.Has(path[1:]):
		h.instructions(w, r, ca, path[1:])
	default:
		refuse(w, http.StatusNotFound, "There is nothing here but the certificate: open / of this address.")
	}
}

func refuse(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text + "\n")) // a client that is gone needs no answer
}

func attach(w http.ResponseWriter, r *http.Request, kind, name string, body []byte) {
	w.Header().Set("Content-Type", kind)
	w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
	send(w, r, body)
}

func send(w http.ResponseWriter, r *http.Request, body []byte) {
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // a client that is gone needs no answer
	}
}

// instructions serves the page that explains how to install the certificate of ca, in the
// language with the given code.
func (h *Handout) instructions(w http.ResponseWriter, r *http.Request, ca *CA, code string) {
	pages := h.Pages
	switch ca {
	case h.Shared:
		pages = h.SharedPages
	case h.First:
		pages = func() []string { return slices.DeleteFunc(h.Pages(), ca.excludesURL) }
	}
	sentences := words{Language: lang.Of(code), ca: ca}
	if ca == h.CA {
		sentences.replacedCA = h.Replaced
		if h.Shared != nil {
			sentences.networkCAURL = sharedPath[1:] + "/"
		}
	}
	guides := allGuides(sentences)
	values := map[string]any{
		"Style": template.CSS(style), "Words": sentences, "Fingerprint": lines(ca.Fingerprint()), "Pages": pages(),
		"Whole": ca.Shared(), "Exact": !ca.Shared() && ca.scope.Exact, "Replaced": sentences.replacedCA, "Other": sentences.networkCAURL,
		"First": ca == h.CA && h.First != nil, "Guides": guides, "Detected": detect(guides, r.UserAgent()),
	}
	var b bytes.Buffer
	if err := installPage.Execute(&b, values); err != nil {
		refuse(w, http.StatusInternalServerError, "The page could not be made; the certificate is at "+PathDER)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	send(w, r, b.Bytes())
}

// excludesURL reports whether a URL has an address that the CA may not certify.
func (c *CA) excludesURL(page string) bool {
	u, err := url.Parse(page)
	if err != nil {
		return true
	}
	addr, err := netip.ParseAddr(u.Hostname())
	return err == nil && !c.VouchesFor(addr)
}

// lines splits a fingerprint into four lines of eight pairs of hex digits, so that a user can
// compare it with the command line's output.
func lines(fingerprint string) (out []string) {
	pairs := strings.Split(fingerprint, ":")
	for len(pairs) > 8 {
		out = append(out, strings.Join(pairs[:8], ":"))
		pairs = pairs[8:]
	}
	return append(out, strings.Join(pairs, ":"))
}

// language returns the first language in an Accept-Language header for which there is a translation.
func language(accept string) string {
	for want := range strings.SplitSeq(accept, ",") {
		tag, _, _ := strings.Cut(strings.TrimSpace(want), ";")
		if primary, _, _ := strings.Cut(strings.ToLower(tag), "-"); lang.Has(primary) {
			return primary
		}
	}
	return lang.English
}

// profile returns the CA as an Apple configuration profile (Apple, "Configuration Profile
// Reference", payload com.apple.security.root). It is not signed: the device shows it as
// unverified, and the user compares the fingerprint.
func (c *CA) profile() []byte {
	sum := sha256.Sum256(c.cert.Raw)
	id := hex.EncodeToString(sum[:8])
	const form = `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0"><dict>
<key>PayloadType</key><string>Configuration</string>
<key>PayloadVersion</key><integer>1</integer>
<key>PayloadIdentifier</key><string>outrider.pages.%[1]s</string>
<key>PayloadUUID</key><string>%[2]s</string>
<key>PayloadDisplayName</key><string>%[4]s</string>
<key>PayloadContent</key><array><dict>
<key>PayloadType</key><string>com.apple.security.root</string>
<key>PayloadVersion</key><integer>1</integer>
<key>PayloadIdentifier</key><string>outrider.pages.%[1]s.ca</string>
<key>PayloadUUID</key><string>%[3]s</string>
<key>PayloadDisplayName</key><string>%[4]s</string>
<key>PayloadContent</key><data>%[5]s</data>
</dict></array>
</dict></plist>
`
	var name bytes.Buffer
	_ = xml.EscapeText(&name, []byte(c.Name())) // writes to a Buffer do not fail
	return fmt.Appendf(nil, form, id, uuid(sum[:16]), uuid(sum[16:]), name.String(), base64.StdEncoding.EncodeToString(c.cert.Raw))
}

func uuid(b []byte) string {
	return strings.ToUpper(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16]))
}
