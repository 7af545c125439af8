package chatcmd

import (
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func TestPrefixIsResolvedOverAllPages(t *testing.T) {
	dir := t.TempDir()
	l, err := net.Listen("unix", filepath.Join(dir, cli.SocketName))
	if err != nil {
		t.Fatal(err)
	}
	answers := map[string]any{
		"/v1/conversations":                  wire.Conversations{Conversations: []wire.Conversation{{ID: "a"}, {ID: "b"}}},
		"/v1/conversations/a/messages":       wire.MessagePage{More: true, Messages: []wire.Message{{ID: "middle"}, {ID: "newest"}}},
		"/v1/conversations/a/messagesmiddle": wire.MessagePage{Messages: []wire.Message{{ID: "oldest"}}},
		"/v1/conversations/b/messages":       wire.MessagePage{Messages: []wire.Message{{ID: "older"}}},
	}
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(answers[r.URL.Path+r.FormValue("before")])
	})}
	go server.Serve(l)
	defer server.Close()
	a := &cli.App{DirFlag: dir, Env: func(string) string { return "unused" }}
	for word, want := range map[string]string{"NEWE": "newest", "oldes": "oldest", "olde": "ambiguous", "none": "not_found", "new": "usage", "../..": "usage"} {
		if id, err := messageID(t.Context(), a, word); id != want && !cli.HasCode(err, want) {
			t.Errorf("%s: %q, %v; want %s", word, id, err, want)
		}
	}
}
