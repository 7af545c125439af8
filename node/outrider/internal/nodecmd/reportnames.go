package nodecmd

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"os/user"
	"strings"

	"outrider/node/api/wire"
	"outrider/node/doctor"
	"outrider/node/outrider/internal/cli"
	"outrider/node/report"
)

// newRedactor returns a redactor for all the names that could appear in a report: those from
// the settings and the machine, and those that the node reveals without a password. Host names
// and addresses are kept if keepAddresses is set.
func newRedactor(ctx context.Context, a *cli.App, e doctor.Env, keepAddresses bool) *report.Redactor {
	r := &report.Redactor{Addresses: keepAddresses}
	r.Hide("folder", e.Dir)
	r.Hide("node", e.Running.Radio.FailingDials...)
	for _, radio := range e.Running.Radio.Packet {
		r.Hide("host", radio.Device)
	}
	for _, x := range e.Running.Archives {
		r.Hide("user", x.Reader)
		r.Hide("folder", x.Folder)
	}
	for _, x := range e.Running.Endings {
		_, name, _ := strings.Cut(x.Who, " ") // Who is a kind followed by a name
		r.Hide("user", name)
	}
	for _, g := range e.Folder.Policies {
		if g.Group != "default" {
			r.Hide("group", g.Group)
		}
	}
	for _, name := range e.Config.ATAK.ShareWith {
		r.Hide("user", name)
	}
	if u, err := user.Current(); err == nil && u.Uid != "0" {
		r.Hide("user", u.Username, u.Name)
	}
	hidePeople(ctx, a, r)
	if !keepAddresses {
		hideHosts(r, e)
	}
	return r
}

// hidePeople adds the names of the running node, its network and its users to r.
func hidePeople(ctx context.Context, a *cli.App, r *report.Redactor) {
	c, err := a.Client()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	var s wire.Status
	if _, err := c.Call(ctx, http.MethodGet, "/v1/status", nil, &s); err != nil {
		return // the node is not running; its log contains no names anyway
	}
	r.Hide("node", s.Name)
	if s.Network != nil {
		r.Hide("network", s.Network.Name)
	}
	for _, u := range s.Users {
		r.Hide("user", u.Name)
	}
	people, err := c.People(ctx)
	if err != nil {
		return // nobody is logged in
	}
	for _, p := range people {
		r.Hide("user", p.Name)
	}
}

// hideHosts adds the machine's host name, and those in the settings, to r.
func hideHosts(r *report.Redactor, e doctor.Env) {
	c := e.Config
	r.Hide("host", c.Page.AllowedHosts...)
	r.Hide("host", c.Page.Name)
	if name, err := os.Hostname(); err == nil && name != "localhost" {
		r.Hide("host", name)
	}
	for _, list := range [][]string{c.Core.Servers, c.Gossip.Seeds, c.Mesh.Advertise, e.Folder.Seeds, {c.Position.Source}} {
		for _, s := range list {
			if h := hostOf(s); h != "" {
				r.Hide("host", h)
			}
		}
	}
}

// hostOf returns the host name in a URL or host:port. It returns "" for an IP address or localhost.
func hostOf(s string) string {
	if !strings.Contains(s, "://") {
		s = "any://" + s
	}
	u, err := url.Parse(s)
	if err != nil {
		return ""
	}
	host := cmp.Or(u.Hostname(), u.Host)
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" {
		return ""
	}
	return host
}
