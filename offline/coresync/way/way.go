// Package way opens TCP connections to a core, the remote servers that relay messages between
// sites. A [Way] is one route to them: direct, or through a SOCKS5 or HTTP proxy. Start with
// [Parse], then call [Way.Load] and [Way.Dial].
//
// Pluggable transports such as obfs4 also accept SOCKS5, so any of them can disguise the
// traffic. TLS runs inside the connection, and key pins apply as without a proxy.
package way

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"

	"golang.org/x/net/proxy"

	"outrider/mesh/egress"
)

// Direct is the name of the route without a proxy.
const Direct = "direct"

const (
	// Most is the maximum number of routes in a node's settings.
	Most = 4

	maxEntry      = 1024    // bytes of a route's setting, and of a login file
	maxLoginField = 255     // bytes of a user name or password (RFC 1929)
	maxAnswer     = 8 << 10 // bytes of an HTTP proxy's response
)

// A Way is a route to a core: direct, or through one proxy. The zero value is direct.
type Way struct {
	LoginFile string // holds NAME:PASSWORD for the proxy, or a transport's arguments; empty: none

	scheme, addr string // of the proxy; empty for a direct route
	login        string // the content of LoginFile, after Load
}

// Parse parses "direct", socks5://HOST:PORT or http://HOST:PORT. A proxy may be followed by a
// space and the path of its login file. Errors do not quote the entry, which may hold a
// password.
func Parse(entry string) (Way, error) {
	if len(entry) > maxEntry || strings.ContainsFunc(entry, unicode.IsControl) {
		return Way{}, fmt.Errorf("the proxy address must be one line of at most %d bytes", maxEntry)
	}
	first, file, _ := strings.Cut(strings.TrimSpace(entry), " ")
	if strings.EqualFold(first, Direct) && file == "" {
		return Way{}, nil
	}
	if strings.Contains(first, "@") {
		return Way{}, errors.New("the settings must not contain a password: put NAME:PASSWORD into a file, and add its path after a space")
	}
	u, err := url.Parse(strings.TrimSuffix(first, "/"))
	if err == nil && u.Scheme == "socks5h" { // names are resolved by the proxy in any case
		u.Scheme = "socks5"
	}
	if err != nil || u.Scheme != "socks5" && u.Scheme != "http" || u.Hostname() == "" || u.Path+u.RawQuery+u.Fragment != "" {
		return Way{}, errors.New("the route must be direct, socks5://HOST:PORT or http://HOST:PORT")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return Way{}, errors.New("a proxy needs its port, from 1 to 65535")
	}
	return Way{scheme: u.Scheme, addr: u.Host, LoginFile: strings.TrimSpace(file)}, nil
}

// Proxied reports whether the route uses a proxy.
func (w Way) Proxied() bool { return w.addr != "" }

// String returns "direct" or the proxy's URL, without the login.
func (w Way) String() string {
	if !w.Proxied() {
		return Direct
	}
	return w.scheme + "://" + w.addr
}

// Load reads and validates LoginFile, if it is set. It refuses a file that the group or other
// users can access.
func (w *Way) Load() error {
	if w.LoginFile == "" {
		return nil
	}
	info, err := os.Stat(w.LoginFile)
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular() || info.Size() > maxEntry:
		return fmt.Errorf("%s is not a login for a proxy", w.LoginFile)
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("others can read %s (mode %04o); chmod 600 it", w.LoginFile, info.Mode().Perm())
	}
	raw, err := os.ReadFile(w.LoginFile)
	if err != nil {
		return err
	}
	w.login = strings.TrimSpace(strings.TrimPrefix(string(raw), "\ufeff"))
	if a := w.auth(); a == nil || a.User == "" || max(len(a.User), len(a.Password)) > maxLoginField || strings.ContainsFunc(w.login, unicode.IsControl) {
		return fmt.Errorf("%s must hold one line of UTF-8: NAME:PASSWORD of %d bytes each at most, or a transport's arguments", w.LoginFile, maxLoginField)
	}
	return nil
}

// auth splits the login into a SOCKS5 user name and password. A pluggable transport
// concatenates the two to get its arguments, and treats a password of one zero byte as empty
// (pt-spec, section 3.5).
func (w Way) auth() *proxy.Auth {
	if w.login == "" {
		return nil
	}
	name, password, both := strings.Cut(w.login, ":")
	if !both || strings.Contains(name, "=") {
		n := min(len(w.login), maxLoginField)
		name, password = w.login[:n], cmp.Or(w.login[n:], "\x00")
	}
	return &proxy.Auth{User: name, Password: password}
}

// Dial connects to target, a host:port. A proxy gets the host name unresolved, so no DNS query
// reveals the name.
func (w Way) Dial(ctx context.Context, target string) (net.Conn, error) {
	toProxy := egress.ProxyDialer()
	switch w.scheme {
	case "":
		return egress.Dialer(net.Dialer{}).DialContext(ctx, "tcp", target)
	case "socks5":
		d, err := proxy.SOCKS5("tcp", w.addr, w.auth(), toProxy)
		if err != nil {
			return nil, err
		}
		return d.(proxy.ContextDialer).DialContext(ctx, "tcp", target)
	}
	c, err := toProxy.DialContext(ctx, "tcp", w.addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Now()) }) // fails only if it is closed
	rest, err := w.tunnel(c, target)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &prefixedConn{c, rest}, nil
}

// tunnel sends an HTTP CONNECT request (RFC 9110, 9.3.6). It returns any bytes that were read
// beyond the response. There can be some, because the core's server sends its greeting without
// waiting for the client.
func (w Way) tunnel(c io.ReadWriter, to string) (rest []byte, err error) {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: to}, Host: to, Header: http.Header{"User-Agent": {""}}}
	if w.login != "" {
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(w.login)))
	}
	if err := request.Write(c); err != nil {
		return nil, err
	}
	r := bufio.NewReader(io.LimitReader(c, maxAnswer))
	answer, err := http.ReadResponse(r, request)
	switch {
	case err != nil:
		return nil, errors.New("it does not answer as an HTTP proxy")
	case answer.StatusCode == http.StatusProxyAuthRequired:
		return nil, errors.New("the proxy wants another login (407)")
	case answer.StatusCode/100 != 2:
		return nil, fmt.Errorf("the proxy refuses with %d", answer.StatusCode)
	}
	return r.Peek(r.Buffered())
}

// prefixedConn is a connection whose Read first returns rest, the bytes that were already read
// from it.
type prefixedConn struct {
	net.Conn
	rest []byte
}

func (c *prefixedConn) Read(b []byte) (int, error) {
	if len(c.rest) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}
