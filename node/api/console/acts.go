package console

import (
	"bytes"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"outrider/node/api/wire"
	"outrider/node/warden"
)

// maxBody is how many bytes of a request body are inspected for the audit log. It equals the
// limit for JSON bodies.
const maxBody = 256 << 10

// unauditedPaths take a body but are not admin actions, so they are not logged.
var unauditedPaths = []string{"/v1/admin/list", "/v1/admin/qr", "/v1/configs/read", "/v1/petitions/read", "/v1/network/join", "/v1/nodes/ask"}

// auditedFields are the JSON fields of a request or response that are copied to the audit log.
// None of them holds a secret.
var auditedFields = []string{"name", "group", "label", "scope", "who", "node", "names", "groups", "version"}

// serveAudited passes a request of the operator or admin to the next handler. If the request is
// an admin action, serveAudited completes the audit entry e from the request and the response,
// and holds the response back until e is in the audit log. The parameter pass is the credential
// with which an admin session opens the admin key; it is nil without a session.
func (c *Console) serveAudited(w http.ResponseWriter, r *http.Request, next http.Handler, e warden.Entry, pass *warden.Pass) {
	path := r.URL.Path
	e.Act = strings.TrimPrefix(path, "/v1/")
	if r.Method != http.MethodPost {
		e.Act = r.Method + " " + e.Act
	}
	code := r.Header.Get(wire.SecondHeader)
	caller := warden.Caller{Code: func() string { return code }, Run: r.Header.Get(wire.RunHeader), Pass: pass}
	if isReadOnly(r) || !isAdminPath(path) || slices.Contains(unauditedPaths, path) {
		caller.Act = func() warden.Entry { return e } // logged only if the handler opens the admin key
		next.ServeHTTP(w, r.WithContext(caller.With(r.Context())))
		return
	}
	opened := false
	caller.Opened = func() { opened = true }
	r = r.WithContext(caller.With(r.Context()))
	requestBody := peekJSONBody(r)
	response := &bufferedResponse{ResponseWriter: w, status: http.StatusOK}
	next.ServeHTTP(response, r)
	if e, ok := completeEntry(e, requestBody, opened, response.status, response.body.Bytes()); ok {
		c.audit(e)
	}
	w.WriteHeader(response.status)
	_, _ = w.Write(response.body.Bytes()) // fails only if the client is gone
}

func (c *Console) audit(e warden.Entry) {
	if err := c.warden.Note(e); err != nil {
		c.Log.Error("cannot write an admin action to the audit log", "err", err)
	}
}

// peekJSONBody returns up to maxBody bytes of a JSON request body, and leaves the whole body
// readable. It returns nil for other content types.
func peekJSONBody(r *http.Request) []byte {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return nil
	}
	head, _ := io.ReadAll(io.LimitReader(r.Body, maxBody))
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), r.Body), r.Body}
	return head
}

// bufferedResponse holds a response back until the audit log is written.
type bufferedResponse struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (h *bufferedResponse) WriteHeader(status int)      { h.status = status }
func (h *bufferedResponse) Write(b []byte) (int, error) { return h.body.Write(b) }
func (h *bufferedResponse) Unwrap() http.ResponseWriter { return h.ResponseWriter }

// completeEntry fills in e from the request and response bodies, and reports whether e is to be
// logged. keyOpened says that the handler opened the admin key. A failed request is logged only
// if it was denied (401, 403) or may have taken partial effect (500).
func completeEntry(e warden.Entry, requestBody []byte, keyOpened bool, status int, responseBody []byte) (_ warden.Entry, shouldLog bool) {
	in, out := jsonFields(requestBody), jsonFields(responseBody)
	// A request that opened the key or got 201 is logged even if it claims to be a dry run.
	if string(in["dry_run"]) == "true" && !keyOpened && status != http.StatusCreated {
		return e, false
	}
	if status >= http.StatusBadRequest {
		var failed wire.Error
		_ = json.Unmarshal(out["error"], &failed) // the node wrote this body itself
		e.Refused = failed.Code
		prompt := failed.Code == "second_needed" || failed.Code == "type_password" // the page asks, and repeats the request
		deniedOrFailed := status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusInternalServerError
		if prompt || !deniedOrFailed {
			return e, false
		}
	}
	if k := jsonStrings(in["kind"]); len(k) == 1 && k[0] == "node" {
		e.Act += "/node"
	}
	seen := map[string]bool{"": true}
	for _, from := range []map[string]json.RawMessage{out, in} { // the response has a name where the request gave an id
		for _, field := range auditedFields {
			for _, text := range jsonStrings(from[field]) {
				if !seen[text] {
					seen[text] = true
					e.About = append(e.About, text)
				}
			}
		}
		if len(e.About) > 0 {
			break
		}
	}
	e.Changes = jsonStrings(out["changes"])
	return e, true
}

// jsonFields returns the fields of a JSON object by lower-case name, because handlers match
// names without regard to case. Any other input has no fields.
func jsonFields(raw []byte) map[string]json.RawMessage {
	var given map[string]json.RawMessage
	_ = json.Unmarshal(raw, &given)
	fields := make(map[string]json.RawMessage, len(given))
	for name, value := range given {
		fields[strings.ToLower(name)] = value
	}
	return fields
}

// jsonStrings returns a JSON string, list of strings or unsigned number as strings, and nil for
// other values.
func jsonStrings(raw json.RawMessage) (list []string) {
	var one string
	var number uint64
	switch {
	case json.Unmarshal(raw, &one) == nil:
		return []string{one}
	case json.Unmarshal(raw, &number) == nil:
		return []string{strconv.FormatUint(number, 10)}
	case json.Unmarshal(raw, &list) == nil:
		return list
	}
	return nil
}
