package listen

import (
	"net"
	"net/http"
	"net/url"
	"strings"

	"outrider/node/api/wire"
)

// IsCall reports whether path belongs to the API, as opposed to the web app's files.
func IsCall(path string) bool { return path == "/v1" || strings.HasPrefix(path, "/v1/") }

// A Gate checks the Host and Origin of requests, against DNS rebinding and cross-site request
// forgery.
type Gate struct {
	hosts     map[string]bool
	allowHost func(host string) bool // decides on names that are not in hosts; if nil, they are refused
}

// NewGate returns a Gate that allows the given hosts, whose ports are ignored, and any host
// that the optional function allowHost accepts. The hosts localhost, 127.0.0.1 and ::1 are
// always allowed.
func NewGate(hosts []string, allowHost func(string) bool) Gate {
	g := Gate{hosts: make(map[string]bool), allowHost: allowHost}
	for _, h := range hosts {
		g.hosts[strings.ToLower(hostOnly(h))] = true
	}
	return g
}

// Admit returns an error for a request whose Host is not one of this node's names (DNS
// rebinding), or that a browser makes on behalf of another site.
func (g Gate) Admit(r *http.Request) error {
	if From(r).Operator {
		return admitSocket(r)
	}
	if !g.allows(r.Host) {
		return &wire.Error{Status: http.StatusMisdirectedRequest, Code: "wrong_host", Message: "this node is not known under that name",
			Hint: "use one of the addresses that `outrider web` prints, or add the name to page.allowed_hosts"}
	}
	if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
		if IsCall(r.URL.Path) || r.Method != http.MethodGet {
			return forbidden("the request comes from another site")
		}
	}
	if o := r.Header.Get("Origin"); o != "" && !sameOrigin(r, o) {
		return forbidden("the request comes from another origin")
	}
	if len(r.Header.Values("Origin")) > 1 {
		return forbidden("the request names two origins")
	}
	return nil
}

// admitSocket refuses browsers on the Unix socket. A browser can reach it only through a proxy,
// which would give web pages the operator's rights.
func admitSocket(r *http.Request) error {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return forbidden("browsers are served on the web app's address, not through the socket")
	}
	return nil
}

func forbidden(message string) error {
	return &wire.Error{Status: http.StatusForbidden, Code: "forbidden", Message: message}
}

// sameOrigin compares an Origin header with the address the request came to.
func sameOrigin(r *http.Request, o string) bool {
	u, err := url.Parse(o)
	if err != nil || u.Host == "" || u.Path != "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return false
	}
	scheme := "http"
	if r.TLS != nil {
		scheme = "https"
	}
	return u.Scheme == scheme && strings.EqualFold(u.Host, r.Host)
}

// allows checks the Host header. Ports are not compared: a forwarded port
// is harmless, a foreign name is not.
func (g Gate) allows(hostport string) bool {
	host := strings.ToLower(hostOnly(hostport))
	switch host {
	case "":
		return false
	case "localhost", "127.0.0.1", "::1":
		return true
	}
	return g.hosts[host] || g.allowHost != nil && g.allowHost(host)
}

func hostOnly(hostport string) string {
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		return h
	}
	return strings.TrimSuffix(strings.TrimPrefix(hostport, "["), "]")
}
