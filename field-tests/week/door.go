package week

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"sync"

	"outrider/node/api/wire"
)

// A memSocket is an in-memory replacement for a node's listening socket. The node uses it as a
// net.Listener, and the test connects with dial or request.
type memSocket struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
	api    *wire.Client
}

func newMemSocket() *memSocket {
	d := &memSocket{conns: make(chan net.Conn), closed: make(chan struct{})}
	d.api = wire.NewClient(d.dial)
	return d
}

func (d *memSocket) dial(ctx context.Context) (net.Conn, error) {
	here, there := newDuplex()
	select {
	case d.conns <- there:
		return here, nil
	case <-d.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept implements net.Listener.
func (d *memSocket) Accept() (net.Conn, error) {
	select {
	case c := <-d.conns:
		return c, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (d *memSocket) Close() error { d.once.Do(func() { close(d.closed) }); return nil }

// Addr implements net.Listener.
func (d *memSocket) Addr() net.Addr { return &net.UnixAddr{Name: "memory", Net: "unix"} }

// An apiCall is a request to a node's HTTP API.
type apiCall struct {
	method, path, token, idempotencyKey string // once is its Idempotency-Key
	body                                any    // sent as JSON, except that a []byte is sent unchanged
	webApp                              bool   // the node takes the caller for the web app, which confirms all that reaches the phone
}

// asWebApp adds the header that the web app sends with its calls.
type asWebApp struct{ next http.RoundTripper }

func (a asWebApp) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Outrider-Idle", "0")
	return a.next.RoundTrip(r)
}

// request makes an API call and decodes the JSON response into out. A nil out discards the
// response, and a *[]byte receives it undecoded.
func (d *memSocket) request(ctx context.Context, c apiCall, out any) error {
	r, err := c.request()
	if err != nil {
		return err
	}
	api := *d.api
	api.Token = c.token
	if c.webApp {
		api.HTTP = &http.Client{Transport: asWebApp{api.HTTP.Transport}}
	}
	raw, err := readBody(api.Send(ctx, r))
	select {
	case <-d.closed: // the node was killed meanwhile, so the response counts as lost
		return net.ErrClosed
	default:
	}
	if err != nil {
		return err
	}
	switch out := out.(type) {
	case nil:
		return nil
	case *[]byte:
		*out = raw
		return nil
	}
	return json.Unmarshal(raw, out)
}

func readBody(resp *http.Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

func (c apiCall) request() (wire.Request, error) {
	if b, ok := c.body.([]byte); ok {
		return wire.Request{Method: c.method, Path: c.path, Type: "application/octet-stream", Body: bytes.NewReader(b), Size: int64(len(b)), Once: c.idempotencyKey}, nil
	}
	r, err := wire.JSON(c.method, c.path, c.body)
	r.Once = c.idempotencyKey
	return r, err
}
