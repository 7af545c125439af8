package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"outrider/node/api/wire"
)

// maxPreviewed is how many users one request to /v1/admin/lost can name.
const maxPreviewed = 256

// Consequences previews a loss. It returns none if that fails: the act itself then says why.
func Consequences(ctx context.Context, a *App, loss wire.Loss) []wire.Consequence {
	var out wire.LossReport
	loss.DryRun = true
	if c, err := a.Client(); err == nil {
		_, _ = c.Call(ctx, http.MethodPost, "/v1/admin/lost", loss, &out)
	}
	return out.Consequences
}

// ConsequencesForUsers previews the revocation of any number of users.
func ConsequencesForUsers(ctx context.Context, a *App, users ...string) (all []wire.Consequence) {
	for part := range slices.Chunk(users, maxPreviewed) {
		all = append(all, Consequences(ctx, a, wire.Loss{Users: part})...)
	}
	return all
}

// WarnOfArchiveUser warns on standard error if a preview includes the archive user, and says how
// to name a successor. Call it before asking for the admin password. It asks nothing, so that it
// never delays a revocation. A text that is not empty replaces the node's, which describes a
// revocation.
func WarnOfArchiveUser(a *App, preview []wire.Consequence, text string) {
	for _, c := range preview {
		if c.Code == "archive" {
			fmt.Fprintf(a.Err, "warning: %s\n  to name a successor, now or later: %s\n", Clean(cmp.Or(text, c.Text)), a.InDir(Clean(c.Next)))
		}
	}
}
