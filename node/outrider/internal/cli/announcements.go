package cli

import (
	"context"
	"fmt"
	"net/http"

	"outrider/node/api/wire"
)

// ExpiryNote returns the text that follows a token's date of creation: nothing, unless it expires.
func ExpiryNote(expires wire.Time) string {
	if expires.IsZero() {
		return ""
	}
	return ", expires " + When(expires.Time)
}

// Announce tells the user of new and expiring credentials. It writes to standard error, so that
// scripts read the same output with and without them.
func (a *App) Announce(ctx context.Context, c *Client) {
	var list wire.Users
	_, _ = c.Call(ctx, http.MethodGet, "/v1/users", nil, &list) // no reason to fail the command
	for _, n := range list.Announcements {
		name := n.Label
		if name == "" {
			name = ShortID(n.ID)
		}
		what := Clean(n.Kind + " " + name)
		switch {
		case n.Contact != nil:
			fmt.Fprintf(a.Err, "%s, whom you verified, has a new %s; ask in person or by voice whether it is theirs\n", Clean(n.Contact.Name), what)
		case n.Expiring:
			fmt.Fprintf(a.Err, "your credential (%s) expires %s\n", what, When(n.Expires.Time))
		default:
			fmt.Fprintf(a.Err, "new access to your account (%s); if it is not yours: outrider user password --end-all --end-sheet\n", what)
		}
	}
}
