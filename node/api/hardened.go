package api

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/internal/httpapi/httpd"
)

// browserMarkAge is the lifetime of httpd.BrowserCookie, in seconds. Each login renews it.
const browserMarkAge = 90 * 24 * 3600

// markBrowser lets later wrong passwords from this browser count towards erasing the user's keys.
func (l *logins) markBrowser(w http.ResponseWriter, r *httpd.Request, user identity.UserID) {
	if !l.guard.Hardened() || l.guard.Rules(user).EraseAfter == 0 {
		return
	}
	http.SetCookie(w, &http.Cookie{
		Name: httpd.BrowserCookie, Value: l.guard.BrowserMark(user), Path: "/v1/session", MaxAge: browserMarkAge,
		HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode,
	})
}

// EndCredentials implements httpd.Logins. In a hardened network the recovery copy ends too:
// whoever knew the old password could fetch the phrase, and would set a new password with it.
func (l *logins) EndCredentials(user identity.UserID, asked bool) error {
	hardened := l.guard.Hardened()
	if l.guard == nil || !asked && !hardened {
		return nil
	}
	return l.guard.EndCredentials(user, hardened)
}

// Reset implements httpd.Logins.
func (l *logins) Reset(w http.ResponseWriter, r *httpd.Request, user identity.UserID, password string) error {
	u, err := l.loginAfresh(r, user, password)
	if err != nil {
		return err
	}
	if l.guard.Hardened() {
		if err := l.guard.EndCredentials(user, false); err != nil {
			l.lock(user)
			return err
		}
	}
	l.Start(w, r, u)
	return nil
}
