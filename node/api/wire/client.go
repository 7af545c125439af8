package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"
)

// A Client sends API requests to one node. An error response is returned as an *Error. Any
// other error means that no complete response arrived.
type Client struct {
	HTTP  *http.Client
	Token string // session token; empty for the operator's endpoints
	Rooms bool   // see RoomsHeader
}

// A Dial connects to the node's Unix socket.
type Dial func(ctx context.Context) (net.Conn, error)

// NewClient returns a client for the node that dial reaches. It opens a new connection for each
// request, because net/http may silently repeat a request that fails on a reused one.
func NewClient(dial Dial) *Client {
	return &Client{HTTP: &http.Client{
		Transport: &http.Transport{
			DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
			DisableKeepAlives: true,
		},
		// The node never redirects, so a redirect is treated as an error.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// A Request is one API request.
type Request struct {
	Method, Path string
	Body         io.Reader // nil: none
	Type         string    // Content-Type of Body
	Size         int64     // of Body in bytes; 0 if unknown
	Once         string    // Idempotency-Key, which makes the request safe to repeat
	Last         string    // Last-Event-ID, to resume an event stream
}

// JSON returns a request with v as its JSON body. If v is nil, the request has no body.
func JSON(method, path string, v any) (Request, error) {
	r := Request{Method: method, Path: path}
	if v == nil {
		return r, nil
	}
	b, err := json.Marshal(v)
	if err != nil {
		return r, fmt.Errorf("encode request: %w", err)
	}
	r.Body = bytes.NewReader(b)
	r.Type = "application/json"
	r.Size = int64(len(b))
	return r, nil
}

// Send sends r and returns the response if its status is 2xx. The caller closes its body.
func (c *Client) Send(ctx context.Context, r Request) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, r.Method, "http://outrider"+r.Path, r.Body)
	if err != nil {
		return nil, fmt.Errorf("request: %w", err)
	}
	if r.Size > 0 {
		req.ContentLength = r.Size
	}
	set := func(name, value string) {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	set("X-Outrider", "1")
	set("Content-Type", r.Type)
	set("Idempotency-Key", r.Once)
	set("Last-Event-ID", r.Last)
	if c.Rooms {
		set(RoomsHeader, "1")
	}
	if c.Token != "" {
		set("Authorization", "Bearer "+c.Token)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= 200 && resp.StatusCode <= 299 {
		return resp, nil
	}
	defer resp.Body.Close()
	return nil, ReadError(resp)
}

// Do sends a request with reqBody as JSON, and decodes the response into result. A nil reqBody
// sends no body, and a nil result discards the response.
func (c *Client) Do(ctx context.Context, method, path string, reqBody, result any) error {
	r, err := JSON(method, path, reqBody)
	if err != nil {
		return err
	}
	resp, err := c.Send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if result == nil {
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
	return json.NewDecoder(resp.Body).Decode(result)
}

// maxError is the size limit in bytes for the body of an error response.
const maxError = 64 << 10

// ReadError decodes an error response. A body that is not in the API's error format yields an
// Error with the code "failed".
func ReadError(resp *http.Response) *Error {
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxError))
	var body Failed
	if err != nil || json.Unmarshal(raw, &body) != nil || body.Error == nil || body.Error.Code == "" {
		body.Error = &Error{Code: "failed", Message: "the node answered " + resp.Status}
	}
	e := body.Error
	e.Status = resp.StatusCode
	if s, err := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 31); err == nil {
		e.RetryAfter = time.Duration(s) * time.Second
	}
	return e
}

// Is reports whether err is an *Error with one of the codes.
func Is(err error, codes ...string) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return false
	}
	for _, c := range codes {
		if e.Code == c {
			return true
		}
	}
	return false
}
