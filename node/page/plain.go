package page

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// probePath returns an empty response to any origin. A browser that can fetch it trusts this node's CA.
const probePath = InstallPath + "probe"

const chooseScript = `const [app, ca] = document.links;
fetch(new URL('` + probePath + `', app.href), { mode: 'no-cors', cache: 'no-store' }).then(() => location.replace(app.href + location.hash), () => location.replace(ca.href));`

const choosePage = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="dark"><title>Outrider</title>
<p><a href="%[1]s">%[1]s</a><p><a href="%[2]s">%[2]s</a><script>` + chooseScript + "</script>\n"

// ServePlain answers plain HTTP on a TLS port with a redirect to HTTPS. While the CA is
// handed out, a browser that does not trust it yet is sent there instead.
func (p *Page) ServePlain(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		http.Error(w, "This port takes HTTPS only: use https:// in the address.", http.StatusBadRequest)
		return
	}
	app := url.URL{Scheme: "https", Host: r.Host, Path: r.URL.Path, RawQuery: r.URL.RawQuery}
	if host := app.Hostname(); !p.HostAllowed(host) && !slices.Contains(p.cfg.Page.AllowedHosts, host) {
		app.Host = fmt.Sprint(r.Context().Value(http.LocalAddrContextKey))
	}
	port := p.handout.port()
	if port == 0 || app.Path != "/" {
		http.Redirect(w, r, app.String(), http.StatusFound)
		return
	}
	ca := url.URL{Scheme: "http", Host: net.JoinHostPort(app.Hostname(), strconv.Itoa(port)), Path: "/"}
	sum := sha256.Sum256([]byte(chooseScript))
	w.Header().Set("Content-Security-Policy", "default-src 'none'; connect-src https:; frame-ancestors 'none'; script-src 'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'")
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(w, choosePage, html.EscapeString(app.String()), html.EscapeString(ca.String()))
}

// reachedFirst moves the URL with the request's host to the front: the others may be on networks that the phone is not in.
func reachedFirst(urls []string, r *http.Request) []string {
	prefix := "https://" + net.JoinHostPort(HostOf(r.Host), "")
	if i := slices.IndexFunc(urls, func(u string) bool { return strings.HasPrefix(u, prefix) }); i > 0 {
		urls[0], urls[i] = urls[i], urls[0]
	}
	return urls
}
