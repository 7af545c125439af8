// Package linkpreview fetches the title of a web page for a message that is being written. The
// preview becomes lines of the message's text. So the sender sees what is sent, recipients and
// archives on any release can display it, and no recipient's node contacts the page. Start with
// [Maker.Make] or [Routes].
package linkpreview

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/net/html/charset"

	"outrider/mesh/egress"
	"outrider/mesh/lazyregexp"
	"outrider/offline/policy"
)

// Limits of one preview.
const (
	maxAddress   = 2000
	maxPage      = 512 << 10 // bytes that are read
	maxRedirects = 4
	maxAtOnce    = 2 // across all users
	fetchTimeout = 10 * time.Second
)

// The errors contain no address, because they may be logged.
var (
	ErrNoAddress = errors.New("the text has no web address that begins with http:// or https://")
	ErrHost      = errors.New("the policy allows no previews of this host")
	ErrBusy      = errors.New("other previews are being made")
	ErrNone      = errors.New("no preview")
)

// A Preview holds a page's host, title and description.
type Preview struct{ Host, Title, Description string }

// Lines returns the preview as a block quote, to be appended to a text.
func (p Preview) Lines() string {
	return strings.TrimSuffix(fmt.Sprintf("> %s (%s)\n> %s", p.Title, p.Host, p.Description), "\n> ")
}

var address = lazyregexp.New(`(?i)\bhttps?://[^\s<>"]+`)

// first returns a text's first web address, by the same rules as the web app (rules/links.mjs).
func first(text string) (*url.URL, error) {
	for _, typed := range address().FindAllString(text, 16) {
		typed = strings.TrimRight(typed, ".,;:!?")
		if !strings.Contains(typed, "(") {
			typed = strings.TrimRight(typed, ".,;:!?)")
		}
		if u, err := url.Parse(typed); err == nil && u.User == nil && u.Hostname() != "" && len(typed) <= maxAddress {
			return u, nil
		}
	}
	return nil, ErrNoAddress
}

// A Maker fetches previews, and limits how many are fetched at once.
type Maker struct{ slots chan struct{} }

// New returns a Maker.
func New() Maker { return Maker{make(chan struct{}, maxAtOnce)} }

// Make returns the preview for the first address in a text. hosts is the value of the policy option
// link-previews.
func (m Maker) Make(ctx context.Context, text, hosts string) (Preview, error) {
	u, err := first(text)
	if err != nil {
		return Preview{}, err
	}
	select {
	case m.slots <- struct{}{}:
		defer func() { <-m.slots }()
	default:
		return Preview{}, ErrBusy
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return Preview{}, ErrNoAddress
	}
	request.Header = http.Header{"Accept": {"text/html"}, "User-Agent": {"Mozilla/5.0"}} // does not reveal that a node is asking
	answer, err := client(strings.Split(hosts, ",")).Do(request)
	switch {
	case errors.Is(err, ErrHost):
		return Preview{}, ErrHost
	case err != nil:
		return Preview{}, fmt.Errorf("%w: this node does not reach the page, or does not trust its certificate", ErrNone)
	}
	defer answer.Body.Close()
	kind := answer.Header.Get("Content-Type")
	if answer.StatusCode != http.StatusOK || !strings.Contains(strings.ToLower(kind), "html") {
		return Preview{}, fmt.Errorf("%w: the server answers %d, and with no web page", ErrNone, answer.StatusCode)
	}
	var p Preview
	if page, err := charset.NewReader(io.LimitReader(answer.Body, maxPage), kind); err == nil {
		p = read(page)
	}
	p.Host = line(answer.Request.URL.Host, maxTitle)
	if p.Title == "" {
		return Preview{}, fmt.Errorf("%w: the page has no title", ErrNone)
	}
	return p, nil
}

// client returns an HTTP client that checks every connection, including those of redirects: by name
// before the lookup, and by the address that is actually dialled.
func client(hosts []string) *http.Client {
	dial := func(ctx context.Context, network, to string) (net.Conn, error) {
		allows := judge(hosts, to)
		if allows == nil {
			return nil, ErrHost
		}
		d := net.Dialer{Control: func(_, at string, _ syscall.RawConn) error {
			if a, err := netip.ParseAddrPort(at); err != nil || !allows(a.Addr().Unmap()) {
				return ErrHost
			}
			return nil
		}}
		return egress.Dialer(d).DialContext(ctx, network, to)
	}
	return &http.Client{
		Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true, MaxResponseHeaderBytes: 32 << 10},
		CheckRedirect: func(r *http.Request, before []*http.Request) error {
			r.Header.Del("Referer")
			if len(before) > maxRedirects {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
}

// judge returns a test for the IP addresses to which a host:port may resolve, or nil if the
// host is not allowed. A host name that an admin has listed may resolve to a private network. A
// loopback address is allowed only if that address itself is listed.
func judge(hosts []string, to string) func(netip.Addr) bool {
	host, port, _ := net.SplitHostPort(strings.ToLower(to)) // the transport passes a valid host:port
	web := port == "80" || port == "443"
	switch {
	case slices.Contains(hosts, host+":"+port) || web && host != policy.Public && slices.Contains(hosts, host):
		return func(a netip.Addr) bool { return a.IsGlobalUnicast() || a.IsLoopback() && a.String() == host }
	case web && slices.Contains(hosts, policy.Public):
		return public
	}
	return nil
}

// notPublic lists the ranges, other than the private ones, that can lead to internal hosts: "this
// network", shared address space, protocol assignments and benchmarking (RFC 6890), and IPv6 that
// embeds an IPv4 address.
var notPublic = []string{"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "198.18.0.0/15", "240.0.0.0/4", "::/3", "2001::/32", "2002::/16", "fec0::/10"}

func public(a netip.Addr) bool {
	within := func(p string) bool { return netip.MustParsePrefix(p).Contains(a.WithZone("")) }
	return a.IsGlobalUnicast() && !a.IsPrivate() && !slices.ContainsFunc(notPublic, within)
}
