package api

import (
	"crypto/sha256"
	"net/http"

	"outrider/node/api/listen"
)

// A browser keeps its session token in a cookie. Cookies are not scoped by port: every service
// on the host receives them, and a page served over plain HTTP can overwrite them.
const (
	cookieName = "outrider_session"
	// Browsers accept a cookie with this prefix only over TLS, from the host itself and for all
	// of its paths (RFC 6265bis, section 4.1.3).
	hostCookieName = "__Host-" + cookieName
)

// cookieNameFor returns the name of the session cookie for the client of r. Browsers, which
// send Sec-Fetch-Site, get the prefixed name over TLS. Programs, and browsers that predate that
// header, keep the plain name.
func cookieNameFor(r *http.Request) string {
	if r.TLS != nil && r.Header.Get("Sec-Fetch-Site") != "" {
		return hostCookieName
	}
	return cookieName
}

// tokenCookie returns the session cookie of r. Over TLS the prefixed cookie is accepted even
// without Sec-Fetch-Site, because only this host can have set it.
func tokenCookie(r *http.Request) (*http.Cookie, error) {
	if r.TLS != nil {
		if c, err := r.Cookie(hostCookieName); err == nil {
			return c, nil
		}
	}
	return r.Cookie(cookieNameFor(r))
}

// A holder identifies the local Unix account whose browser owns a session. The zero value
// stands for a browser on another machine, or an account that the kernel does not report.
type holder struct {
	known   bool
	account uint32
}

func holderOf(r *http.Request) holder {
	v := listen.From(r)
	if !v.Home || v.Account == listen.Nobody {
		return holder{}
	}
	return holder{true, v.Account}
}

// bindToHolder restricts s to the local account h. Call it before the cookie is sent. A
// loopback service that runs under another account also receives the cookie, but then cannot
// use it.
func (t *sessions) bindToHolder(s *session, h holder) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.holder = h
}

// heldBy reports whether token belongs to a session that h may use: one that is bound to h, or
// to no account.
func (t *sessions) heldBy(token string, h holder) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byID[sha256.Sum256([]byte(token))]
	return s != nil && (!s.holder.known || s.holder == h)
}

// sessionCookie returns the cookie to set in a browser. A negative maxAge deletes it.
func sessionCookie(r *http.Request, value string, maxAge int) *http.Cookie {
	return &http.Cookie{
		Name: cookieNameFor(r), Value: value, Path: "/", MaxAge: maxAge,
		HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode,
	}
}
