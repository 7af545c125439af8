package pictures

import (
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the endpoints of this package.
func Routes() (t httpd.Table) {
	t.Handle("POST /v1/files/{id}/request", httpd.Users, httpd.JSON(request), httpd.Files).Describe(httpd.Doc{
		Summary: "Request a full picture", Response: wire.Message{},
		Text: "For a received message with the `reason_code` `file_on_request`. The node repeats the request until the " +
			"picture is here. The sender's node answers while the sender is logged in, by allowing the picture on radios for " +
			"all its recipients. For a file that is not sent on request, the response is `409`.",
	})
	t.Handle("GET /v1/files/path", httpd.Users, httpd.JSON(showPath)).Describe(httpd.Doc{
		Summary: "Get the path of files to a conversation", Query: "to in", Response: wire.FilePath{},
		Text: "`rate_bps` is the rate of the slowest radio on the way to its readers, or 0 if none is known. A client can " +
			"choose the size of a photo or the bit rate of a recording by it.",
	})
	return t
}

func request(r *httpd.Request) (any, error) {
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	t, ok := r.Session.Talk().Transfers().(Transfers)
	if !ok {
		return nil, chat.ErrNotFound
	}
	m, err := t.Request(r.Context(), id)
	if err != nil {
		return nil, err
	}
	return r.Session.MessageView(m), nil
}

func showPath(r *httpd.Request) (any, error) {
	q, err := r.Query("to", "in")
	if err != nil {
		return nil, err
	}
	to, err := r.Session.Conversation(r.Context(), q["to"], q["in"])
	if err != nil {
		return nil, err
	}
	return wire.FilePath{RateBps: For(r.Session.Talk().Transfers(), chat.FileDraft{To: to}, false).rateBps}, nil
}
