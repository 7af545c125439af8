package httpd

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"outrider/node/api/wire"
)

func TestAPageOfLongTextsIsStreamedUnchanged(t *testing.T) {
	list := slices.Repeat([]wire.Message{{Text: new(strings.Repeat("x", 32<<10))}}, 9)
	page := wire.MessagePage{Messages: list, More: true}
	for _, v := range []any{
		page, wire.Window{MessagePage: page, Newer: true}, wire.Messages{Messages: list}, wire.Found{Messages: list, Next: "n"}, wire.Arrivals{Messages: list, Cursor: "c"},
	} {
		w := httptest.NewRecorder()
		WriteJSON(w, http.StatusOK, v)
		if w.Body.String() != string(Encode(v))+"\n" || w.Header().Get("Content-Length") != "" {
			t.Errorf("%T: %d bytes with %v", v, w.Body.Len(), w.Header())
		}
	}
}
