package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"outrider/node/api/wire"
	"outrider/node/bulk"
)

const (
	// socketName is the API's socket in a node's folder.
	socketName = "outrider.sock"
	// socketPathMax is what fits into struct sockaddr_un (unix(7)).
	socketPathMax = 107
	// answerMax bounds a JSON answer, in bytes; a page of messages is far smaller.
	answerMax = 32 << 20
	// dialTimeout is for the socket of this very machine.
	dialTimeout = 5 * time.Second
)

// client talks to the node that runs on dir, in the words of this program.
type client struct {
	*wire.Client
	dir  string
	once string // name of the act that is being sent, see sendOnce
}

// client opens nothing yet; a node that is not running shows at the first call.
func (a *app) client() (*client, error) {
	dir, err := a.dir()
	if err != nil {
		return nil, err
	}
	c := newClient(dir)
	c.Token = a.loadToken(dir)
	c.Rooms = !a.json || a.rooms // a script from before rooms would take their messages for private ones
	return c, nil
}

func newClient(dir string) *client {
	c := wire.NewClient(func(ctx context.Context) (net.Conn, error) { return bulk.Conn(dialSocket(ctx, dir)) })
	c.HTTP.Transport = withSecond{c.HTTP.Transport}
	return &client{dir: dir, Client: c}
}

func dialSocket(ctx context.Context, dir string) (net.Conn, error) {
	path := filepath.Join(dir, socketName)
	if len(path) > socketPathMax {
		d, err := os.Open(dir) // reach a long path through a short one
		if err != nil {
			return nil, err
		}
		defer d.Close()
		path = fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), socketName)
	}
	d := net.Dialer{Timeout: dialTimeout}
	return d.DialContext(ctx, "unix", path)
}

// running says whether a node answers on dir.
func running(ctx context.Context, dir string) bool {
	c, err := dialSocket(ctx, dir)
	if err != nil {
		return false
	}
	return c.Close() == nil
}

// nodeProcess returns the process id of the node that answers on dir, 0 when
// none does or the system does not tell (unix(7), SO_PEERCRED).
func nodeProcess(ctx context.Context, dir string) (pid int) {
	c, err := dialSocket(ctx, dir)
	if err != nil {
		return 0
	}
	defer c.Close()
	raw, err := c.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0
	}
	err = raw.Control(func(fd uintptr) {
		if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			pid = int(cred.Pid)
		}
	})
	if err != nil {
		return 0
	}
	return pid
}

// request sends one request and returns the answer if it is a success; the
// caller closes its body. A size of -1 is not known.
func (c *client) request(ctx context.Context, method, path string, contentType string, body io.Reader, size int64) (*http.Response, error) {
	return c.send(ctx, wire.Request{Method: method, Path: path, Type: contentType, Body: body, Size: size, Once: c.once})
}

func (c *client) send(ctx context.Context, r wire.Request) (*http.Response, error) {
	resp, err := c.Send(ctx, r)
	if e, ok := errors.AsType[*wire.Error](err); ok {
		return nil, refusal(e)
	}
	if err != nil {
		return nil, c.transportError(ctx, err)
	}
	return resp, nil
}

// transportError explains why no answer came.
func (c *client) transportError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return &failure{exit: exitFailed, code: "interrupted", message: "interrupted"}
	}
	if f, ok := errors.AsType[*failure](err); ok && f.code == "file_changed" {
		return f
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return notRunning(c.dir, "start it, or choose another directory with --dir")
	case errors.Is(err, fs.ErrPermission):
		return &failure{exit: exitRefused, code: "no_permission", message: "the socket in " + c.dir + " may not be used by this user",
			hint: "use the account that runs the node, or one of its group"}
	}
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err
	}
	return &failure{exit: exitFailed, code: "no_answer", message: "no response from the node: " + err.Error()}
}

// notRunning says what comes first: a node, or its start.
func notRunning(dir, hint string) *failure {
	f := &failure{exit: exitNotRunning, code: "not_running", message: "no node is running on " + dir, hint: hint, next: startCommand(dir)}
	if _, err := os.Stat(filepath.Join(dir, "state")); errors.Is(err, fs.ErrNotExist) {
		f.message, f.hint, f.next = "there is no node in "+dir+" yet", "create one, or choose another directory with --dir", "outrider init"
	}
	return f
}

// refusal is the node's own account of what went wrong.
func refusal(e *wire.Error) error {
	f := &failure{exit: exitFor(e.Status, e.Code), code: e.Code, message: e.Message, hint: e.Hint}
	if e.RetryAfter > 0 {
		f.hint = joinHints(f.hint, fmt.Sprintf("try again in %d s", e.RetryAfter/time.Second))
	}
	switch {
	case f.exit == exitLogin: // the node's hint is for programs
		f.hint, f.next = "", "outrider login NAME"
	case f.code == "no_network":
		f.hint, f.next = "", joinFirst // the node's hint is for programs
	}
	return f
}

func joinHints(a, b string) string {
	if a == "" {
		return b
	}
	return a + "\n" + b
}

// call sends in as JSON (nil: no body), decodes the answer into out (nil: not
// looked at) and returns it as it came.
func (c *client) call(ctx context.Context, method, path string, in, out any) (json.RawMessage, error) {
	r, err := wire.JSON(method, path, in)
	if err != nil {
		return nil, err
	}
	r.Once = c.once
	resp, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, answerMax+1))
	switch {
	case err != nil:
		return nil, c.transportError(ctx, err)
	case len(raw) > answerMax:
		return nil, &failure{exit: exitFailed, code: "bad_answer", message: "the node's response is too long"}
	case len(raw) == 0 && out == nil:
		return nil, nil
	}
	if out == nil {
		out = new(json.RawMessage)
	}
	if err := json.Unmarshal(raw, out); err != nil {
		return nil, &failure{exit: exitFailed, code: "bad_answer", message: "the node's response is not the expected JSON", hint: "the node may run another version; compare outrider version and outrider status"}
	}
	return raw, nil
}

// do calls the node and prints the answer: raw as JSON, or by show for people.
func (a *app) do(ctx context.Context, method, path string, in, out any, show func()) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	raw, err := c.call(ctx, method, path, in, out)
	if err != nil {
		return err
	}
	return a.answer(raw, show)
}

// answer prints what came back.
func (a *app) answer(raw json.RawMessage, show func()) error {
	if !a.json {
		show()
		return a.werr
	}
	if len(bytes.TrimSpace(raw)) == 0 {
		raw = json.RawMessage("{}")
	}
	return a.emit(raw)
}
