package openapi

import (
	"strings"
	"testing"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

func sampleRoutes() (t httpd.Table) {
	t.Handle("DELETE /v1/files/{id}", httpd.Operator, nil).Describe(httpd.Doc{Summary: "Remove"})
	t.Handle("GET /v1/files/{id}/transfer", httpd.Users, nil).Describe(httpd.Doc{Summary: "Show", Response: wire.Transfer{}})
	t.HandlePersonal("POST /v1/files", httpd.Operator, nil).Describe(httpd.Doc{
		Summary: "Send", Query: "to name", Request: httpd.Binary, Response: wire.Message{}, Status: 201, Idempotent: true,
		Text: "Takes `a<b`.\n\n**Not** twice.",
	})
	return t
}

func TestUpdateReference(t *testing.T) {
	const (
		header = "| Endpoint | Purpose | Callers | Request | Response |\n|---|---|---|---|---|\n"
		stale  = "Before.\n<!-- generated: /v1/files -->\nstale\n<!-- end -->\nBetween.\n" +
			"<!-- generated: /v1/files/{id}/transfer -->\n<!-- end -->\nAfter.\n"
		want = "Before.\n<!-- generated: /v1/files -->\n\n" + header +
			"| `POST /v1/files` | Send | operator | `application/octet-stream`; query `to`, `name`; repeatable | 201 Message |\n" +
			"| `DELETE /v1/files/{id}` | Remove | operator |  | 204 |\n" +
			"\n### POST /v1/files\n\nTakes `a<b`.\n\n**Not** twice.\n\n<!-- end -->\nBetween.\n" +
			"<!-- generated: /v1/files/{id}/transfer -->\n\n" + header +
			"| `GET /v1/files/{id}/transfer` | Show | all users |  | 200 Transfer |\n\n<!-- end -->\nAfter.\n"
	)
	for name, text := range map[string]string{"stale": stale, "current": want} {
		if got, err := UpdateReference(text, sampleRoutes()); err != nil || got != want {
			t.Errorf("%s text: got error %v and\n%s\nwant\n%s", name, err, got, want)
		}
	}
}

func TestUpdateReferenceReportsMismatches(t *testing.T) {
	for prefixes, want := range map[string]string{
		"/v1/files/{id}":       "a prefix of POST /v1/files",
		"/v1/file":             "a prefix of POST /v1/files",
		"/v1/files /v1/photos": "the prefix /v1/photos has no route",
	} {
		_, err := UpdateReference("<!-- generated: "+prefixes+" -->\n<!-- end -->\n", sampleRoutes())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("prefixes %s: error = %v, want one with %q", prefixes, err, want)
		}
	}
}

func TestTextIsInDocumentAndPage(t *testing.T) {
	paths := Document(sampleRoutes(), "1").(object)["paths"].(map[string]object)
	got := paths["/v1/files"]["post"].(object)["description"].(string)
	if want := "Takes `a<b`.\n\n**Not** twice.\n\nAudience: operator."; !strings.HasPrefix(got, want) {
		t.Errorf("description = %q, want prefix %q", got, want)
	}
	page := string(Page(sampleRoutes()))
	if want := "<p>Takes <code>a&lt;b</code>.<p><b>Not</b> twice.<p>Audience"; !strings.Contains(page, want) {
		t.Errorf("page = %s\nwant it to contain %s", page, want)
	}
}
