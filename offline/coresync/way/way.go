// Package way opens connections to a core: straight, or through a proxy. SOCKS5 is
// also how pluggable transports such as obfs4 take connections, so any of them can
// disguise the path. TLS runs inside, and pins hold as without a proxy.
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

// Direct names the way without a proxy.
const Direct = "direct"

const (
	// Most is how many ways a node may have.
	Most = 4

	maxEntry  = 1024
	maxPart   = 255     // of a name or a password, RFC 1929
	maxAnswer = 8 << 10 // of an HTTP proxy
)

// A Way leads to a core. The zero one is direct.
type Way struct {
	LoginFile string // holds NAME:PASSWORD for the proxy, or a transport's arguments; empty: none

	scheme, addr string
	login        string
}

// Parse reads "direct", or socks5://HOST:PORT or http://HOST:PORT with an optional
// file behind a blank. Its errors do not repeat the entry, which may hold a password.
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

// Proxied reports whether the way leads through a proxy.
func (w Way) Proxied() bool { return w.addr != "" }

func (w Way) String() string {
	if !w.Proxied() {
		return Direct
	}
	return w.scheme + "://" + w.addr
}

// Load reads the login, which others of the machine must not be able to.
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
	if a := w.auth(); a == nil || a.User == "" || max(len(a.User), len(a.Password)) > maxPart || strings.ContainsFunc(w.login, unicode.IsControl) {
		return fmt.Errorf("%s must hold one line of UTF-8: NAME:PASSWORD of %d bytes each at most, or a transport's arguments", w.LoginFile, maxPart)
	}
	return nil
}

// auth parts the login. A transport joins both parts to its arguments, and takes
// a password of one zero byte for none (pt-spec, section 3.5).
func (w Way) auth() *proxy.Auth {
	if w.login == "" {
		return nil
	}
	name, password, both := strings.Cut(w.login, ":")
	if !both || strings.Contains(name, "=") {
		n := min(len(w.login), maxPart)
		name, password = w.login[:n], cmp.Or(w.login[n:], "\x00")
	}
	return &proxy.Auth{User: name, Password: password}
}

// Dial connects to host:port. A proxy gets the name as it is, so nobody else is asked for it.
func (w Way) Dial(ctx context.Context, to string) (net.Conn, error) {
	toProxy := egress.ProxyDialer()
	switch w.scheme {
	case "":
		return egress.Dialer(net.Dialer{}).DialContext(ctx, "tcp", to)
	case "socks5":
		d, err := proxy.SOCKS5("tcp", w.addr, w.auth(), toProxy)
		if err != nil {
			return nil, err
		}
		return d.(proxy.ContextDialer).DialContext(ctx, "tcp", to)
	}
	c, err := toProxy.DialContext(ctx, "tcp", w.addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Now()) }) // fails only if it is closed
	rest, err := w.tunnel(c, to)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &ahead{c, rest}, nil
}

// tunnel asks for a CONNECT (RFC 9110, 9.3.6). It returns what came behind the answer:
// a core speaks first.
func (w Way) tunnel(c io.ReadWriter, to string) (rest []byte, err error) {
	ask := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: to}, Host: to, Header: http.Header{"User-Agent": {""}}}
	if w.login != "" {
		ask.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(w.login)))
	}
	if err := ask.Write(c); err != nil {
		return nil, err
	}
	r := bufio.NewReader(io.LimitReader(c, maxAnswer))
	answer, err := http.ReadResponse(r, ask)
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

// ahead is a connection of which something has been read already.
type ahead struct {
	net.Conn
	rest []byte
}

func (c *ahead) Read(b []byte) (int, error) {
	if len(c.rest) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}
