package access

import (
	"crypto/hmac"
	"encoding/hex"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/credentials"
)

// Hardened reports whether the network is hardened. A nil Guard says no.
func (g *Guard) Hardened() bool { return g != nil && g.node.Policies.State().Hardened() }

// LimitsTokens is Hardened, and is also true while disk damage leaves that unknown.
func (g *Guard) LimitsTokens() bool { return g.Hardened() || g != nil && g.node.Policies.State().Lost }

// AdmitToken refuses a request with which a user's API token could reach the mail of others.
func (g *Guard) AdmitToken(user identity.UserID, pattern string) error {
	switch {
	case !g.LimitsTokens():
		return nil
	case slices.Contains(g.node.Policies.State().ComplianceReaders(), user):
		return credentials.NotByToken("act as the archive user")
	case slices.Contains(httpd.RoomAccess, pattern):
		return credentials.NotByToken("add members to a room, or change its roles or settings")
	}
	return nil
}

// EndCredentials ends what was set up with a logged-in user's previous password, and with
// recovery also the recovery copy.
func (g *Guard) EndCredentials(user identity.UserID, recovery bool) error {
	if err := g.node.EndAll(user, recovery); err != nil {
		return fmt.Errorf("the password is changed, but some credentials have not ended; see outrider user credentials: %w", err)
	}
	return nil
}

// BrowserMark returns the value of httpd.BrowserCookie for a user who has logged in. It grants no
// access, and changes with the keystore, so with the password.
func (g *Guard) BrowserMark(user identity.UserID) string {
	sealed, _ := g.node.Home.Accounts.Keystore(user) // the login reports an unreadable one
	mark := identity.Derive(g.node.Home.Key().Seed(), "browser-mark", user[:], sealed)
	return hex.EncodeToString(mark[:16])
}

// enrolled reports whether a client is the node's operator, or has logged in as the user.
func (g *Guard) enrolled(c httpd.Client, user identity.UserID) bool {
	return c.Operator || c.User == user || hmac.Equal([]byte(c.Browser), []byte(g.BrowserMark(user)))
}
