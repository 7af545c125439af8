package chatcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
)

var idPrefix = lazyregexp.New(`^[a-z2-7]{4,25}$`)

// messageID resolves a message id or a unique prefix of one. Nothing else reaches a URL.
func messageID(ctx context.Context, a *cli.App, word string) (string, error) {
	if id, err := chat.ParseMessageID(word); err == nil {
		return id.String(), nil
	}
	const where = "outrider inbox list USER shows the id at the end of each line"
	prefix := strings.ToLower(word)
	if !idPrefix().MatchString(prefix) {
		return "", &cli.Failure{Exit: cli.ExitUsage, Code: "usage", Message: fmt.Sprintf("%q is not a message id: expected 4 to 26 characters, a to z and 2 to 7", cli.Shorten(word)), Hint: where}
	}
	c, err := a.Client()
	if err != nil {
		return "", err
	}
	c.Rooms = true // a prefix means the same with and without --json
	ids, err := messagesWithPrefix(ctx, c, prefix)
	switch {
	case err != nil:
		return "", err
	case len(ids) == 0:
		return "", &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "no message id starts with " + prefix, Hint: where}
	case len(ids) > 1:
		return "", &cli.Failure{Exit: cli.ExitConflict, Code: "ambiguous", Message: fmt.Sprintf("%d message ids start with %s", len(ids), prefix), Hint: "give more characters of the id"}
	}
	return ids[0], nil
}

// messagesWithPrefix reads the whole history: only then is a match known to be unique.
func messagesWithPrefix(ctx context.Context, c *cli.Client, prefix string) (ids []string, err error) {
	var all wire.Conversations
	if _, err := c.Call(ctx, http.MethodGet, "/v1/conversations", nil, &all); err != nil {
		return nil, err
	}
	for _, conv := range all.Conversations {
		newest := fmt.Sprintf("/v1/conversations/%s/messages?limit=%d", url.PathEscape(conv.ID), chat.MaxPage)
		for path := newest; ; {
			var page wire.MessagePage
			if _, err := c.Call(ctx, http.MethodGet, path, nil, &page); err != nil {
				return nil, err
			}
			for _, m := range page.Messages {
				if strings.HasPrefix(m.ID, prefix) && !slices.Contains(ids, m.ID) {
					ids = append(ids, m.ID)
				}
			}
			if !page.More || len(page.Messages) == 0 {
				break
			}
			path = newest + "&before=" + url.QueryEscape(page.Messages[0].ID)
		}
	}
	return ids, nil
}

func messagePath(ctx context.Context, a *cli.App, word, action string) (string, error) {
	id, err := messageID(ctx, a, word)
	if action != "" {
		action = "/" + action
	}
	return "/v1/messages/" + id + action, err
}
