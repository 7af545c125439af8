package objects

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/internal/release2"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/fieldreport"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Request is one call of a user who is logged in.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Request struct {
	*http.Request
	User chat.Items
	Now  time.Time

	Body func(into any) error // nil: there must be none
	Whom func(to, in string) (identity.Conversation, error)
}

// A Call returns the answer, or nil for none.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(Request) (any, error)

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls() map[string]Call {
	return release2.Calls(routes(storeOnly), func(h httpd.Handler) Call {
		return func(r Request) (any, error) {
			req := release2.Fields{Request: r.Request, User: itemsOnly{items: r.User}, Body: r.Body, Whom: r.Whom}.Adapt()
			req.Received = r.Now
			return release2.Result(h, nil, req)
		}
	})
}

// storeOnly sends no report for a CASEVAC, because a Request gives no access to messages.
func storeOnly(ctx context.Context, user fieldreport.Sender, d chat.ItemDraft) (chat.Item, error) {
	return user.Talk().Items().Put(ctx, d)
}

type itemsOnly struct {
	chat.Talk
	items chat.Items
}

func (t itemsOnly) Items() chat.Items { return t.items }
