package doctor

import (
	"context"
	"strconv"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/uplink"
	"outrider/offline/coresync"
)

// coreSkewMax is how far apart the core's clock and ours may be. Ages are
// counted by the core's clock alone, so this concerns people, not mail.
const coreSkewMax = 5 * time.Minute

// checkCore looks at the way to the core when the settings name one: whether
// its credentials can be used, and what the running node tells of it.
func checkCore(_ context.Context, e Env) (out []Finding) {
	if g := e.Running.Core.Gateway; g != nil {
		return checkGateway(*g)
	}
	c := e.Config.Core
	if len(c.Servers) == 0 || len(e.Mistakes) > 0 || e.Folder.State != Good {
		return nil
	}
	_, err := coresync.New(uplink.Edge(c, e.Dir), nil)
	if err != nil {
		return []Finding{found("core-credentials", "why", plain(err.Error()))}
	}
	r := e.Running.Core
	if !r.Told {
		return nil
	}
	if r.Full {
		out = append(out, found("core-full"))
	}
	if r.Up {
		if r.Skew.Abs() > coreSkewMax {
			out = append(out, found("core-clock", "skew", r.Skew.Abs().Round(time.Second).String()))
		}
		return out
	}
	switch r.Code {
	case "pin":
		return append(out, found("core-pin", "why", plain(r.Error)))
	case "credentials":
		return append(out, found("core-credentials", "why", plain(r.Error)))
	case "refused":
		return append(out, found("core-refused", "why", plain(r.Error)))
	case "service":
		return append(out, found("core-service", "why", plain(r.Error)))
	case "opsec":
		return append(out, found("core-opsec"))
	}
	since := "the node's first start"
	if !r.Since.IsZero() {
		since = r.Since.UTC().Format("2006-01-02 15:04 UTC")
	}
	return append(out, found("core-unreachable", "since", since, "why", plain(r.Error), "servers", strings.Join(c.Servers, ", ")))
}

// checkGateway names the gateway by its id, because findings go into support reports.
func checkGateway(g wire.Gateway) []Finding {
	const layout = "2006-01-02 15:04 UTC"
	node, synced := g.Node[:min(len(g.Node), 8)], "never"
	if !g.Synced.IsZero() {
		synced = g.Synced.UTC().Format(layout)
	}
	switch {
	case g.Silent:
		return []Finding{found("core-gateway", "node", node, "why", "has not been heard since "+g.Heard.UTC().Format(layout), "synced", synced, "waiting", strconv.Itoa(g.Waiting))}
	case g.ServiceFails:
		return []Finding{found("core-service", "why", "the gateway "+node+" reaches the core, but its mailbox service fails")}
	case !g.Up:
		return []Finding{found("core-gateway", "node", node, "why", "cannot reach the core", "synced", synced, "waiting", strconv.Itoa(g.Waiting))}
	}
	return nil
}

// plain is an error without the package it comes from.
func plain(s string) string {
	s = strings.TrimPrefix(s, "coresync: ")
	if s == "" {
		return "it was not tried yet"
	}
	return s
}
