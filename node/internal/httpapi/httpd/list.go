package httpd

import (
	"bytes"
	"net/http"

	"outrider/mesh/memory"
	"outrider/node/api/wire"
)

// splitPage takes the messages out of a response that lists some.
func splitPage(v any) (rest any, messages []wire.Message) {
	none := []wire.Message{}
	switch page := v.(type) {
	case wire.Window:
		messages, page.Messages = page.Messages, none
		rest = page
	case wire.MessagePage:
		messages, page.Messages = page.Messages, none
		rest = page
	case wire.Messages:
		messages, page.Messages = page.Messages, none
		rest = page
	case wire.Found:
		messages, page.Messages = page.Messages, none
		rest = page
	case wire.Arrivals:
		messages, page.Messages = page.Messages, none
		rest = page
	}
	return rest, messages
}

// streamed sends a page of long texts message by message, because as JSON it can have 40 MB.
// It reports whether v was such a page.
func streamed(w http.ResponseWriter, v any) bool {
	page, messages := splitPage(v)
	size := 0
	for i := range messages {
		if text := messages[i].Text; text != nil {
			size += len(*text)
		}
	}
	if size < 256<<10 {
		return false
	}
	release, err := memory.TryHold(int64(size) + 1<<20)
	if err != nil {
		WriteJSON(w, http.StatusServiceUnavailable, wire.Failed{Error: Fail(http.StatusServiceUnavailable, "busy", err.Error(), "try again, or ask for fewer messages")})
		return true
	}
	defer release()
	around := bytes.SplitAfterN(Encode(page), []byte(`"messages":[`), 2)
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	before := around[0]
	for _, m := range messages {
		if _, err := w.Write(append(before, Encode(m)...)); err != nil {
			return true // a client that is gone needs no answer
		}
		before = []byte(",")
	}
	_, _ = w.Write(append(around[1], '\n'))
	return true
}
