package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"outrider/node/api"
	"outrider/node/internal/httpapi/httpd"
)

// An apiSpec is the description that a node serves, as an independent validator reads it.
type apiSpec struct{ *openapi3.T }

func loadSpec(t *testing.T, server *api.Server) *apiSpec {
	t.Helper()
	served := logInAs(t, server, persona{kind: httpd.Loopback}).must(t, "GET /v1/openapi.json", nil, nil)
	doc, err := openapi3.NewLoader().LoadFromData(served.Body.Bytes())
	if err == nil {
		err = doc.Validate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, schema := range doc.Components.Schemas { // clients must allow for later fields, but today's are all described
		schema.Value.AdditionalProperties.Has = new(false)
	}
	return &apiSpec{doc}
}

func (s *apiSpec) operation(pattern string) *openapi3.Operation {
	method, path, _ := strings.Cut(pattern, " ")
	return s.Paths.Value(path).GetOperation(method)
}

func (s *apiSpec) validate(t *testing.T, pattern string, w *httptest.ResponseRecorder) error {
	op, kind := s.operation(pattern), w.Header().Get("Content-Type")
	if r := op.Responses.Status(w.Code); r != nil && w.Body.Len() > 0 && r.Value.Content.Get(kind) == nil {
		return fmt.Errorf("a body of type %q is not described", kind)
	}
	method, _ := requestFor(pattern)
	return openapi3filter.ValidateResponse(t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: &openapi3filter.RequestValidationInput{Request: &http.Request{Method: method}, Route: &routers.Route{Spec: s.T, Operation: op}},
		Status:                 w.Code, Header: w.Header(), Body: io.NopCloser(bytes.NewReader(w.Body.Bytes())),
		Options: &openapi3filter.Options{IncludeResponseStatus: true, ExcludeResponseBody: kind != "" && !strings.HasPrefix(kind, "application/json")},
	})
}

func (s *apiSpec) check(t *testing.T, pattern string, w *httptest.ResponseRecorder) {
	t.Helper()
	if err := s.validate(t, pattern, w); err != nil {
		t.Errorf("%s: response %d does not match the route's httpd.Doc: %.300s", pattern, w.Code, err)
	}
}

func (s *apiSpec) checkRequest(t *testing.T, pattern string, r *http.Request, body any) {
	t.Helper()
	op := s.operation(pattern)
	for name := range r.URL.Query() {
		if op.Parameters.GetByInAndName("query", name) == nil {
			t.Errorf("%s: the parameter %s is not described", pattern, name)
		}
	}
	if body == nil {
		return
	}
	if op.RequestBody == nil {
		t.Errorf("%s: the request body is not described", pattern)
	} else if described := op.RequestBody.Value.Content.Get("application/json"); described != nil {
		if err := described.Schema.Value.VisitJSON(body); err != nil {
			t.Errorf("%s: request: %.300s", pattern, err)
		}
	}
}

func TestOpenAPIDescribesEveryRoute(t *testing.T) {
	t.Parallel()
	_, server := upWithAPI(t, onLoopback(t))
	for _, route := range server.Routes() {
		if route.Doc == nil || route.Doc.Summary == "" {
			t.Errorf(`%s has no description: append .Describe(httpd.Doc{Summary: "…"}) to its Handle`, route.Pattern)
		}
	}
	page := logInAs(t, server, persona{kind: httpd.Loopback}).must(t, "GET /v1/docs", nil, nil).Body.String()
	if n := strings.Count(page, "<code>curl "); n != len(server.Routes()) || !contains(page, `href="#Message"`) || !contains(page, `id="Message"`) {
		t.Errorf("the page lacks types, or with %d commands some routes", n)
	}

	spec := loadSpec(t, server)
	for body, valid := range map[string]bool{
		`{"messages":[],"cursor":"a"}`: true, `{"messages":[]}`: false, `{"messages":[],"cursor":1}`: false,
		`{"messages":[{}],"cursor":"a"}`: false, `{"messages":[],"cursor":"a","extra":1}`: false,
	} {
		w := httptest.NewRecorder()
		httpd.WriteJSON(w, http.StatusOK, json.RawMessage(body))
		if err := spec.validate(t, "GET /v1/events/messages", w); (err == nil) != valid {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// TestEveryRouteAsEveryCaller validates refusals and empty lists. This adds requests with content.
func TestOpenAPIMatchesRealResponses(t *testing.T) {
	t.Parallel()
	cfg := withBridge(t)
	cfg.ATAK.ListenEnroll, cfg.Calls.Cameras = freeAddr(t), true
	_, server := upWithAPI(t, cfg)
	spec, router := loadSpec(t, server), httpd.NewRouter(server.Routes(), httpd.Config{})
	c := logInAs(t, server, persona{name: aliceName, kind: httpd.Operator | httpd.Member})
	vars := map[string]string{"admin": fmt.Sprintf(`"admin_password":%q`, adminPassword), "password": fmt.Sprintf(`"password":%q`, alicePassword)}
	succeeded := map[string]bool{}
	call := func(request string, body any) *httptest.ResponseRecorder {
		method, path := requestFor(request)
		r := httptest.NewRequest(method, path, nil)
		pattern, w := router.Match(r), c.call(request, body)
		spec.checkRequest(t, pattern, r, body)
		if spec.check(t, pattern, w); w.Code < 400 {
			succeeded[pattern] = true
		}
		return w
	}
	for line := range strings.Lines(string(readFile(t, "testdata/api-tour.txt"))) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		line, saves, _ := strings.Cut(os.Expand(line, func(name string) string { return vars[name] }), " => ")
		request, text, hasBody := strings.Cut(line, " {")
		var body any
		if hasBody && json.Unmarshal([]byte("{"+text), &body) != nil {
			t.Fatalf("not JSON: %s", line)
		}
		w := call(request, body)
		if w.Code >= 400 {
			t.Errorf("%s: %d %s", request, w.Code, w.Body)
		}
		var out map[string]any
		_ = json.Unmarshal(w.Body.Bytes(), &out) // some responses are files
		for save := range strings.FieldsSeq(saves) {
			name, field, _ := strings.Cut(save, "=")
			vars[name] = fmt.Sprint(out[field])
		}
	}
	for _, route := range server.Routes() {
		if strings.HasPrefix(route.Pattern, "GET ") {
			call(route.Pattern, nil)
		}
	}
	t.Logf("validated a success of %d of %d routes", len(succeeded), len(server.Routes()))
}
