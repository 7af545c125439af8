package httpd

import (
	"net/http"

	"outrider/node/api/listen"
	"outrider/offline/deeplink"
)

// Limits of input, in bytes.
const (
	MaxPassword = 1024
	MaxName     = 256
	MaxCode     = 64 // a one-time code
)

// SecretBody reads a body that holds a secret, from a page that may send one.
func SecretBody(r *Request, in any) error {
	if err := RequireIntent(r.Request, false); err != nil {
		return err
	}
	if err := RequirePrivate(r); err != nil {
		return err
	}
	return r.Decode(in)
}

// RequirePrivate refuses secrets that crossed a wire in the clear.
func RequirePrivate(r *Request) error {
	if !listen.From(r.Request).Operator && r.TLS == nil && !listen.Loopback(r.Request) {
		return Fail(http.StatusForbidden, "tls_required", "passwords are taken over https only", "use the https address that `outrider web` prints")
	}
	return nil
}

// RequireIntent guards calls that change something. A browser sends cookies
// by itself, so a request that lives on its cookie must prove that our own
// page made it: Origin is then there and ours (listen.Gate compared it), and
// X-Outrider cannot be set by a foreign page without our consent. A program
// that sends its token in Authorization shows its intent by that.
func RequireIntent(r *http.Request, byCookie bool) error {
	if listen.From(r).Operator {
		return nil
	}
	if r.Header.Get("X-Outrider") != "1" {
		return Fail(http.StatusForbidden, "missing_header", "the request lacks the header X-Outrider: 1", "programs and pages that change something must send it")
	}
	if byCookie && r.Header.Get("Origin") == "" {
		return Fail(http.StatusForbidden, "missing_origin", "a request with a cookie must carry Origin", "programs send their token as Authorization: Bearer")
	}
	return nil
}

// CheckNewPassword refuses a new password that is too easy to guess, or too long.
func CheckNewPassword(p string, names ...string) error {
	if len(p) > MaxPassword {
		return BadRequest("a password must have at most %d bytes", MaxPassword)
	}
	return deeplink.CheckPassword([]byte(p), names...)
}
