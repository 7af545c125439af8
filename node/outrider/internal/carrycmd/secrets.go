package carrycmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/stick"
	"outrider/offline/carry"
)

// contactWithSecrets runs a contact between two hand-overs of network secrets. Mail is synced
// even if they fail, as they do with a full drive or a node of an earlier release.
func contactWithSecrets(ctx context.Context, a *cli.App, c *cli.Client, m *carry.Medium) (stick.Result, error) {
	post := func(file []byte) ([]byte, error) {
		resp, err := c.Request(ctx, http.MethodPost, "/v1/carry/secrets", "application/octet-stream", bytes.NewReader(file), int64(len(file)))
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		return io.ReadAll(resp.Body)
	}
	_ = stick.HandOver(m, post) // the second call reports a failure that lasts
	terms, err := carryTerms(ctx, c)
	if err != nil {
		return stick.Result{}, err
	}
	result, err := carryContact(ctx, c, datadir.DiskBudget(a, m.Dir()), m, terms, carryProgress(a))
	if err != nil {
		return result, err
	}
	if err := stick.HandOver(m, post); err != nil && result.Complete {
		fmt.Fprintf(a.Err, "The drive may lack the newest network secret: %s\n", cli.Clean(err.Error()))
	}
	return result, nil
}
