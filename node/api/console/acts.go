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

// maxBody is the most of a request that is looked at: all that a JSON body may have.
const maxBody = 256 << 10

// noActs decide nothing, though they have a body.
var noActs = []string{"/v1/admin/list", "/v1/admin/qr", "/v1/configs/read", "/v1/petitions/read", "/v1/network/join", "/v1/nodes/ask"}

// told are the fields of a request or an answer that the record takes. No secret is among them.
var told = []string{"name", "group", "label", "scope", "who", "node", "names", "groups", "version"}

// act serves a call of the operator's, and writes it down if it is an admin's act.
func (c *Console) act(w http.ResponseWriter, r *http.Request, next http.Handler, e warden.Entry, pass *warden.Pass) {
	path := r.URL.Path
	if e.Act = strings.TrimPrefix(path, "/v1/"); r.Method != http.MethodPost {
		e.Act = r.Method + " " + e.Act
	}
	code := r.Header.Get(wire.SecondHeader)
	caller := warden.Caller{Code: func() string { return code }, Run: r.Header.Get(wire.RunHeader), Pass: pass}
	if reads(r) || !ofAdmin(path) || slices.Contains(noActs, path) {
		caller.Act = func() warden.Entry { return e } // should it open the key after all
		next.ServeHTTP(w, r.WithContext(caller.With(r.Context())))
		return
	}
	opened := false
	caller.Opened = func() { opened = true }
	r = r.WithContext(caller.With(r.Context()))
	asked := peek(r)
	answer := &held{ResponseWriter: w, status: http.StatusOK}
	next.ServeHTTP(answer, r)
	if e, ok := outcome(e, asked, opened, answer.status, answer.body.Bytes()); ok {
		c.note(e)
	}
	w.WriteHeader(answer.status)
	_, _ = w.Write(answer.body.Bytes()) // a client that is gone needs no answer
}

func (c *Console) note(e warden.Entry) {
	if err := c.warden.Note(e); err != nil {
		c.Log.Error("cannot write an admin action to the audit log", "err", err)
	}
}

// peek returns a JSON body and leaves all of it to be read.
func peek(r *http.Request) []byte {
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

// held is an answer that waits for the record.
type held struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (h *held) WriteHeader(status int)      { h.status = status }
func (h *held) Write(b []byte) (int, error) { return h.body.Write(b) }
func (h *held) Unwrap() http.ResponseWriter { return h.ResponseWriter }

// outcome completes an entry by what was asked and answered. Of calls that failed it keeps those
// that were refused to the asker, and those that the node may have done in part.
func outcome(e warden.Entry, asked []byte, opened bool, status int, answered []byte) (_ warden.Entry, noted bool) {
	in, out := fieldsOf(asked), fieldsOf(answered)
	// What opens the key, or answers "created", is an act whatever it says of itself.
	if string(in["dry_run"]) == "true" && !opened && status != http.StatusCreated {
		return e, false
	}
	if status >= http.StatusBadRequest {
		var failed wire.Error
		_ = json.Unmarshal(out["error"], &failed) // ours
		e.Refused = failed.Code
		if failed.Code == "second_needed" || status != http.StatusUnauthorized && status != http.StatusForbidden && status != http.StatusInternalServerError {
			return e, false
		}
	}
	if k := textsOf(in["kind"]); len(k) == 1 && k[0] == "node" {
		e.Act += "/node"
	}
	seen := map[string]bool{"": true}
	for _, from := range []map[string]json.RawMessage{out, in} { // the answer has the name where an id was given
		for _, field := range told {
			for _, text := range textsOf(from[field]) {
				if !seen[text] {
					seen[text], e.About = true, append(e.About, text)
				}
			}
		}
		if len(e.About) > 0 {
			break
		}
	}
	e.Changes = textsOf(out["changes"])
	return e, true
}

// fieldsOf reads an object as the calls do, whatever the capitals. What is none has no fields.
func fieldsOf(raw []byte) map[string]json.RawMessage {
	var given map[string]json.RawMessage
	_ = json.Unmarshal(raw, &given)
	fields := make(map[string]json.RawMessage, len(given))
	for name, value := range given {
		fields[strings.ToLower(name)] = value
	}
	return fields
}

// textsOf reads a text, a list of texts or a number.
func textsOf(raw json.RawMessage) (list []string) {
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
