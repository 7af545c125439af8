package cli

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
	"outrider/node/internal/base/layout"
)

const (
	// SocketName is the API's socket in a node's folder.
	SocketName = "outrider.sock"
	// socketPathMax is what fits into struct sockaddr_un (unix(7)).
	socketPathMax = 107
	// AnswerMax bounds a JSON answer, in bytes; a page of messages is far smaller.
	AnswerMax = 32 << 20
	// dialTimeout is for the socket of this very machine.
	dialTimeout = 5 * time.Second
)

// Client talks to the node that runs on dir, in the words of this program.
type Client struct {
	*wire.Client
	Dir  string
	once string // name of the act that is being sent, see SendOnce
}

// Client opens nothing yet; a node that is not running shows at the first call.
func (a *App) Client() (*Client, error) {
	dir, err := a.Dir()
	if err != nil {
		return nil, err
	}
	c := NewClient(dir)
	c.Token = a.loadToken(dir)
	c.HTTP.Transport = withNodeClock{c.HTTP.Transport, &a.nodeAhead}
	c.Rooms = !a.JSON || a.Rooms // a script from before rooms would take their messages for private ones
	return c, nil
}

func NewClient(dir string) *Client {
	c := wire.NewClient(func(ctx context.Context) (net.Conn, error) { return bulk.Conn(DialSocket(ctx, dir)) })
	c.HTTP.Transport = withSecondFactor{c.HTTP.Transport}
	return &Client{Dir: dir, Client: c}
}

// DialSocket connects to the node that runs on dir. Tests in virtual time replace it.
var DialSocket = dialSocket

func dialSocket(ctx context.Context, dir string) (net.Conn, error) {
	dir = layout.Root(dir)
	path := filepath.Join(dir, SocketName)
	if len(path) > socketPathMax {
		d, err := os.Open(dir) // reach a long path through a short one
		if err != nil {
			return nil, err
		}
		defer d.Close()
		path = fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), SocketName)
	}
	d := net.Dialer{Timeout: dialTimeout}
	return d.DialContext(ctx, "unix", path)
}

// Running says whether a node answers on dir.
func Running(ctx context.Context, dir string) bool {
	c, err := DialSocket(ctx, dir)
	if err != nil {
		return false
	}
	return c.Close() == nil
}

// NodeProcess returns the process id of the node that answers on dir, 0 when
// none does or the system does not tell (unix(7), SO_PEERCRED).
func NodeProcess(ctx context.Context, dir string) (pid int) {
	c, err := DialSocket(ctx, dir)
	if err != nil {
		return 0
	}
	defer c.Close()
	socket, ok := c.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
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

// Request sends one request and returns the answer if it is a success; the
// caller closes its body. A size of -1 is not known.
func (c *Client) Request(ctx context.Context, method, path string, contentType string, body io.Reader, size int64) (*http.Response, error) {
	return c.send(ctx, wire.Request{Method: method, Path: path, Type: contentType, Body: body, Size: size, Once: c.once})
}

func (c *Client) send(ctx context.Context, r wire.Request) (*http.Response, error) {
	resp, err := c.Send(ctx, r)
	if e, ok := errors.AsType[*wire.Error](err); ok {
		return nil, Refusal(e)
	}
	if err != nil {
		return nil, c.TransportError(ctx, err)
	}
	return resp, nil
}

// TransportError explains why no answer came.
func (c *Client) TransportError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return &Failure{Exit: ExitFailed, Code: "interrupted", Message: "interrupted"}
	}
	if f, ok := errors.AsType[*Failure](err); ok && f.Code == "file_changed" {
		return f
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return NotRunning(c.Dir, "start it, or choose another directory with --dir")
	case errors.Is(err, fs.ErrPermission):
		return &Failure{Exit: ExitRefused, Code: "no_permission", Message: "the socket in " + c.Dir + " may not be used by this user",
			Hint: "use the account that runs the node, or one of its group"}
	}
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err
	}
	return &Failure{Exit: ExitFailed, Code: "no_answer", Message: "no response from the node: " + err.Error()}
}

// NotRunning says what comes first: a node, or its start.
func NotRunning(dir, hint string) *Failure {
	dir = layout.Root(dir)
	f := &Failure{Exit: ExitNotRunning, Code: "not_running", Message: "no node is running on " + dir, Hint: hint, Next: StartCommand(dir)}
	if _, err := os.Stat(filepath.Join(dir, "state")); errors.Is(err, fs.ErrNotExist) {
		f.Message = "there is no node in " + dir + " yet"
		f.Hint = "create one, or choose another directory with --dir"
		f.Next = "outrider init"
	}
	return f
}

// Refusal is the node's own account of what went wrong.
func Refusal(e *wire.Error) error {
	f := &Failure{Exit: ExitFor(e.Status, e.Code), Code: e.Code, Message: e.Message, Hint: e.Hint}
	if e.RetryAfter > 0 {
		f.Hint = JoinHints(f.Hint, fmt.Sprintf("try again in %d s", e.RetryAfter/time.Second))
	}
	switch {
	case f.Exit == ExitLogin: // the node's hint is for programs
		f.Hint, f.Next = "", "outrider login NAME"
	case f.Code == "no_network":
		f.Hint, f.Next = "", JoinFirst // the node's hint is for programs
	}
	return f
}

func JoinHints(a, b string) string {
	if a == "" {
		return b
	}
	return a + "\n" + b
}

// Call sends in as JSON (nil: no body), decodes the answer into out (nil: not
// looked at) and returns it as it came.
func (c *Client) Call(ctx context.Context, method, path string, in, out any) (json.RawMessage, error) {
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
	raw, err := io.ReadAll(io.LimitReader(resp.Body, AnswerMax+1))
	switch {
	case err != nil:
		return nil, c.TransportError(ctx, err)
	case len(raw) > AnswerMax:
		return nil, &Failure{Exit: ExitFailed, Code: "bad_answer", Message: "the node's response is too long"}
	case len(raw) == 0 && out == nil:
		return nil, nil
	}
	if out == nil {
		out = new(json.RawMessage)
	}
	if err := json.Unmarshal(raw, out); err != nil {
		return nil, &Failure{Exit: ExitFailed, Code: "bad_answer", Message: "the node's response is not the expected JSON", Hint: "the node may run another version; compare outrider version and outrider status"}
	}
	return raw, nil
}

// Do calls the node and prints the answer: raw as JSON, or by show for people.
func (a *App) Do(ctx context.Context, method, path string, in, out any, show func()) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	raw, err := c.Call(ctx, method, path, in, out)
	if err != nil {
		return err
	}
	return a.Answer(raw, show)
}

// Answer prints what came back.
func (a *App) Answer(raw json.RawMessage, show func()) error {
	if !a.JSON {
		show()
		return a.WriteErr
	}
	if len(bytes.TrimSpace(raw)) == 0 {
		raw = json.RawMessage("{}")
	}
	return a.Emit(raw)
}

// AnswerTime is how long a node may take to answer before it counts as
// silent.
const AnswerTime = 10 * time.Second

func LookUp[T any](ctx context.Context, a *App, path string) (out T, err error) {
	c, err := a.Client()
	if err == nil {
		_, err = c.Call(ctx, http.MethodGet, path, nil, &out)
	}
	return out, err
}

// WhereHere asks where the node is. A node that does not say has no place, and
// that is no error to whoever asked for something else.
func (a *App) WhereHere(ctx context.Context) (own wire.Position) {
	c, err := a.Client()
	if err != nil {
		return own
	}
	if _, err := c.Call(ctx, http.MethodGet, "/v1/position", nil, &own); err != nil {
		return wire.Position{}
	}
	return own
}

// serviceUnit is where the package puts the node's unit.
const serviceUnit = "/usr/lib/systemd/system/outrider.service"

// StartCommand is what starts the node on dir: the service, where the package
// is installed and dir is its folder.
func StartCommand(dir string) string {
	if IsPackaged(dir) {
		return "systemctl start outrider"
	}
	return "outrider up"
}

// IsPackaged reports whether the package is installed, and dir is its service's data directory.
func IsPackaged(dir string) bool {
	_, err := os.Stat(serviceUnit)
	return err == nil && layout.Root(dir) == systemDir
}

// DecodeRaw decodes an answer that was kept as it came.
func DecodeRaw(raw json.RawMessage, out any) error {
	if err := json.Unmarshal(raw, out); err != nil {
		return &Failure{Exit: ExitFailed, Code: "bad_answer", Message: "the node's response is not the expected JSON"}
	}
	return nil
}
